{{/* A StatefulSet with a name of over 52 characters cannot create pods. */}}
{{- define "pharos.name" -}}
{{ ternary .Release.Name (print .Release.Name "-pharos") (contains "pharos" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "pharos.secret" -}}
{{ .Values.existingSecret | default (include "pharos.name" .) }}
{{- end }}

{{- define "pharos.selector" -}}
app.kubernetes.io/name: pharos
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "pharos.metadata" -}}
namespace: {{ quote .Release.Namespace }}
labels:
  {{- include "pharos.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ quote .Chart.AppVersion }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}
