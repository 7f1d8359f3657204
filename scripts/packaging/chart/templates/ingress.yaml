{{- $ingress := .Values.ingress | default dict }}
{{- if $ingress.enabled }}
{{- $host := required "ingress.host is required if ingress.enabled is true" $ingress.host }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "pharos.name" . }}
  {{- include "pharos.metadata" . | nindent 2 }}
  annotations: {{ merge dict ($ingress.annotations | default dict) (dict "nginx.ingress.kubernetes.io/enable-access-log" "false") | toJson }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls: [{hosts: [{{ quote $host }}], secretName: {{ quote . }}}]
  {{- end }}
  rules:
    - host: {{ quote $host }}
      http:
        paths:
          - path: {{ quote .Values.contextPath }}
            pathType: Prefix
            backend: {service: {name: {{ include "pharos.name" . }}, port: {name: http}}}
{{- end }}
