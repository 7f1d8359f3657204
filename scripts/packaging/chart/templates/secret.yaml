{{- if not .Values.existingSecret }}
{{- $name := include "pharos.name" . }}
{{- $live := lookup "v1" "Secret" .Release.Namespace $name }}
{{- /* With cluster access, a lookup without a name returns a list object, even if the list is empty. */}}
{{- $online := or $live (lookup "v1" "Secret" .Release.Namespace "") }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
  annotations:
    # Keep this Secret on uninstall: the volumes are kept too, and their data requires this password.
    helm.sh/resource-policy: keep
{{- if $online }}
{{- /* Every Helm revision must contain the values. A rollback to a revision without them would delete them. */}}
{{- $old := $live.data | default dict }}
data:
  admin-password: {{ get $old "admin-password" | default (randAlphaNum 24 | b64enc) | quote }}
  cluster-secret: {{ get $old "cluster-secret" | default (randAlphaNum 43 | b64enc) | quote }}
{{- else }}
{{- /* The manifest must omit the field data, so that applying it leaves the Job's values unchanged. */}}
---
{{ include "pharos.secretJob" . }}
{{- end }}
{{- end }}
