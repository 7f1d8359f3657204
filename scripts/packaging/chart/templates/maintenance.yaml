{{- $work := .Values.maintenance | default dict }}
{{- if and $work.enabled $work.args (not $work.serve) }}
{{- $name := include "pharos.name" . }}
{{- $pod := printf "%s-%d" $name (int $work.pod) }}
{{- $claim := print "data-" $pod }}
{{- $args := $work.args }}
{{- if and $work.trial (not (has "--keep-database" $args)) (not (has "--keep-mysql" $args)) }}
{{- /* A trial must not write to the external database. */}}
{{- $args = concat $args (list "--set" "spring.sql.init.platform=embedded") }}
{{- end }}
{{- if not (or $work.trial (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim)) }}
# The StatefulSet adopts this claim because the name matches.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  {{- include "pharos.metadata" . | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  {{- include "pharos.claim" . | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  # Jobs are immutable, so each Helm revision creates a new Job.
  name: {{ $name }}-job-{{ .Release.Revision }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "pharos.podMetadata" . | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- include "pharos.pod" . | nindent 6 }}
      volumes:
        {{- if $work.trial }}
        - {name: data, emptyDir: {}}
        {{- else }}
        - {name: data, persistentVolumeClaim: {claimName: {{ $claim }}}}
        {{- end }}
        {{- include "pharos.volumes" . | trim | nindent 8 }}
      containers:
        - name: pharos
          args: [{{ range $args }}{{ ternary . (toJson .) (kindIs "string" .) | quote }}, {{ end }}]
          env:
            - {name: POD_NAME, value: {{ $pod }}}
            {{- include "pharos.env" . | nindent 12 }}
          {{- include "pharos.container" . | nindent 10 }}
{{- end }}
