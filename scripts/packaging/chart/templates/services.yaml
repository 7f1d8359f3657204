{{- /* SDKs use the HTTP port plus 1000, so Kubernetes must not pick the node ports. Upgrades keep the HTTP port. */}}
{{- $port := .Values.service.nodePort | int }}
{{- if eq .Values.service.type "ClusterIP" }}
{{- $port = 0 }}
{{- else if and (not $port) (eq .Values.service.type "NodePort") }}
{{- $port = 30848 }}
{{- range dig "spec" "ports" list (lookup "v1" "Service" .Release.Namespace (include "pharos.name" .)) }}
{{- if and (eq .name "http") .nodePort }}
{{- $port = ternary (int .nodePort) 0 (le (int .nodePort) 31767) }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pharos.name" . }}
  {{- include "pharos.metadata" . | nindent 2 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector:
    {{- include "pharos.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8848{{ with $port }}, nodePort: {{ . }}{{ end }}}
    # Declared as TCP so that a service mesh does not balance individual calls: an SDK session is tied to one connection.
    - {name: grpc, port: 9848, appProtocol: tcp{{ with $port }}, nodePort: {{ add . 1000 }}{{ end }}}
    {{- if .Values.dns }}
    - {name: dns, port: 53, targetPort: 5353, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: 5353, protocol: TCP}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pharos.name" . }}-nodes
  {{- include "pharos.metadataWith" (list . (dict "app.kubernetes.io/component" "nodes")) | nindent 2 }}
spec:
  clusterIP: None
  # Nodes must discover each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "pharos.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8848}
    - {name: grpc, port: 9848, appProtocol: tcp}
    - {name: peer, port: 7848, appProtocol: tcp}
