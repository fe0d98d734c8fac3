{{- if and .Values.auth.enabled (not .Values.auth.existingSecret) }}
{{- $data := dict "secret.key" (randAlphaNum 64 | b64enc) "admin.token" (randAlphaNum 48 | b64enc) }}
{{ include "daybook.generatedSecret" (dict "root" . "name" (include "daybook.keys" .) "data" $data "job" (dict "task" "keys") "instead" "auth.existingSecret") }}
{{- end }}
{{- $metrics := include "daybook.metricsSecret" . }}
{{- if and $metrics (ne $metrics (.Values.auth.existingSecret | default "")) }}
{{- $data := dict "metrics.token" (randAlphaNum 48 | b64enc) }}
---
{{ include "daybook.generatedSecret" (dict "root" . "name" $metrics "data" $data "job" (dict "task" "metrics") "instead" "auth.existingSecret") }}
{{- end }}
