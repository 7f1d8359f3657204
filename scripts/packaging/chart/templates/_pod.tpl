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

{{- define "pharos.env" -}}
{{- $name := include "pharos.name" . }}
{{- $domain := printf "%s-nodes.%s.svc.%s" $name .Release.Namespace .Values.clusterDomain }}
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
- name: PHAROS_AUTH_ADMIN_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: admin-password}}
{{- if .Values.dns }}
- {name: PHAROS_DNS_PORT, value: "5353"}
{{- if not (hasKey .Values.env "NACOS_NAMING_DNS_BIND_ADDRESS") }}
- {name: NACOS_NAMING_DNS_BIND_ADDRESS, value: 0.0.0.0}
{{- end }}
{{- end }}
{{- range $key, $value := .Values.env }}
{{- /* Without toJson, a million becomes 1e+06. */}}
- {name: {{ quote $key }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }}}
{{- end }}
{{- end }}

{{- define "pharos.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- with .Values.envFrom }}
envFrom: {{ toJson . }}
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
{{- end }}

{{- define "pharos.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources: {requests: {storage: {{ quote .Values.storage.size }}}}
{{- end }}
