apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "pharos.name" . }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "pharos.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
{{- $nodes := dict "matchLabels" (include "pharos.selector" . | fromYaml) | toJson }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "pharos.name" . }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  podSelector: {{ $nodes }}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector: {{ $nodes }}
    - from: {{ toJson .Values.networkPolicy.from }}
      ports:
        - {port: 8848}
        - {port: 9848}
        {{- if .Values.dns }}
        - {port: 5353}
        - {port: 5353, protocol: UDP}
        {{- end }}
    {{- if (.Values.sync | default dict).enabled }}
    - from:
        - podSelector: {matchLabels: {{ include "pharos.syncSelector" . | fromYaml | toJson }}}
      ports: [{port: 8848}]
    {{- end }}
  egress:
    - to:
        - podSelector: {{ $nodes }}
    - ports: [{port: 53}, {port: 53, protocol: UDP}]
    {{- range .Values.networkPolicy.egress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
