{{/* Checks that compare the values with the live StatefulSet. They pass if Helm has no cluster access. */}}
{{- define "pharos.checkUpgrade" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "pharos.name" .) }}
{{- include "pharos.checkScaleDown" (list $ .) }}
{{- include "pharos.checkStorage" (list $ .) }}
{{- end }}
{{- end }}

{{/*
A deleted pod counts toward quorum until it is removed from the cluster. A removed node is never
ready, so a ready pod is still a member. An unready pod may be a member too, so a step that would
then lose quorum also requires confirmation.
*/}}
{{- define "pharos.checkScaleDown" -}}
{{- $root := first . }}
{{- $live := last . }}
{{- $name := $live.metadata.name }}
{{- $namespace := $root.Release.Namespace }}
{{- $to := int $root.Values.replicas }}
{{- /* Maintenance mode lowers spec.replicas, but not the member list. */}}
{{- $from := int $live.spec.replicas }}
{{- range (first $live.spec.template.spec.containers).env }}
{{- if eq .name "NACOS_SERVERS" }}
{{- $from = max $from (len (splitList " " (.value | default ""))) | int }}
{{- end }}
{{- end }}
{{- if lt $to $from }}
{{- $ready := list }}
{{- $steps := "" }}
{{- range untilStep (sub $from 1 | int) (sub $to 1 | int) -1 }}
{{- $pod := printf "%s-%d" $name . }}
{{- range dig "status" "conditions" list (lookup "v1" "Pod" $namespace $pod) }}
{{- if and (eq .type "Ready") (eq .status "True") }}
{{- $ready = append $ready $pod }}
{{- end }}
{{- end }}
{{- $node := printf "%s.%s:8848" $pod (include "pharos.domain" $root) }}
{{- $exec := printf "  kubectl -n %s exec %s-0 -- pharos" $namespace $name }}
{{- /* Without --force, Pharos does not drain one of the last two nodes. */}}
{{- $steps = printf "%s%s drain %s%s\n" $steps $exec $node (ternary " --force" "" (eq . 1)) }}
{{- $steps = printf "%s  kubectl -n %s wait pod/%s --for=condition=Ready=false\n" $steps $namespace $pod }}
{{- $steps = printf "%s%s cluster remove %s\n" $steps $exec $node }}
{{- end }}
{{- $unconfirmed := and (le (mul $to 2) $from) (not $root.Values.confirmScaleDown) }}
{{- if or $ready $unconfirmed }}
{{- $reason := ternary "the remaining pods have no quorum unless the others were removed from the cluster" (printf "these pods are still cluster members and count toward quorum: %s" (join ", " $ready)) (empty $ready) }}
{{- fail (printf "cannot scale down from %d to %d replicas, because %s. Remove the pods from the cluster first:\n%sThen repeat this upgrade%s, and delete the volume claims of those pods." $from $to $reason $steps (ternary " with --set confirmScaleDown=true" "" $unconfirmed)) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Kubernetes also rejects a new size, but its error does not say what to do. */}}
{{- define "pharos.checkStorage" -}}
{{- $root := first . }}
{{- $live := last . }}
{{- $size := $root.Values.storage.size }}
{{- $liveSize := toString (first $live.spec.volumeClaimTemplates).spec.resources.requests.storage }}
{{- $to := include "pharos.bytes" $size | int64 }}
{{- $from := include "pharos.bytes" $liveSize | int64 }}
{{- if and $to $from (ne $to $from) }}
{{- if lt $to $from }}
{{- fail (printf "cannot change storage.size from %s to %s, because volumes cannot shrink. Set storage.size=%s." $liveSize $size $liveSize) }}
{{- end }}
{{- $kubectl := print "kubectl -n " $root.Release.Namespace }}
{{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $size))) | toJson }}
{{- $steps := "" }}
{{- range until (int $root.Values.replicas) }}
{{- $steps = printf "%s  %s patch pvc data-%s-%d -p '%s'\n" $steps $kubectl $live.metadata.name . $patch }}
{{- end }}
{{- fail (printf "cannot change storage.size from %s to %s, because the volume size of a StatefulSet is immutable. Expand the claims, and delete the StatefulSet without its pods:\n%s  %s delete statefulset %s --cascade=orphan\nThen repeat this upgrade." $liveSize $size $steps $kubectl $live.metadata.name) }}
{{- end }}
{{- end }}

{{/* Converts a quantity to bytes, or to 0 if its unit is unknown. The API server stores 1024Mi as 1Gi. */}}
{{- define "pharos.bytes" -}}
{{- $number := regexFind "^[0-9.]*" . }}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- mulf $number (get $units (trimPrefix $number .) | default 0) | int64 }}
{{- end }}

{{/* The pods do not start without a client mode. Helm cannot read envFrom, so the choice must be in env. */}}
{{- define "pharos.checkAuthChoice" -}}
{{- $env := .Values.env | default dict }}
{{- $choice := "" }}
{{- range list "PHAROS_AUTH_MODE" "NACOS_AUTH_ENABLE" "NACOS_CORE_AUTH_ENABLED" "PHAROS_NACOS_CORE_AUTH_ENABLED" }}
{{- $choice = print $choice (get $env . | toString | trimPrefix "<nil>") }}
{{- end }}
{{- if not $choice }}
{{- fail "no value says whether clients must log in. To require a login, add --set env.NACOS_AUTH_ENABLE=true. To keep applications without credentials working, add --set env.PHAROS_AUTH_MODE=observe." }}
{{- end }}
{{- end }}
