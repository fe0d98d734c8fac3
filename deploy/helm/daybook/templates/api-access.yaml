{{/* Non-empty if pods may look up their zone. Values kept by --reuse-values may lack the key. */}}
{{- define "daybook.findsZones" -}}
{{- $isReachable := or (not .Values.networkPolicy.enabled) .Values.networkPolicy.apiServerCidrs -}}
{{- if and (ne (toString (.Values.zones).automatic) "false") .Values.rbac.create $isReachable }}true{{ end -}}
{{- end -}}

{{/* Call with (list . "bookie"). */}}
{{- define "daybook.zoneEnvironment" -}}
{{- $root := index . 0 -}}
{{- if ne (toString ($root.Values.zones).automatic) "false" }}
- name: POD_ZONE
  valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
{{- end }}
{{- if include "daybook.findsZones" $root }}
- name: POD_SERVICE
  value: {{ include "daybook.name" $root }}-{{ index . 1 }}
{{- end }}
{{- end -}}

{{/* The rules of a role's service account, as JSON. Call with (list . "bookie"). */}}
{{- define "daybook.apiRules" -}}
{{- $root := index . 0 -}}{{- $role := index . 1 -}}{{- $rules := list -}}
{{- $set := dict "apiGroups" (list "apps") "resourceNames" (list (printf "%s-bookie" (include "daybook.name" $root))) -}}
{{- if eq $role "bookie" -}}
  {{- /* To tell a scale-down from a restart. */ -}}
  {{- $rules = append $rules (merge (dict "resources" (list "statefulsets") "verbs" (list "get")) $set) -}}
{{- end -}}
{{- if and (ne $role "autorecovery") (include "daybook.findsZones" $root) -}}
  {{- /* Endpoints name their zone, so no permission on nodes is needed. */ -}}
  {{- $rules = append $rules (dict "apiGroups" (list "discovery.k8s.io") "resources" (list "endpointslices") "verbs" (list "list")) -}}
{{- end -}}
{{- if and (eq $role "autorecovery") ($root.Values.bookie.autoscaling).enabled -}}
  {{- $verbs := $root.Values.bookie.autoscaling.recommendOnly | default false | ternary (list "get") (list "get" "patch") -}}
  {{- $rules = append $rules (merge (dict "resources" (list "statefulsets/scale") "verbs" $verbs) $set) -}}
{{- end -}}
{{- toJson $rules -}}
{{- end -}}

{{/* The service account of a role; empty if it needs none. Call with (list . "bookie"). */}}
{{- define "daybook.accountName" -}}
{{- $values := (index . 0).Values -}}{{- $role := index . 1 -}}
{{- if and (eq $role "broker") ($values.tieredStorage).serviceAccountName -}}
{{ $values.tieredStorage.serviceAccountName }}
{{- else if include "daybook.apiRules" . | fromJsonArray -}}
{{ $values.serviceAccount.create | ternary (printf "%s-%s" (include "daybook.name" (index . 0)) $role) ($values.serviceAccount.name | default "default") }}
{{- end -}}
{{- end -}}

{{/* The fields of a pod for its service account. Call with (list . "bookie"). */}}
{{- define "daybook.account" -}}
automountServiceAccountToken: {{ include "daybook.apiRules" . | fromJsonArray | empty | not }}
{{- with include "daybook.accountName" . }}
serviceAccountName: {{ . | quote }}
{{- end }}
{{- end -}}

{{- range $role := include "daybook.hasBookies" . | empty | ternary (list "broker") (list "bookie" "broker" "autorecovery") }}
{{- $name := printf "%s-%s" (include "daybook.name" $) $role }}
{{- $account := include "daybook.accountName" (list $ $role) }}
{{- $rules := include "daybook.apiRules" (list $ $role) | fromJsonArray }}
{{- $isGiven := and (eq $role "broker") ($.Values.tieredStorage).serviceAccountName }}
{{- if and $rules $.Values.serviceAccount.create (not $isGiven) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ $role) | nindent 4 }}
  {{- with and (eq $role "bookie") $.Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
{{- if and $rules $.Values.rbac.create }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ $role) | nindent 4 }}
rules: {{ toJson $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ $role) | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $account | quote }}, namespace: {{ $.Release.Namespace }} }
{{- end }}
{{- end }}
