{{/* The Job that generates the missing values of the Secret, with its permissions. */}}
{{- define "pharos.secretJob" -}}
{{- $secret := include "pharos.name" . }}
{{- $name := print $secret "-secret" }}
{{- $pod := include "pharos.secretPod" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [{{ quote $secret }}], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A Job's template is immutable, so the name has its hash. The name is limited to 63 characters.
  name: {{ $secret | trunc 47 | trimSuffix "." }}-secret-{{ sha256sum $pod | trunc 8 }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  # Applying the manifest again does not restart a failed Job, so it must keep trying.
  # It has no TTL, because Argo CD would report the deleted Job as out of sync.
  backoffLimit: 100000
  template:
    {{- $pod | nindent 4 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ include "pharos.secretSelector" . | fromYaml | toJson }}}
  policyTypes: [Ingress, Egress]
  egress:
    # The usual ports of the API server.
    - ports: [{port: 443}, {port: 6443}]
    {{- range .Values.networkPolicy.egress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}

{{/* The server pods occupy their nodes while they wait for this pod, so it has neither their anti-affinity nor their size. */}}
{{- define "pharos.secretPod" -}}
metadata:
  labels: {{ merge (include "pharos.secretSelector" . | fromYaml) (.Values.podLabels | default dict) | toJson }}
  annotations: {{ toJson .Values.podAnnotations }}
spec:
  restartPolicy: OnFailure
  serviceAccountName: {{ include "pharos.name" . }}-secret
  enableServiceLinks: false
  securityContext: {{ toJson .Values.podSecurityContext }}
  {{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
  {{- with get $.Values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with (.Values.affinity | default dict).nodeAffinity }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  containers:
    - name: pharos
      args: [fill-secret, {{ quote .Release.Namespace }}, {{ include "pharos.name" . | quote }}]
      {{- include "pharos.baseContainer" . | nindent 6 }}
      resources:
        requests: {cpu: 100m, memory: 128Mi}
        limits: {cpu: 100m, memory: 128Mi}
{{- end }}
