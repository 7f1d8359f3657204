{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "pharos.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "pharos.name" . }}
  {{- include "pharos.metadata" . | nindent 2 }}
  annotations:
    # The volumes outlive the release, and the password belongs to their data.
    helm.sh/resource-policy: keep
data:
  admin-password: {{ get $old "admin-password" | default (randAlphaNum 24 | b64enc) | quote }}
  cluster-secret: {{ get $old "cluster-secret" | default (randAlphaNum 43 | b64enc) | quote }}
{{- end }}
