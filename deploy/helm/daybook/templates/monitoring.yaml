{{- if include "daybook.monitors" (list . .Values.podMonitor "PodMonitor") }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "daybook.name" . }}
  labels: {{- include "daybook.labels" (list . "monitoring") | nindent 4 }}
    {{- with .Values.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: daybook, app.kubernetes.io/instance: {{ .Release.Name }} }
  podTargetLabels: [app.kubernetes.io/component]
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.podMonitor.interval }}
      {{- with include "daybook.metricsSecret" . }}
      authorization: { credentials: { name: {{ . }}, key: metrics.token } }
      {{- end }}
    {{- with .Values.tls.existingSecret }}
    - port: https
      scheme: https
      path: /metrics
      interval: {{ $.Values.podMonitor.interval }}
      {{- with include "daybook.metricsSecret" $ }}
      authorization: { credentials: { name: {{ . }}, key: metrics.token } }
      {{- end }}
      # Any name that the certificate is for.
      tlsConfig: { ca: { secret: { name: {{ . }}, key: ca.crt } }, serverName: any.{{ include "daybook.name" $ }}-bookie.{{ $.Release.Namespace }}.svc }
    {{- end }}
{{- end }}
{{- if include "daybook.monitors" (list . .Values.alerts "PrometheusRule") }}
---
# What each alert means and what to do: docs/kubernetes.md
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "daybook.name" . }}
  labels: {{- include "daybook.labels" (list . "monitoring") | nindent 4 }}
    {{- with .Values.alerts.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  groups:
    - name: daybook
      {{- $backup := .Values.backup | default dict }}
      {{- $hours := $backup.alertAfterHours | default 26 | int }}
      rules: {{- .Files.Get "alerts.yaml" | replace "> 26 * 3600" (printf "> %d * 3600" $hours) | nindent 8 }}
        {{- if $backup.schedule }}
        {{- .Files.Get "backup-alerts.yaml" | replace "for: 26h" (printf "for: %dh" $hours) | nindent 8 }}
        {{- end }}
{{- end }}
{{- if .Values.dashboards.enabled }}
{{- range $path, $bytes := .Files.Glob "dashboards/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "daybook.name" $ }}-{{ base $path | trimSuffix ".json" }}
  labels: {{- include "daybook.labels" (list $ "monitoring") | nindent 4 }}
    {{- with $.Values.dashboards.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  {{ base $path }}: {{ $bytes | toString | quote }}
{{- end }}
{{- end }}
