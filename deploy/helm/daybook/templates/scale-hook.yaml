{{- /*
Helm 4 applies on the server, which rejects a new replica count while kubectl or an autoscaler owns the field. Applying
an equal count is no conflict, so a hook scales first. It is rendered only for such an upgrade.
*/ -}}
{{- $changes := list -}}{{- $rules := list -}}
{{- range concat (include "daybook.hasBookies" . | empty | ternary (list "broker") (list "bookie" "broker" "autorecovery")) (.Values.zookeeper.enabled | ternary (list "zookeeper") list) -}}
  {{- $scale := include "daybook.scale" (list $ .) | fromYaml -}}
  {{- /* A StatefulSet whose volumes grow is created again, without a conflict. */ -}}
  {{- $isReplaced := and (has . (list "bookie" "zookeeper")) (include "daybook.growth" (list $ .) | fromJsonArray) -}}
  {{- if and $scale.conflict (not $isReplaced) (not (hasPrefix "v3." $.Capabilities.HelmVersion.Version)) -}}
    {{- if not $.Values.rbac.create -}}
      {{- fail (printf "%s was scaled outside Helm, and rbac.create is false. First run: kubectl --namespace %s scale %s --replicas=%v" $scale.conflict $.Release.Namespace $scale.conflict $scale.wanted) -}}
    {{- end -}}
    {{- with $scale.obsolete -}}
      {{- $changes = prepend $changes (printf "horizontalpodautoscalers/%s" .) -}}
      {{- $rules = append $rules (dict "apiGroups" (list "autoscaling") "resources" (list "horizontalpodautoscalers") "resourceNames" (list .) "verbs" (list "delete")) -}}
    {{- end -}}
    {{- $changes = append $changes (printf "%s=%v" $scale.conflict $scale.wanted) -}}
    {{- $rules = append $rules (dict "apiGroups" (list "apps") "resources" (list (printf "%s/scale" (dir $scale.conflict))) "resourceNames" (list (base $scale.conflict)) "verbs" (list "patch")) -}}
  {{- end -}}
{{- end -}}
{{- if $changes }}
{{ include "daybook.job" (dict "root" . "task" "scale" "args" $changes "rules" $rules "hook" "pre-upgrade") }}
{{- end }}
