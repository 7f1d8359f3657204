{{- include "pharos.checkAuthChoice" . }}
{{- include "pharos.checkUpgrade" . }}
{{- $name := include "pharos.name" . }}
{{- $health := print (trimSuffix "/" .Values.contextPath) "/v1/console/health" }}
{{- $work := .Values.maintenance | default dict }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  {{- if not $work.enabled }}
  replicas: {{ .Values.replicas }}
  {{- else if $work.serve }}
  replicas: 1
  {{- with $work.pod }}
  ordinals: {start: {{ . }}}
  {{- end }}
  {{- else }}
  replicas: 0
  {{- end }}
  podManagementPolicy: {{ .Values.podManagementPolicy }}
  # Cluster DNS can cache a pod's old address for 30 seconds, so wait that long before replacing the next pod.
  minReadySeconds: 30
  selector:
    matchLabels:
      {{- include "pharos.selector" . | nindent 6 }}
  template:
    metadata:
      {{- include "pharos.podMetadata" . | nindent 6 }}
    spec:
      {{- include "pharos.pod" . | nindent 6 }}
      # A node can delay its stop by 12 seconds, in addition to the preStop hook and its requests.
      terminationGracePeriodSeconds: 45
      {{- with include "pharos.volumes" . }}
      volumes:
        {{- trim . | nindent 8 }}
      {{- end }}
      {{- if not .Values.affinity }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    {{- include "pharos.selector" . | nindent 20 }}
      {{- end }}
      containers:
        - name: pharos
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- include "pharos.env" . | nindent 12 }}
          {{- include "pharos.container" . | nindent 10 }}
          ports:
            - {name: http, containerPort: 8848}
            - {name: grpc, containerPort: 9848}
            - {name: peer, containerPort: 7848}
          startupProbe:
            httpGet: {path: {{ $health }}/liveness, port: 8848, scheme: {{ .Values.probeScheme }}}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: {{ $health }}/liveness, port: 8848, scheme: {{ .Values.probeScheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: {{ $health }}/readiness, port: 8848, scheme: {{ .Values.probeScheme }}}
            periodSeconds: 3
            timeoutSeconds: 3
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # Give the Service time to remove the pod before its ports close.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "pharos.claim" . | nindent 8 }}
