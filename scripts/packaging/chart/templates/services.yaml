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
    - {name: http, port: 8848}
    # A mesh must not balance its calls: an SDK's session is its connection.
    - {name: grpc, port: 9848, appProtocol: tcp}
    {{- if .Values.dns }}
    - {name: dns, port: 53, targetPort: 5353, protocol: UDP}
    - {name: dns-tcp, port: 53, targetPort: 5353, protocol: TCP}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pharos.name" . }}-nodes
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # Nodes have to find each other to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "pharos.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 8848}
    - {name: grpc, port: 9848, appProtocol: tcp}
    - {name: peer, port: 7848, appProtocol: tcp}
