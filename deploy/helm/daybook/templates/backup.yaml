{{- $backup := .Values.backup | default dict -}}
{{- if $backup.schedule }}
{{- $name := include "daybook.name" . -}}
{{- if eq (empty $backup.location) (empty $backup.existingClaim) -}}
{{- fail "backup.schedule needs either backup.location (s3://BUCKET/PREFIX) or backup.existingClaim" -}}
{{- end -}}
{{- if and $backup.existingClaim (or $backup.endpoint $backup.region) -}}
{{- fail "backup.endpoint and backup.region apply to backup.location, not to backup.existingClaim" -}}
{{- end -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "daybook.labels" (list . "backup") | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  {{- with $backup.timeZone }}
  timeZone: {{ . | quote }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Each attempt continues where the previous one stopped.
      backoffLimit: 3
      template:
        metadata: {{- include "daybook.podMetadata" (list . "backup") | nindent 10 }}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- with $backup.serviceAccountName }}
          serviceAccountName: {{ . | quote }}
          {{- end }}
          enableServiceLinks: false
          # The first process of a namespace would ignore SIGTERM.
          shareProcessNamespace: true
          securityContext: {{ include "daybook.podSecurity" (list . "backup") }}
          {{- include "daybook.scheduling" (list . "backup") | nindent 10 }}
          containers:
            - name: backup
              image: {{ include "daybook.image" (list . .Values.broker) }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args:
                - backup
                - {{ $backup.location | default "/backups" | quote }}
                - --url=http://{{ $name }}-broker:{{ .Values.broker.service.port }}
                {{- with $backup.keep }}
                - --keep={{ int . }}
                {{- end }}
                {{- with $backup.endpoint }}
                - {{ printf "--s3-endpoint=%s" . | quote }}
                {{- end }}
                {{- with $backup.region }}
                - {{ printf "--s3-region=%s" . | quote }}
                {{- end }}
              {{- if .Values.auth.enabled }}
              env: [{ name: DAYBOOK_TOKEN, value: "file:/keys/admin.token" }]
              {{- end }}
              {{- with $backup.existingSecret }}
              envFrom: [{ secretRef: { name: {{ . | quote }} } }]
              {{- end }}
              resources: {{ toJson ($backup.resources | default dict) }}
              securityContext: {{ include "daybook.containerSecurity" (list . "backup") }}
              {{- $claim := $backup.existingClaim | default "" }}
              volumeMounts: {{ include "daybook.mounts" (concat (list . "backup") (empty $claim | ternary list (list "backups"))) }}
          {{- $volume := dict "name" "backups" "persistentVolumeClaim" (dict "claimName" $claim) }}
          volumes: {{ include "daybook.volumes" (concat (list . "backup") (empty $claim | ternary list (list $volume))) }}
{{- end }}
