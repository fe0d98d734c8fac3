{{/* Names depend on the release alone: another name would mean other, empty disks. */}}
{{- define "daybook.name" -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{/* What selects pods, which can never be changed: so no versions here. Call with (list . "bookie"). */}}
{{- define "daybook.selector" -}}
app.kubernetes.io/name: daybook
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end -}}

{{- define "daybook.labels" -}}
{{ include "daybook.selector" . }}
app.kubernetes.io/version: {{ (index . 0).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (index . 0).Release.Service }}
{{- end -}}

{{- define "daybook.image" -}}
{{- $root := index . 0 -}}{{- $role := index . 1 -}}
{{- if $root.Values.image.digest -}}
{{ $root.Values.image.repository }}@{{ $root.Values.image.digest }}
{{- else -}}
{{ $root.Values.image.repository }}:{{ $role.image.tag | default $root.Values.image.tag | default $root.Chart.AppVersion }}
{{- end -}}
{{- end -}}

{{- define "daybook.metadata" -}}
{{- if and .Values.metadata.tls (or .Values.zookeeper.enabled (not .Values.tls.existingSecret)) -}}
{{- fail "metadata.tls is for a ZooKeeper of your own (zookeeper.enabled: false), and needs tls.existingSecret" -}}
{{- end -}}
{{- if and .Values.zookeeper.enabled (eq (int .Values.zookeeper.replicas) 1) -}}
zk://{{ include "daybook.name" . }}-zookeeper-0.{{ .Release.Namespace }}.svc:2181/{{ .Release.Name }}
{{- else if .Values.zookeeper.enabled -}}
{{- $name := include "daybook.name" . -}}
{{- $hosts := list -}}
{{- range $i := until (int .Values.zookeeper.replicas) -}}
{{- $hosts = append $hosts (printf "%s-zookeeper-%d.%s-zookeeper.%s.svc:2181" $name $i $name $.Release.Namespace) -}}
{{- end -}}
zk://{{ join "," $hosts }}/{{ .Release.Name }}
{{- else -}}
{{ required "zookeeper.enabled is false: name a ZooKeeper in metadata.url, zk://HOST:PORT/PATH" .Values.metadata.url }}
{{- end -}}
{{- end -}}

{{/* The values of an earlier chart, kept by --reuse-values, have neither this key nor bookie.enabled. */}}
{{- define "daybook.externalUri" -}}
{{ (.Values.externalBookKeeper).metadataServiceUri | default "" }}
{{- end -}}

{{/* The metadata URL of bookies and autorecovery. */}}
{{- define "daybook.storageMetadata" -}}
{{- with include "daybook.externalUri" . -}}
zk://{{ splitList "://" . | last | trimSuffix "/ledgers" | replace ";" "," }}
{{- else -}}
{{ include "daybook.metadata" . }}
{{- end -}}
{{- end -}}

{{/* Non-empty if the chart deploys bookies and autorecovery. */}}
{{- define "daybook.hasBookies" -}}
{{- if ne (toString .Values.bookie.enabled) "false" -}}
true
{{- else if not (include "daybook.externalUri" .) -}}
{{- fail "bookie.enabled is false: name a BookKeeper cluster in externalBookKeeper.metadataServiceUri" -}}
{{- end -}}
{{- end -}}

{{/* The ports in a metadata URL, separated by commas. */}}
{{- define "daybook.metadataPorts" -}}
{{- $ports := list -}}
{{- range trimPrefix "zk://" . | splitList "/" | first | splitList "," -}}
{{- $ports = append $ports (regexFind ":[0-9]+$" . | trimPrefix ":" | default "2181") -}}
{{- end -}}
{{ join "," $ports }}
{{- end -}}

{{/* Variables of every role. The first two must precede those that refer to them. Call with (list . METADATA_URL). */}}
{{- define "daybook.environment" -}}
{{- $metadata := index . 1 -}}
{{- with index . 0 -}}
- name: POD_NAME
  valueFrom: { fieldRef: { fieldPath: metadata.name } }
- name: POD_IP
  valueFrom: { fieldRef: { fieldPath: status.podIP } }
- name: DAYBOOK_METADATA
  value: {{ $metadata | quote }}
- name: DAYBOOK_HOST
  value: 0.0.0.0
- name: DAYBOOK_LOG_FORMAT
  value: json
{{- if .Values.tls.existingSecret }}
- name: DAYBOOK_BOOKKEEPER_TLS_CERTIFICATE_FILE_PATH
  value: /certificates/tls.crt
- name: DAYBOOK_BOOKKEEPER_TLS_KEY_FILE_PATH
  value: /certificates/tls.key
- name: DAYBOOK_BOOKKEEPER_TLS_TRUST_CERTS_FILE_PATH
  value: /certificates/ca.crt
{{- if .Values.metadata.tls }}
- name: DAYBOOK_METADATA_TLS_CERTIFICATE_FILE_PATH
  value: /certificates/tls.crt
- name: DAYBOOK_METADATA_TLS_KEY_FILE_PATH
  value: /certificates/tls.key
- name: DAYBOOK_METADATA_TLS_TRUST_CERTS_FILE_PATH
  value: /certificates/ca.crt
{{- end }}
{{- end }}
{{- end -}}
{{- end -}}

{{/* How bookies and autorecovery answer HTTP: http or https. Also the name of that port. */}}
{{- define "daybook.scheme" -}}
{{ .Values.tls.existingSecret | empty | ternary "http" "https" }}
{{- end -}}

{{- define "daybook.certificatesMount" -}}
{{- if .Values.tls.existingSecret }}
- { name: certificates, mountPath: /certificates }
{{- end }}
{{- end -}}

{{- define "daybook.certificatesVolume" -}}
{{- with .Values.tls.existingSecret }}
- { name: certificates, secret: { secretName: {{ . }} } }
{{- end }}
{{- end -}}

{{- define "daybook.keys" -}}
{{ .Values.auth.existingSecret | default (printf "%s-keys" (include "daybook.name" .)) }}
{{- end -}}

{{/* The Secret with the key metrics.token. Empty unless the brokers' metrics require a token. */}}
{{- define "daybook.metricsSecret" -}}
{{- if and .Values.auth.enabled (eq (toString (.Values.broker.config).authenticateMetricsEndpoint) "true") -}}
{{ .Values.auth.existingSecret | default (printf "%s-metrics" (include "daybook.name" .)) }}
{{- end -}}
{{- end -}}

{{/* Non-empty with cluster access, where even a list without items is not empty. */}}
{{- define "daybook.isOnline" -}}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{/* A broker asks everybody who they are; the last one is for `daybook` commands in its pod. */}}
{{- define "daybook.auth" -}}
- name: DAYBOOK_AUTHENTICATION_ENABLED
  value: "true"
- name: DAYBOOK_SUPER_USER_ROLES
  value: admin
- name: DAYBOOK_TOKEN_SECRET_KEY
  value: file:/keys/secret.key
- name: DAYBOOK_ADMIN_TOKEN
  value: file:/keys/admin.token
- name: DAYBOOK_TOKEN
  value: file:/keys/admin.token
{{- with include "daybook.metricsSecret" . }}
- name: DAYBOOK_METRICS_TOKEN
  valueFrom: { secretKeyRef: { name: {{ . }}, key: metrics.token } }
{{- end }}
{{- end -}}

{{/* Settings as --set name=value: a misspelt one is refused at the start, by name. */}}
{{- define "daybook.settings" -}}
{{- range $name, $value := . }}
{{- /* Numbers in a values file are floats, which print as 5.3e+06. */ -}}
{{- if kindIs "float64" $value }}{{ $value = toJson $value }}{{ end }}
- --set
- {{ printf "%s=%v" $name $value | quote }}
{{- end }}
{{- end -}}

{{- define "daybook.podSecurity" -}}
runAsNonRoot: true
runAsUser: 1000
runAsGroup: 1000
fsGroup: 1000
fsGroupChangePolicy: OnRootMismatch
seccompProfile: { type: RuntimeDefault }
{{- end -}}

{{- define "daybook.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: { drop: [ALL] }
{{- end -}}

{{/* Where pods may run. Call with (list . "bookie"). */}}
{{- define "daybook.scheduling" -}}
{{- $root := index . 0 -}}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets: {{ toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.nodeSelector }}
nodeSelector: {{ toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.tolerations }}
tolerations: {{ toYaml . | nindent 2 }}
{{- end }}
{{- with $root.Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: {{ $root.Values.spread.hosts }}
    labelSelector: { matchLabels: { {{- include "daybook.selector" . | replace "\n" ", " }} } }
  - maxSkew: 1
    topologyKey: topology.kubernetes.io/zone
    whenUnsatisfiable: {{ $root.Values.spread.zones }}
    labelSelector: { matchLabels: { {{- include "daybook.selector" . | replace "\n" ", " }} } }
{{- end -}}

{{/* Without the chart's version: an upgrade restarts those whose image or settings changed, and leaves ZooKeeper, and roles with a tag of their own, in peace. */}}
{{- define "daybook.podMetadata" -}}
{{- $root := index . 0 -}}
labels: {{- include "daybook.selector" . | nindent 2 }}
{{- if and (has (index . 1) (list "broker" "bookie" "autorecovery")) (ne (include "daybook.clusterAuth" $root) "disabled") }}
  daybook/credentials: "true"
{{- end }}
{{- with $root.Values.podLabels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with $root.Values.podAnnotations }}
annotations: {{ toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/*
A role's variables merged with extraEnv, because server-side apply rejects duplicates. Call with (list . "bookie").
$(NAME) sees only earlier entries, so POD_NAME and POD_IP are replaced in place and the rest keeps its order.
*/}}
{{- define "daybook.env" -}}
{{- $root := index . 0 -}}
{{- $extra := dict -}}
{{- range $root.Values.extraEnv }}{{ $_ := set $extra .name . }}{{ end -}}
{{- $all := list -}}
{{- range include (printf "daybook.%sEnvironment" (index . 1)) $root | fromYamlArray -}}
  {{- if or (hasPrefix "POD_" .name) (not (hasKey $extra .name)) -}}
    {{- $all = append $all (get $extra .name | default .) -}}
  {{- end -}}
{{- end -}}
{{- range $root.Values.extraEnv }}{{ $all = append $all (get $extra .name) }}{{ end -}}
{{- uniq $all | toYaml -}}
{{- end -}}

{{/* Non-empty if a resource of the Prometheus operator is wanted. Call with (list . .Values.alerts "PrometheusRule"). */}}
{{- define "daybook.monitors" -}}
{{- $enabled := toString (index . 1).enabled -}}
{{- $isInstalled := (index . 0).Capabilities.APIVersions.Has (printf "monitoring.coreos.com/v1/%s" (index . 2)) -}}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") $isInstalled) }}true{{ end -}}
{{- end -}}
