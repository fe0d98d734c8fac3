{{/* A Job that runs a task of job.mjs with its own role. Call with a dict of root, task, args, rules and optionally hook and failsFast. */}}
{{- define "daybook.job" -}}
{{- $name := printf "%s-%s" (include "daybook.name" .root) .task -}}
{{- $pod := include "daybook.jobPod" . -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "daybook.jobMetadata" (list . 0) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "daybook.jobMetadata" (list . 0) | nindent 2 }}
rules: {{ toJson .rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "daybook.jobMetadata" (list . 1) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ .root.Release.Namespace }} }]
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* A Job's template is immutable. Helm replaces a hook; any other Job needs a new name. */}}
  name: {{ $name }}{{ if not .hook }}-{{ sha256sum $pod | trunc 8 }}{{ end }}
  {{- include "daybook.jobMetadata" (list . 2) | nindent 2 }}
spec:
  {{- if .hook }}
  # It must not act long after Helm has given up.
  activeDeadlineSeconds: 280
  {{- end }}
  {{- if .failsFast }}
  backoffLimit: 1
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end -}}

{{- define "daybook.jobMetadata" -}}
{{- $job := index . 0 -}}
labels: {{- include "daybook.labels" (list $job.root $job.task) | nindent 2 }}
{{- if $job.hook }}
annotations:
  helm.sh/hook: {{ $job.hook }}
  helm.sh/hook-weight: {{ index . 1 | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}
{{- end -}}

{{- define "daybook.jobPod" -}}
{{- $values := .root.Values -}}
metadata:
  # Not selected by the release's network policy, which would block the API server.
  labels: {{- merge (dict "app.kubernetes.io/name" "daybook-job") $values.podLabels | toYaml | nindent 4 }}
spec:
  restartPolicy: {{ .failsFast | default false | ternary "Never" "OnFailure" }}
  serviceAccountName: {{ include "daybook.name" .root }}-{{ .task }}
  enableServiceLinks: false
  securityContext: {{ include "daybook.podSecurity" (list .root .task) }}
  {{- include "daybook.scheduling" (list .root .task) | nindent 2 }}
  containers:
    - name: {{ .task }}
      image: {{ include "daybook.image" (list .root $values.broker) }}
      imagePullPolicy: {{ $values.image.pullPolicy }}
      command:
        - node
        - --input-type=module
        - --eval
        - | {{- .root.Files.Get "job.mjs" | trim | nindent 10 }}
      args: {{ prepend .args .task | toJson }}
      resources:
        requests: { cpu: 50m, memory: 64Mi }
        limits: { memory: 128Mi }
      securityContext: {{ include "daybook.containerSecurity" (list .root .task) }}
{{- end -}}

{{/*
A Secret whose values never change. Call with a dict of root, name, data (new values), job (task, and further args and
rules) and instead (the value that names an existing Secret).
*/}}
{{- define "daybook.generatedSecret" -}}
{{- $secret := lookup "v1" "Secret" .root.Release.Namespace .name -}}
{{- if not (include "daybook.isOnline" .root) -}}
{{- if not .root.Values.rbac.create -}}
{{- fail (printf "Without cluster access, the Secret %s is created by a job, which needs rbac.create. Set %s instead." .name .instead) -}}
{{- end -}}
{{- /* Each offline render would produce new values, so they are generated in the cluster. */ -}}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create") -}}
{{ include "daybook.job" (dict "root" .root "task" .job.task "args" (prepend (.job.args | default list) .name) "rules" (prepend (.job.rules | default list) $rule)) }}
{{- else if ne (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" $secret) "daybook-job" -}}
# Upgrades keep it, and so does uninstalling, because the volumes stay too.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  labels: {{- include "daybook.labels" (list .root "broker") | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- range $key, $value := .data }}
  {{ $key }}: {{ dig "data" $key $value $secret }}
  {{- end }}
{{- end -}}
{{- end -}}
