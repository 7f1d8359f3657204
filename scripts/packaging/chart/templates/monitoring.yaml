{{- /* The files in files/ are links to scripts/monitoring, which scripts/package resolves. */}}
{{- $name := include "pharos.name" . }}
{{- $monitor := .Values.serviceMonitor | default dict }}
{{- $rules := .Values.prometheusRule | default dict }}
{{- $dashboard := .Values.dashboard | default dict }}
{{- /* The rules and the dashboard aggregate by job, so each release needs its own job name. */}}
{{- $job := "pharos" }}
{{- if $monitor.enabled }}
{{- $job = print .Release.Namespace "/" $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  {{- include "pharos.metadataWith" (list . $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "pharos.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: http
      path: {{ trimSuffix "/" .Values.contextPath }}/actuator/prometheus
      scheme: {{ lower .Values.probeScheme }}
      {{- with $monitor.interval }}
      interval: {{ quote . }}
      {{- end }}
      {{- with $monitor.tlsConfig }}
      tlsConfig: {{ toJson . }}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        # Unlike its address, a pod's name survives a restart.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if $rules.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  {{- include "pharos.metadataWith" (list . $rules.labels) | nindent 2 }}
spec: {{ .Files.Get "files/alerts.yml" | replace `job="pharos"` (printf "job=%q" $job) | fromYaml | toJson }}
{{- end }}
{{- if $dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  {{- include "pharos.metadataWith" (list . ($dashboard.labels | default (dict "grafana_dashboard" "1"))) | nindent 2 }}
data:
  pharos.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
