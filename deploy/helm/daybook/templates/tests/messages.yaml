{{- $name := include "daybook.name" . -}}
# helm test RELEASE: publishes a message, and reads it back as a new subscriber.
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  labels: {{- include "daybook.labels" (list . "test") | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{ include "daybook.podSecurity" (list . "test") }}
  {{- include "daybook.scheduling" (list . "test") | nindent 2 }}
  initContainers:
    - name: produce
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [produce, helm-test, -m, "it works", -u, "http://{{ $name }}-broker:{{ .Values.broker.service.port }}"]
      securityContext: {{ include "daybook.containerSecurity" (list . "test") }}
      {{- if .Values.auth.enabled }}
      env: [{ name: DAYBOOK_TOKEN, value: "file:/keys/admin.token" }]
      volumeMounts: [{ name: keys, mountPath: /keys }]
      {{- end }}
  containers:
    - name: consume
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [consume, helm-test, -s, "test-{{ .Release.Revision }}", -p, Earliest, -n, "1", -u, "http://{{ $name }}-broker:{{ .Values.broker.service.port }}"]
      securityContext: {{ include "daybook.containerSecurity" (list . "test") }}
      {{- if .Values.auth.enabled }}
      env: [{ name: DAYBOOK_TOKEN, value: "file:/keys/admin.token" }]
      volumeMounts: [{ name: keys, mountPath: /keys }]
      {{- end }}
  {{- if .Values.auth.enabled }}
  volumes:
    - { name: keys, secret: { secretName: {{ include "daybook.keys" . }} } }
  {{- end }}
