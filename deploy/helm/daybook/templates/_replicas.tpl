{{/* The highest ordinal plus one among objects named PREFIX-ORDINAL. Call with (list OBJECTS PREFIX). */}}
{{- define "daybook.ordinals" -}}
{{- $pattern := printf "^%s-[0-9]+$" (index . 1) -}}
{{- $count := 0 -}}
{{- range index . 0 -}}
  {{- if and (regexMatch $pattern .metadata.name) (not .metadata.deletionTimestamp) -}}
    {{- $count = regexFind "[0-9]+$" .metadata.name | atoi | add1 | max $count -}}
  {{- end -}}
{{- end -}}
{{- $count -}}
{{- end -}}

{{/* The number of pods needed to mount all of a role's volumes. Call with (list . "bookie"). */}}
{{- define "daybook.claims" -}}
{{- $root := index . 0 -}}
{{- $claims := (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace "").items -}}
{{- include "daybook.ordinals" (list $claims (printf "data-%s-%s" (include "daybook.name" $root) (index . 1))) -}}
{{- end -}}

{{/*
A role's replica count, as YAML. Call with (list . "bookie"). The latest explicit choice wins: an annotation records the
value at the last upgrade, and while the value is unchanged the live count stays. Offline, the value always applies.
  wanted    the count to render
  inValues  the annotation to render
  live      the current count; absent without a workload
  conflict  the workload's API path, if the count changes while kubectl or an autoscaler owns the field
  obsolete  the name of the chart's autoscaler, if it is being removed and would undo that change
*/}}
{{- define "daybook.scale" -}}
{{- $root := index . 0 -}}{{- $role := index . 1 -}}
{{- $name := printf "%s-%s" (include "daybook.name" $root) $role -}}
{{- $kind := has $role (list "bookie" "zookeeper") | ternary "StatefulSet" "Deployment" -}}
{{- $wanted := int (index $root.Values $role).replicas -}}
{{- $isAutoscaled := and (eq $role "broker") $root.Values.broker.autoscaling.enabled -}}
{{- $result := dict "inValues" ($isAutoscaled | ternary "autoscaled" (toString $wanted)) -}}
{{- $live := lookup "apps/v1" $kind $root.Release.Namespace $name -}}
{{- if $live -}}
  {{- $current := int $live.spec.replicas -}}
  {{- $_ := set $result "live" $current -}}
  {{- $_ := set $result "generation" (printf "%s/%d" $live.metadata.uid (int $live.metadata.generation)) -}}
  {{- $isScaled := false -}}
  {{- range $live.metadata.managedFields -}}
    {{- if and (ne (toString .manager) "helm") (hasKey (dig "fieldsV1" "f:spec" dict .) "f:replicas") }}{{ $isScaled = true }}{{ end -}}
  {{- end -}}
  {{- /* Earlier charts did not annotate their Deployments. */ -}}
  {{- $before := dig "metadata" "annotations" "daybook/replicas-in-values" ($isScaled | ternary $result.inValues "") $live -}}
  {{- if and (ne $role "zookeeper") (or $isAutoscaled (eq $before $result.inValues)) }}{{ $wanted = $current }}{{ end -}}
  {{- if and (eq $kind "Deployment") (ne $wanted $current) -}}
    {{- range (lookup "autoscaling/v2" "HorizontalPodAutoscaler" $root.Release.Namespace "").items -}}
      {{- if eq .spec.scaleTargetRef.name $name -}}
        {{- $isOwn := and (eq .metadata.name $name) (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "daybook") -}}
        {{- /* The user's own autoscaler keeps control of the count. */ -}}
        {{- if $isOwn }}{{ $_ := set $result "obsolete" $name }}{{ $isScaled = or $isScaled $root.Values.rbac.create }}{{ else }}{{ $wanted = $current }}{{ end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- if and $isScaled (ne $wanted $current) }}{{ $_ := set $result "conflict" (printf "%ss/%s" (lower $kind) $name) }}{{ end -}}
{{- else if eq $role "bookie" -}}
  {{- /* The count was lost with the StatefulSet. Orphaned pods show it; otherwise any remaining claim may hold data. */ -}}
  {{- $orphans := list -}}
  {{- range (lookup "v1" "Pod" $root.Release.Namespace "").items -}}
    {{- if not .metadata.ownerReferences }}{{ $orphans = append $orphans . }}{{ end -}}
  {{- end -}}
  {{- $wanted = include "daybook.ordinals" (list $orphans $name) | atoi | default (include "daybook.claims" . | atoi) | max $wanted -}}
{{- end -}}
{{- set $result "wanted" $wanted | toYaml -}}
{{- end -}}

{{/* Refuses to change the ensemble's size, which is read from its configuration or, after an uninstall, its claims. */}}
{{- define "daybook.checkZooKeeperSize" -}}
{{- $name := printf "%s-zookeeper" (include "daybook.name" .) -}}
{{- $wanted := int .Values.zookeeper.replicas -}}
{{- $current := include "daybook.claims" (list . "zookeeper") | atoi -}}
{{- if has $current (list 2 4) }}{{ $current = add1 $current }}{{ end -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name -}}
  {{- $current = regexFindAll "(?m)^server\\." (index .data "zoo.cfg") -1 | len | max 1 -}}
{{- end -}}
{{- $isGrowing := and .Values.zookeeper.grow (eq $current 1) (eq $wanted 3) -}}
{{- if and $current (ne $current $wanted) (not $isGrowing) -}}
  {{- fail (printf "Changing zookeeper.replicas from %d to %d can lose all metadata. Set zookeeper.replicas=%d. The only supported change is from 1 to 3: back up ZooKeeper, add --set zookeeper.grow=true, then delete the pod %s-0. See \"Grow ZooKeeper\" in docs/kubernetes.md." $current $wanted $current $name) -}}
{{- end -}}
{{- end -}}
