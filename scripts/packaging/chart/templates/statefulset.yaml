{{- $name := include "pharos.name" . }}
{{- $domain := printf "%s-nodes.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain }}
{{- $health := print (trimSuffix "/" .Values.contextPath) "/v1/console/health" }}
{{- /* Members are listed by name: addresses change, and a new node must know how many make a majority. */}}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $members = append $members (printf "%s-%d.%s:8848" $name . $domain) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  podManagementPolicy: {{ .Values.podManagementPolicy }}
  # Cluster DNS may cache the old address of a pod for 30 s; the next pod must not stop before.
  minReadySeconds: 30
  selector:
    matchLabels:
      {{- include "pharos.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "pharos.selector" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "topologySpreadConstraints" "affinity" "volumes" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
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
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MODE, value: cluster}
            - {name: NACOS_SERVERS, value: {{ join " " $members | quote }}}
            - {name: NACOS_SERVER_IP, value: "$(POD_NAME).{{ $domain }}"}
            - {name: PHAROS_CONTEXT_PATH, value: {{ quote .Values.contextPath }}}
            - name: PHAROS_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: cluster-secret}}
            - name: PHAROS_AUTH_ADMIN_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: admin-password}}
            {{- if .Values.dns }}
            - {name: PHAROS_DNS_PORT, value: "5353"}
            {{- end }}
            {{- range $key, $value := .Values.env }}
            {{- /* Without toJson, a million becomes 1e+06. */}}
            - {name: {{ quote $key }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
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
          # The service drops the pod before its ports close.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          {{- end }}
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /home/nacos/data}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote .Values.storage.size }}}}
