{{/* The mode of clusterAuth. Values kept by --reuse-values may lack the key. */}}
{{- define "daybook.clusterAuth" -}}
{{- $auth := .Values.clusterAuth | default dict -}}
{{- $mode := $auth.mode | default "auto" -}}
{{- $canGenerate := or .Values.rbac.create (include "daybook.isOnline" .) -}}
{{- if and $auth.existingSecret (eq $mode "auto") -}}
{{- fail "clusterAuth.existingSecret needs clusterAuth.mode: enforced for a new release, or permissive for a running one" -}}
{{- end -}}
{{ and (eq $mode "auto") (not $canGenerate) | ternary "disabled" $mode }}
{{- end -}}

{{- define "daybook.clusterSecretName" -}}
{{ (.Values.clusterAuth).existingSecret | default (printf "%s-cluster" (include "daybook.name" .)) }}
{{- end -}}

{{/* Selects the pods that cannot connect once the credentials are required. */}}
{{- define "daybook.withoutCredentials" -}}
app.kubernetes.io/name=daybook,app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/component in (broker,bookie,autorecovery),!daybook/credentials
{{- end -}}

{{/* The name of one such pod. Empty if there is none, and without cluster access. */}}
{{- define "daybook.podWithoutCredentials" -}}
{{- $name := "" -}}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items -}}
  {{- $labels := .metadata.labels | default dict -}}
  {{- $isOwn := and (eq (get $labels "app.kubernetes.io/name") "daybook") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) -}}
  {{- $isMember := has (get $labels "app.kubernetes.io/component") (list "broker" "bookie" "autorecovery") -}}
  {{- if and $isOwn $isMember (not (hasKey $labels "daybook/credentials")) (not (has .status.phase (list "Failed" "Succeeded"))) -}}
    {{- $name = .metadata.name -}}
  {{- end -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/*
The variables with a role's credentials. Call with (list . "bookie"). A bookie that has the secret requires it, so in mode
auto it reads the key bookie.secret, which exists only once every pod has the credentials.
Apache BookKeeper's processes have neither credential, so storage that is shared with them stays open.
*/}}
{{- define "daybook.credentials" -}}
{{- $root := index . 0 -}}{{- $role := index . 1 -}}
{{- $mode := include "daybook.clusterAuth" $root -}}
{{- $name := include "daybook.clusterSecretName" $root -}}
{{- $ownsStorage := not (include "daybook.externalUri" $root) -}}
{{- if ne $mode "disabled" }}
{{- if or $ownsStorage (eq $role "broker") }}
- name: DAYBOOK_METADATA_CREDENTIALS
  valueFrom: { secretKeyRef: { name: {{ $name }}, key: metadata.credentials } }
{{- end }}
{{- if and $ownsStorage (or (ne $role "bookie") (eq $mode "enforced")) }}
- name: DAYBOOK_CLUSTER_SECRET
  valueFrom: { secretKeyRef: { name: {{ $name }}, key: cluster.secret } }
{{- else if and $ownsStorage (eq $mode "auto") }}
- name: DAYBOOK_CLUSTER_SECRET
  valueFrom: { secretKeyRef: { name: {{ $name }}, key: bookie.secret, optional: true } }
{{- end }}
{{- end }}
{{- end -}}

{{/*
The variables that say who may reach a bookie or autorecovery. Call with (list . "bookie").
*/}}
{{- define "daybook.access" -}}
{{- $root := index . 0 -}}{{- $role := index . 1 -}}
{{- include "daybook.metricsToken" $root }}
{{- $lacksSecret := and (eq $role "bookie") (not (include "daybook.isEnforced" $root)) }}
{{- if or $lacksSecret (include "daybook.externalUri" $root) (eq (include "daybook.clusterAuth" $root) "disabled") }}
- name: DAYBOOK_ALLOW_ANONYMOUS
  value: "true"
{{- end }}
{{- end -}}

{{/* Non-empty if bookies and ZooKeeper require the credentials after this install or upgrade. Needs cluster access in mode auto. */}}
{{- define "daybook.isEnforced" -}}
{{- $mode := include "daybook.clusterAuth" . -}}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "daybook.clusterSecretName" .) -}}
{{- $live := $secret.data | default dict -}}
{{- $isOwn := and $live (ne (dig "metadata" "labels" "app.kubernetes.io/managed-by" "" $secret) "daybook-job") -}}
{{- $isReady := and (or $isOwn (and .Release.IsInstall (not $live))) (not (include "daybook.podWithoutCredentials" .)) -}}
{{- if or (eq $mode "enforced") (and (eq $mode "auto") (or $isReady (hasKey $live "bookie.secret"))) }}true{{ end -}}
{{- end -}}

{{- define "daybook.aclEnvironment" -}}
{{ include "daybook.environment" (list . (include "daybook.metadata" .)) }}
{{ include "daybook.credentials" (list . "broker") }}
{{- end -}}
