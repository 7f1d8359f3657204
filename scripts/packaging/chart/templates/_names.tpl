{{/* A StatefulSet with a name of over 52 characters cannot create pods. */}}
{{- define "pharos.name" -}}
{{ ternary .Release.Name (print .Release.Name "-pharos") (contains "pharos" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "pharos.secret" -}}
{{ .Values.existingSecret | default (include "pharos.name" .) }}
{{- end }}

{{/* The DNS domain of the pods. */}}
{{- define "pharos.domain" -}}
{{ include "pharos.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Empty if there is no backup volume. Newer values can be missing after "helm upgrade --reuse-values". */}}
{{- define "pharos.backupClaim" -}}
{{- $backup := .Values.backup | default dict }}
{{- if $backup.existingClaim }}
{{- $backup.existingClaim }}
{{- else if $backup.size }}
{{- include "pharos.name" . }}-backups
{{- end }}
{{- end }}

{{- define "pharos.selector" -}}
app.kubernetes.io/name: pharos
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* The sync's pod must not match pharos.selector, or the Services would send requests to it. */}}
{{- define "pharos.syncSelector" -}}
app.kubernetes.io/name: pharos-sync
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{/* The same applies to the pod of the Job that fills the Secret. */}}
{{- define "pharos.secretSelector" -}}
app.kubernetes.io/name: pharos-secret
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "pharos.metadata" -}}
{{ include "pharos.metadataWith" (list . dict) }}
{{- end }}

{{/* Accepts a list of the root context and additional labels. The chart's own labels take precedence. */}}
{{- define "pharos.metadataWith" -}}
{{- $root := first . }}
{{- $own := dict "app.kubernetes.io/version" $root.Chart.AppVersion "app.kubernetes.io/managed-by" $root.Release.Service -}}
namespace: {{ quote $root.Release.Namespace }}
labels:
  {{- merge (include "pharos.selector" $root | fromYaml) $own (last . | default dict) | toYaml | nindent 2 }}
{{- end }}
