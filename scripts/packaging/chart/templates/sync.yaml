{{- $sync := .Values.sync | default dict }}
{{- if $sync.enabled }}
{{- $name := print (include "pharos.name" .) "-sync" }}
{{- $selector := include "pharos.syncSelector" . | fromYaml }}
{{- $namespaces := $sync.namespaces | default (list .Release.Namespace) | uniq }}
{{- if has "*" $namespaces }}
{{- $namespaces = list "*" }}
{{- end }}
{{- $server := printf "%s://%s.%s.svc.%s:8848%s" (lower .Values.probeScheme) (include "pharos.name" .) .Release.Namespace .Values.clusterDomain .Values.contextPath }}
{{- $file := dict "servers" (list $server) "passwordFile" "/sync/token/token" "namespace" ($sync.registryNamespace | default "public") }}
{{- $_ := set $file "kubernetes" (dict "name" "chart" "namespaces" $namespaces "group" ($sync.group | default "DEFAULT_GROUP")) }}
{{- if $sync.caSecret }}
{{- $_ := set $file "caFile" "/sync/ca/ca.crt" }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
{{- range $namespaces }}
{{- $kind := ternary "ClusterRole" "Role" (eq . "*") }}
{{- /* Releases in different namespaces can have the same name. */}}
{{- $metadata := dict "name" (print $name "." $.Release.Namespace) "labels" (include "pharos.metadata" $ | fromYaml).labels }}
{{- if ne . "*" }}
{{- $_ := set $metadata "namespace" . }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{ toJson $metadata }}
rules:
  - {apiGroups: [""], resources: [services, pods], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{ toJson $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $metadata.name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
data:
  agent.yaml: {{ toPrettyJson $file | quote }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  # A restore can remove the token, so the pod that starts after maintenance creates a new one.
  replicas: {{ if (.Values.maintenance | default dict).enabled }}0{{ else }}1{{ end }}
  # The instances stay registered while the agent restarts.
  strategy: {type: Recreate}
  selector:
    matchLabels: {{ toJson $selector }}
  template:
    metadata:
      labels: {{ merge (dict) $selector (.Values.podLabels | default dict) | toJson }}
      annotations: {{ merge (dict "checksum/config" (toJson $file | sha256sum)) (.Values.podAnnotations | default dict) | toJson }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      {{- range $key := list "imagePullSecrets" "priorityClassName" "nodeSelector" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      tolerations:
        # If the agent's node fails, that node's pods stay registered until the agent runs elsewhere.
        - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 15}
        - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 15}
        {{- range .Values.tolerations }}
        - {{ toJson . }}
        {{- end }}
      volumes:
        - {name: config, configMap: {name: {{ $name }}}}
        {{- with $sync.existingSecret }}
        - {name: token, secret: {secretName: {{ quote . }}, items: [{key: token, path: token}]}}
        {{- else }}
        - {name: token, emptyDir: {medium: Memory}}
        {{- end }}
        {{- with $sync.caSecret }}
        - {name: ca, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
        {{- end }}
      {{- if not $sync.existingSecret }}
      initContainers:
        - name: token
          args: [agent, /sync/config/agent.yaml, --create-token]
          env:
            - {name: PHAROS_USER, value: nacos}
            - name: PHAROS_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "pharos.secret" . | quote }}, key: admin-password}}
          {{- include "pharos.syncContainer" . | nindent 10 }}
      {{- end }}
      containers:
        - name: agent
          args: [agent, /sync/config/agent.yaml]
          {{- include "pharos.syncContainer" . | nindent 10 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
  {{- include "pharos.metadata" . | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ toJson $selector }}}
  policyTypes: [Ingress, Egress]
  egress:
    # DNS, the usual ports of the API server, and Pharos.
    - ports: [{port: 53}, {port: 53, protocol: UDP}, {port: 443}, {port: 6443}, {port: 8848}]
    {{- range .Values.networkPolicy.egress }}
    - {{ toJson . }}
    {{- end }}
{{- end }}
{{- end }}
