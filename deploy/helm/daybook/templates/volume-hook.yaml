{{/*
The arguments of the job that grows a role's volumes, as JSON; empty unless a size in the values is above the live
StatefulSet's. Call with (list . "bookie").
*/}}
{{- define "daybook.growth" -}}
{{- $root := index . 0 -}}{{- $role := index . 1 -}}
{{- $name := printf "%s-%s" (include "daybook.name" $root) $role -}}
{{- $given := (index $root.Values $role).persistence -}}
{{- $args := list -}}
{{- range ((lookup "apps/v1" "StatefulSet" $root.Release.Namespace $name).spec).volumeClaimTemplates -}}
  {{- $size := eq .metadata.name "data" | ternary $given.size ($given.journal).size -}}
  {{- $wanted := include "daybook.bytes" $size | int64 -}}
  {{- $live := .spec.resources.requests.storage -}}
  {{- if lt $wanted (include "daybook.bytes" $live | int64) -}}
    {{- fail (printf "Volumes cannot shrink: the %s volumes of %s have %s, and the values ask for %s." .metadata.name $name $live $size) -}}
  {{- else if gt $wanted (include "daybook.bytes" $live | int64) -}}
    {{- $pattern := printf "^%s-%s-[0-9]+$" .metadata.name $name -}}
    {{- range (lookup "v1" "PersistentVolumeClaim" $root.Release.Namespace "").items -}}
      {{- $isSmaller := lt (include "daybook.bytes" .spec.resources.requests.storage | int64) $wanted -}}
      {{- if and (regexMatch $pattern .metadata.name) (eq (.status).phase "Bound") $isSmaller -}}
        {{- $args = prepend $args (printf "persistentvolumeclaims/%s=%s" .metadata.name $size) -}}
      {{- end -}}
    {{- end -}}
    {{- $args = append $args (printf "statefulsets/%s" $name) | uniq -}}
  {{- end -}}
{{- end -}}
{{- toJson $args -}}
{{- end -}}

{{- /*
A StatefulSet's claim templates are immutable. A hook therefore expands the claims and deletes the StatefulSet without
its pods, and the upgrade creates it again. It is rendered only for such an upgrade.
*/ -}}
{{- $args := list -}}{{- $rules := list -}}
{{- range concat (include "daybook.hasBookies" . | empty | ternary list (list "bookie")) (.Values.zookeeper.enabled | ternary (list "zookeeper") list) -}}
  {{- $args = concat $args (include "daybook.growth" (list $ .) | fromJsonArray) -}}
{{- end -}}
{{- range $args -}}
  {{- $isSet := hasPrefix "statefulsets/" . -}}
  {{- $rules = append $rules (dict "apiGroups" (list ($isSet | ternary "apps" "")) "resources" (list (dir .))
    "resourceNames" (list (splitList "=" . | first | base)) "verbs" ($isSet | ternary (list "get" "delete") (list "patch"))) -}}
{{- end -}}
{{- if $args }}
{{- if not .Values.rbac.create }}{{ fail "Growing volumes runs a job, which needs rbac.create. See \"Grow volumes\" in docs/kubernetes.md for the manual steps." }}{{ end }}
{{ include "daybook.job" (dict "root" . "task" "volumes" "args" $args "rules" $rules "hook" "pre-upgrade" "failsFast" true) }}
{{- end }}
