{{- $apply := .Values.apply | default dict -}}
{{- if $apply.tenants }}
{{- $file := dict "tenants" $apply.tenants | toPrettyJson -}}
{{- $pod := include "daybook.applyPod" . -}}
{{- /* A Job cannot change, so other values give it another name. */ -}}
{{- $name := printf "%s-apply" (include "daybook.name" .) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-{{ sha256sum $file | trunc 8 }}
  labels: {{- include "daybook.labels" (list . "apply") | nindent 4 }}
data:
  state.json: {{ $file | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "daybook.labels" (list . "apply") | nindent 4 }}
spec:
  backoffLimit: 3
  template: {{- $pod | nindent 4 }}
{{- else if or $apply.prune $apply.allowDataLoss }}
{{- fail "apply.prune and apply.allowDataLoss need apply.tenants" }}
{{- end }}

{{- define "daybook.applyPod" -}}
{{- $name := include "daybook.name" . -}}
{{- $url := printf "http://%s-broker:%v" $name .Values.broker.service.port -}}
{{- $file := printf "%s-apply-%s" $name (dict "tenants" .Values.apply.tenants | toPrettyJson | sha256sum | trunc 8) -}}
metadata: {{- include "daybook.podMetadata" (list . "apply") | nindent 2 }}
spec:
  # Failed pods stay, with the error in their log.
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  # The first process of a namespace would ignore SIGTERM.
  shareProcessNamespace: true
  securityContext: {{ include "daybook.podSecurity" (list . "apply") }}
  {{- include "daybook.scheduling" (list . "apply") | nindent 2 }}
  initContainers:
    - name: await-broker
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        - node
        - --input-type=module
        - --eval
        - |
          const isReady = () => fetch('{{ $url }}/readyz', { signal: AbortSignal.timeout(5000) }).then(({ ok }) => ok, () => false);
          for (const endMs = Date.now() + 600_000; !(await isReady()) && Date.now() < endMs; ) await new Promise((done) => setTimeout(done, 2000));
      resources: &resources
        requests: { cpu: 50m, memory: 128Mi }
        limits: { memory: 512Mi }
      securityContext: {{ include "daybook.containerSecurity" (list . "apply") }}
  containers:
    - name: apply
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - apply
        - --file=/state/state.json
        - --url={{ $url }}
        {{- if .Values.apply.prune }}
        - --prune
        {{- end }}
        {{- if .Values.apply.allowDataLoss }}
        - --allow-data-loss
        {{- end }}
      {{- if .Values.auth.enabled }}
      env: [{ name: DAYBOOK_TOKEN, value: "file:/keys/admin.token" }]
      {{- end }}
      resources: *resources
      securityContext: {{ include "daybook.containerSecurity" (list . "apply") }}
      volumeMounts: {{ include "daybook.mounts" (list . "apply" "state") }}
  volumes: {{ include "daybook.volumes" (list . "apply" (dict "name" "state" "configMap" (dict "name" $file))) }}
{{- end -}}
