{{- $mode := include "daybook.clusterAuth" . -}}
{{- $name := include "daybook.clusterSecretName" . -}}
{{- $live := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict -}}
{{- $isEnforced := include "daybook.isEnforced" . -}}
{{- with and (eq $mode "enforced") (include "daybook.podWithoutCredentials" .) -}}
  {{- fail (printf "clusterAuth.mode=enforced would lock out the pod %s. Upgrade with clusterAuth.mode=permissive first, and wait until all pods are replaced." .) -}}
{{- end -}}
{{- /* In mode auto, whose bookies name that key, the members close ZooKeeper before the key exists. */ -}}
{{- $bookies := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-bookie" (include "daybook.name" .)) -}}
{{- if and (eq $mode "disabled") (or (hasKey $live "bookie.secret") (contains "bookie.secret" (toJson $bookies.spec))) -}}
  {{- fail "ZooKeeper or the bookies still require the credentials. Upgrade with clusterAuth.mode=permissive first, and wait for its job and pods." -}}
{{- end -}}

{{- if and (ne $mode "disabled") (not (.Values.clusterAuth).existingSecret) }}
{{- $secret := get $live "cluster.secret" | default (randAlphaNum 48 | b64enc) }}
{{- $data := dict "cluster.secret" $secret "metadata.credentials" (printf "daybook:%s" (randAlphaNum 48) | b64enc) }}
{{- if $isEnforced }}{{ $_ := set $data "bookie.secret" $secret }}{{ end }}
{{- $listPods := dict "apiGroups" (list "") "resources" (list "pods") "verbs" (list "list") }}
{{- $job := dict "task" "cluster" "args" (list (include "daybook.withoutCredentials" .)) "rules" (list $listPods) }}
{{ include "daybook.generatedSecret" (dict "root" . "name" $name "data" $data "job" $job "instead" "clusterAuth.existingSecret") }}
{{- end }}

{{- /* New metadata is protected as it is created. Metadata that exists, also on the volumes of an earlier install, needs this job. */}}
{{- $hasOldVolumes := and $isEnforced (not $live) .Values.zookeeper.enabled (include "daybook.claims" (list . "zookeeper") | atoi) }}
{{- $isShared := and (include "daybook.externalUri" .) (eq (include "daybook.metadata" .) (include "daybook.storageMetadata" .)) }}
{{- $hasPath := regexMatch "^zk://[^/]+/." (include "daybook.metadata" .) }}
{{- $beginsEnforcing := and $isEnforced $live (not (hasKey $live "bookie.secret")) $hasPath }}
{{- if and (or (has $mode (list "permissive" "enforced")) $hasOldVolumes $beginsEnforcing) (not $isShared) }}
{{- if not $hasPath }}
  {{- fail "clusterAuth.mode would change the ACLs of the whole ZooKeeper, because metadata.url has no path. Leave it at auto." }}
{{- end }}
{{- $pod := include "daybook.aclPod" . }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "daybook.name" . }}-acl-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "daybook.labels" (list . "acl") | nindent 4 }}
spec:
  # ZooKeeper may start much later.
  backoffLimit: 20
  template: {{- $pod | nindent 4 }}
{{- end }}

{{- define "daybook.aclPod" -}}
metadata: {{- include "daybook.podMetadata" (list . "acl") | nindent 2 }}
spec:
  restartPolicy: OnFailure
  automountServiceAccountToken: false
  enableServiceLinks: false
  # The first process of a namespace would ignore SIGTERM.
  shareProcessNamespace: true
  securityContext: {{ include "daybook.podSecurity" (list . "acl") }}
  {{- include "daybook.scheduling" (list . "acl") | nindent 2 }}
  containers:
    - name: acl
      image: {{ include "daybook.image" (list . .Values.broker) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [shell, protectmetadata{{ if not (include "daybook.isEnforced" .) }}, --open{{ end }}]
      env: {{- include "daybook.env" (list . "acl") | nindent 8 }}
      resources:
        requests: { cpu: 50m, memory: 128Mi }
        limits: { memory: 512Mi }
      securityContext: {{ include "daybook.containerSecurity" (list . "acl") }}
      volumeMounts: {{ include "daybook.mounts" (list . "acl") }}
  volumes: {{ include "daybook.volumes" (list . "acl") }}
{{- end -}}
