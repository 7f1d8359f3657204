{{/* Pod settings shared by the server pods and the maintenance Job. */}}
{{- define "pharos.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $key := list "serviceAccountName" "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" "topologySpreadConstraints" "affinity" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "pharos.podMetadata" -}}
labels:
  {{- merge (include "pharos.selector" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 2 }}
annotations: {{ toJson .Values.podAnnotations }}
{{- end }}

{{/* List items for all volumes except the data volume. */}}
{{- define "pharos.volumes" -}}
{{- with include "pharos.backupClaim" . }}
- {name: pharos-backups, persistentVolumeClaim: {claimName: {{ quote . }}}}
{{- end }}
{{- range .Values.volumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "pharos.env" -}}
{{- $name := include "pharos.name" . }}
{{- $domain := include "pharos.domain" . }}
{{- /* Members are listed by DNS name because pod IPs change, and a new node needs the member count for the quorum. */}}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
{{- $members = append $members (printf "%s-%d.%s:8848" $name . $domain) }}
{{- end -}}
- {name: MODE, value: cluster}
- {name: NACOS_SERVERS, value: {{ join " " $members | quote }}}
- {name: NACOS_SERVER_IP, value: "$(POD_NAME).{{ $domain }}"}
- {name: PHAROS_CONTEXT_PATH, value: {{ quote .Values.contextPath }}}
- name: PHAROS_CLUSTER_SECRET
  valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: cluster-secret}}
- name: PHAROS_CLUSTER_OLD_SECRET
  valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: cluster-old-secret, optional: true}}
- name: PHAROS_AUTH_ADMIN_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: admin-password}}
{{- /* PHAROS_SERVER, PHAROS_USER and PHAROS_PASSWORD are for commands that are run with "kubectl exec". */}}
{{- $defaults := dict "PHAROS_USER" "nacos" "PHAROS_PASSWORD" "$(PHAROS_AUTH_ADMIN_PASSWORD)" }}
{{- $_ := set $defaults "PHAROS_SERVER" (printf "%s://127.0.0.1:8848%s" (lower .Values.probeScheme) .Values.contextPath) }}
{{- if eq .Values.podManagementPolicy "Parallel" }}
{{- $_ := set $defaults "PHAROS_CLUSTER_PARALLEL_START" "true" }}
{{- end }}
{{- if include "pharos.backupClaim" . }}
{{- /* Each pod keeps the directory that earlier releases gave it. Every node lists and serves the backups of all running pods. */}}
{{- $_ := set $defaults "PHAROS_BACKUP_TARGET" "/backups/$(POD_NAME)" }}
{{- end }}
{{- if .Values.dns }}
- {name: PHAROS_DNS_PORT, value: "5353"}
{{- $_ := set $defaults "NACOS_NAMING_DNS_BIND_ADDRESS" "0.0.0.0" }}
{{- end }}
{{- range $key, $value := $defaults }}
{{- if not (hasKey ($.Values.env | default dict) $key) }}
- {name: {{ $key }}, value: {{ quote $value }}}
{{- end }}
{{- end }}
{{- range $key, $value := .Values.env }}
{{- /* Without toJson, a million becomes 1e+06. */}}
- {name: {{ quote $key }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}}
{{- end }}
{{- end }}

{{- define "pharos.baseContainer" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- define "pharos.syncContainer" -}}
{{ include "pharos.baseContainer" . }}
resources: {{ .Values.sync.resources | default dict | toJson }}
volumeMounts:
  - {name: config, mountPath: /sync/config}
  - {name: token, mountPath: /sync/token}
  {{- if .Values.sync.caSecret }}
  - {name: ca, mountPath: /sync/ca}
  {{- end }}
{{- end }}

{{- define "pharos.container" -}}
{{ include "pharos.baseContainer" . }}
{{- with .Values.envFrom }}
envFrom: {{ toJson . }}
{{- end }}
resources: {{ toJson .Values.resources }}
volumeMounts:
  - {name: data, mountPath: /home/nacos/data}
  {{- if include "pharos.backupClaim" . }}
  - {name: pharos-backups, mountPath: /backups}
  {{- end }}
  {{- range .Values.volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "pharos.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources: {requests: {storage: {{ quote .Values.storage.size }}}}
{{- end }}
