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

{{- define "daybook.keys" -}}
{{ .Values.auth.existingSecret | default (printf "%s-keys" (include "daybook.name" .)) }}
{{- end -}}

{{/*
The Secret with the key metrics.token. Empty if no metrics require a token. The chart generates one unless
auth.existingSecret has the key, which it must assume without cluster access.
*/}}
{{- define "daybook.metricsSecret" -}}
{{- $isOnline := include "daybook.isOnline" . -}}
{{- $existing := and .Values.auth.enabled .Values.auth.existingSecret -}}
{{- $live := and $existing (lookup "v1" "Secret" .Release.Namespace $existing).data | default dict -}}
{{- $isNeeded := or .Values.auth.enabled .Values.tls.existingSecret (ne (include "daybook.clusterAuth" .) "disabled") -}}
{{- if and $existing (or (not $isOnline) (not $live) (hasKey $live "metrics.token")) -}}
{{ $existing }}
{{- else if and $isNeeded (or $isOnline .Values.rbac.create) -}}
{{ include "daybook.name" . }}-metrics
{{- end -}}
{{- end -}}

{{/* The variable with that token. Without a PodMonitor, auth.existingSecret may lack it. */}}
{{- define "daybook.metricsToken" -}}
{{- with include "daybook.metricsSecret" . }}
{{- $isOptional := and (eq . ($.Values.auth.existingSecret | default "")) (not (include "daybook.monitors" (list $ $.Values.podMonitor "PodMonitor"))) }}
- name: DAYBOOK_METRICS_TOKEN
  valueFrom: { secretKeyRef: { name: {{ . }}, key: metrics.token{{ if $isOptional }}, optional: true{{ end }} } }
{{- end }}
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
  value: file:/keys/secret{{ if .Values.auth.rotateKeys }}*{{ end }}.key
- name: DAYBOOK_ADMIN_TOKEN
  value: file:/keys/admin.token
- name: DAYBOOK_TOKEN
  value: file:/keys/admin.token
{{- if ne (toString (.Values.broker.config).authenticateMetricsEndpoint) "false" }}
- name: DAYBOOK_AUTHENTICATE_METRICS_ENDPOINT
  value: "true"
{{- include "daybook.metricsToken" . }}
{{- end }}
{{- end -}}

{{/* Settings as --set name=value. */}}
{{- define "daybook.settings" -}}
{{- range $name, $value := . }}
{{- /* Numbers in a values file are floats, which print as 5.3e+06. */ -}}
{{- if kindIs "float64" $value }}{{ $value = toJson $value }}{{ end }}
- --set
- {{ printf "%s=%v" $name $value | quote }}
{{- end }}
{{- end -}}

{{/* Non-empty if a resource of the Prometheus operator is wanted. Call with (list . .Values.alerts "PrometheusRule"). */}}
{{- define "daybook.monitors" -}}
{{- $enabled := toString (index . 1).enabled -}}
{{- $isInstalled := (index . 0).Capabilities.APIVersions.Has (printf "monitoring.coreos.com/v1/%s" (index . 2)) -}}
{{- if or (eq $enabled "true") (and (eq $enabled "auto") $isInstalled) }}true{{ end -}}
{{- end -}}

{{/* An amount such as 8Gi, in bytes. */}}
{{- define "daybook.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "E" 1e18 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "Ei" 1152921504606846976 "m" 0.001 -}}
{{- mulf (regexFind "^[0-9.]+" .) (get $units (regexFind "[a-zA-Z]*$" .)) | int64 -}}
{{- end -}}

{{/* The port of a URL. */}}
{{- define "daybook.urlPort" -}}
{{- $url := urlParse (trim .) -}}
{{- regexFind ":[0-9]+$" $url.host | trimPrefix ":" | default (eq $url.scheme "http" | ternary "80" "443") -}}
{{- end -}}
