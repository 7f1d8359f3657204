{{- $backup := .Values.backup | default dict }}
{{- if and $backup.size (not $backup.existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ include "pharos.backupClaim" . }}
  namespace: {{ quote .Release.Namespace }}
  # The claim lacks the selector labels, because a restore deletes the data claims by those labels.
  labels:
    app.kubernetes.io/managed-by: {{ .Release.Service }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteMany]
  {{- with $backup.className }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources: {requests: {storage: {{ quote $backup.size }}}}
{{- end }}
