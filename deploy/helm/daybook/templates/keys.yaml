{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $name := include "daybook.keys" . -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name -}}
{{- $live := $secret.data | default dict -}}
{{- /* With cluster access, even a list without items is not empty. */ -}}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "") }}
{{- if not .Values.rbac.create }}
{{- fail "Without cluster access, the signing keys are created by a job, which needs rbac.create. Set auth.existingSecret instead." }}
{{- end }}
{{- /* Each offline render would produce new keys, so they are generated in the cluster. */ -}}
{{- $rule := dict "apiGroups" (list "") "resources" (list "secrets") "verbs" (list "create") }}
{{ include "daybook.job" (dict "root" . "task" "keys" "args" (list $name) "rules" (list $rule)) }}
{{- else if ne (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" $secret) "daybook-job" }}
# Made once: upgrades keep it, and so does uninstalling, as volumes stay as well.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "broker") | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  secret.key: {{ index $live "secret.key" | default (randAlphaNum 64 | b64enc) }}
  admin.token: {{ index $live "admin.token" | default (randAlphaNum 48 | b64enc) }}
{{- end }}
{{- end }}
