{{- /*
Helm leaves the Job of a failed upgrade behind. It must not act on outdated values, so it is never retried, and its
pod gives up unless this ConfigMap still names its values. That is why the ConfigMap always exists.
*/ -}}
{{- $apply := .Values.apply | default dict -}}
{{- if and (not $apply.tenants) (or $apply.prune $apply.allowDataLoss) }}{{ fail "apply.prune and apply.allowDataLoss need apply.tenants" }}{{ end -}}
{{- include "daybook.refuseNulls" (list "apply.tenants" ($apply.tenants | default dict)) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "daybook.name" . }}-apply
  labels: {{- include "daybook.labels" (list . "apply") | nindent 4 }}
data:
  current: {{ include "daybook.applyDigest" . | quote }}
{{- if $apply.tenants }}
  {{ include "daybook.applyDigest" . }}.json: {{ dict "tenants" $apply.tenants | toPrettyJson | quote }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "daybook.applyJob" . }}
  labels: {{- include "daybook.labels" (list . "apply") | nindent 4 }}
spec:
  backoffLimit: 0
  template: {{- include "daybook.applyPod" . | nindent 4 }}
{{- end }}

{{/* Helm drops keys without a value in some upgrades, and apply.prune would then delete what they declare. Call with (list PATH VALUE). */}}
{{- define "daybook.refuseNulls" -}}
{{- $path := index . 0 -}}{{- $value := index . 1 -}}
{{- if kindIs "invalid" $value -}}
  {{- fail (printf "%s has no value, and Helm can drop such a key in a later upgrade. Write {} instead, or remove the key." $path) -}}
{{- else if kindIs "map" $value -}}
  {{- range $key, $child := $value }}{{ include "daybook.refuseNulls" (list (printf "%s.%s" $path $key) $child) }}{{ end -}}
{{- end -}}
{{- end -}}

{{- define "daybook.applyDigest" -}}
{{ .Values.apply | toJson | sha256sum | trunc 16 }}
{{- end -}}

{{/* A Job cannot change or run again, so each revision has its own. Offline, the revision is always 1. */}}
{{- define "daybook.applyJob" -}}
{{ include "daybook.name" . }}-apply-{{ printf "%d %s" .Release.Revision (include "daybook.applyPod" .) | sha256sum | trunc 8 }}
{{- end -}}

{{- define "daybook.applyPod" -}}
{{- $name := include "daybook.name" . -}}
{{- $url := printf "http://%s-broker:%v" $name .Values.broker.service.port -}}
{{- $digest := include "daybook.applyDigest" . -}}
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
    # A variable is read when its container starts. A mounted file can be a minute old.
    - name: check-values
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [node, --eval, "if (process.env.CURRENT !== '{{ $digest }}') throw new Error('a later upgrade or rollback replaced the values of this Job')"]
      env: [{ name: CURRENT, valueFrom: { configMapKeyRef: { name: {{ $name }}-apply, key: current } } }]
      resources: *resources
      securityContext: {{ include "daybook.containerSecurity" (list . "apply") }}
  containers:
    - name: apply
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args:
        - apply
        - --file=/state/{{ $digest }}.json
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
  volumes: {{ include "daybook.volumes" (list . "apply" (dict "name" "state" "configMap" (dict "name" (printf "%s-apply" $name)))) }}
{{- end -}}
