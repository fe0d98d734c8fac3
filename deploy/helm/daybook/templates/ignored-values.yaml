{{/*
Refuses the values that would have no effect. values.schema.json refuses those that do not exist.
Templates cannot read values.yaml, so defaults.yaml is a link to it. `npm run docs` writes settings.json.
*/}}

{{/* Puts each leaf of a map into a dict, as JSON under its path. Call with (list DICT PREFIX MAP). */}}
{{- define "daybook.flatten" -}}
{{- range $key, $value := index . 2 -}}
  {{- $path := printf "%s%s" (index $ 1) $key -}}
  {{- if kindIs "map" $value }}{{ include "daybook.flatten" (list (index $ 0) (printf "%s." $path) $value) }}
  {{- else if not (kindIs "invalid" $value) }}{{ $_ := set (index $ 0) $path (toJson $value) }}{{ end -}}
{{- end -}}
{{- end -}}

{{- /* What the user has given: neither a default, nor from one of the chart's own files, which prepare features that may stay off. */ -}}
{{- $all := dict }}{{ include "daybook.flatten" (list $all "" .Values) -}}
{{- $given := deepCopy $all -}}
{{- range $name, $_ := .Files.Glob "{defaults,values-*}.yaml" -}}
  {{- $file := dict }}{{ include "daybook.flatten" (list $file "" ($.Files.Get $name | fromYaml)) -}}
  {{- $same := list -}}
  {{- range $path, $value := $file }}{{ if eq (get $all $path) $value }}{{ $same = append $same $path }}{{ end }}{{ end -}}
  {{- $isUsed := or (eq $name "defaults.yaml") (ge (mul 3 (len $same)) (len $file)) -}}
  {{- range $isUsed | ternary $same list }}{{ $_ := unset $given . }}{{ end -}}
{{- end -}}

{{- $v := .Values -}}
{{- $config := $v.broker.config | default dict -}}
{{- $backup := $v.backup | default dict -}}
{{- $tlsPorts := include "daybook.tlsPorts" . -}}
{{- $hasStore := or ($v.tieredStorage).bucket $config.s3ManagedLedgerOffloadBucket $backup.location -}}
{{- /* Each rule has a pattern of paths, the condition under which they have an effect, and the words for its absence. */ -}}
{{- $rules := list
  (list "zookeeper" $v.zookeeper.enabled "without zookeeper.enabled")
  (list "metadata.url|networkPolicy.zookeeper" (not $v.zookeeper.enabled) "with zookeeper.enabled")
  (list "zookeeper.persistence.journal" false "because only bookies have a journal")
  (list "bookie|autorecovery|serviceAccount.annotations" (include "daybook.hasBookies" .) "without bookie.enabled")
  (list "externalBookKeeper.bookiePorts|networkPolicy.bookKeeper" (include "daybook.externalUri" .) "without externalBookKeeper.metadataServiceUri")
  (list "networkPolicy|externalBookKeeper.bookiePorts" $v.networkPolicy.enabled "without networkPolicy.enabled")
  (list "networkPolicy.objectStore" $hasStore "without tieredStorage.bucket or backup.location")
  (list "networkPolicy.identityProviders" $config.openIDAllowedTokenIssuers "without broker.config.openIDAllowedTokenIssuers")
  (list "networkPolicy.remoteClusters" $v.networkPolicy.remoteClusterPorts "without networkPolicy.remoteClusterPorts")
  (list "auth" $v.auth.enabled "without auth.enabled")
  (list "clusterAuth.existingSecret" (ne (include "daybook.clusterAuth" .) "disabled") "with clusterAuth.mode disabled")
  (list "((bookie|broker|autorecovery).)?image.tag" (not $v.image.digest) "with image.digest")
  (list "bookie.minReplicas" $v.bookie.enforceMinReplicas "without bookie.enforceMinReplicas")
  (list "bookie.autoscaling" ($v.bookie.autoscaling).enabled "without bookie.autoscaling.enabled")
  (list "bookie.persistence.journal" $v.bookie.persistence.journal.enabled "without bookie.persistence.journal.enabled")
  (list "broker.autoscaling" $v.broker.autoscaling.enabled "without broker.autoscaling.enabled")
  (list "broker.replicas" (not $v.broker.autoscaling.enabled) "with broker.autoscaling.enabled")
  (list "broker.ingress" $v.broker.ingress.enabled "without broker.ingress.enabled")
  (list "broker.service.httpsPort" (contains "web-tls" $tlsPorts) "without broker.tls")
  (list "broker.service.pulsarTlsPort" (contains "pulsar-tls" $tlsPorts) "without broker.tls")
  (list "broker.tls.certManager" (($v.broker.tls).certManager).issuerName "without broker.tls.certManager.issuerName")
  (list "broker.tls.service" (($v.broker.tls).service).type "without broker.tls.service.type")
  (list "ensembleSize" (not (hasKey $config "managedLedgerDefaultEnsembleSize")) "with broker.config.managedLedgerDefaultEnsembleSize")
  (list "writeQuorum" (not (hasKey $config "managedLedgerDefaultWriteQuorum")) "with broker.config.managedLedgerDefaultWriteQuorum")
  (list "ackQuorum" (not (hasKey $config "managedLedgerDefaultAckQuorum")) "with broker.config.managedLedgerDefaultAckQuorum")
  (list "autorecovery.lostBookieRecoveryDelay" (not (hasKey $all "autorecovery.config.lostBookieRecoveryDelay")) "with autorecovery.config.lostBookieRecoveryDelay")
  (list "tieredStorage.(region|endpoint|thresholdBytes|thresholdSeconds|deletionLagMs)" ($v.tieredStorage).bucket "without tieredStorage.bucket")
  (list "backup.alertAfterHours" (ne (toString $v.alerts.enabled) "false") "without alerts.enabled")
  (list "backup" $backup.schedule "without backup.schedule")
  (list "backup.existingSecret" (not $backup.existingClaim) "with backup.existingClaim")
  (list "serviceAccount.name" (not $v.serviceAccount.create) "with serviceAccount.create")
  (list "serviceAccount.annotations" $v.serviceAccount.create "without serviceAccount.create")
  (list "podMonitor" (ne (toString $v.podMonitor.enabled) "false") "without podMonitor.enabled")
  (list "alerts" (ne (toString $v.alerts.enabled) "false") "without alerts.enabled")
  (list "dashboards" $v.dashboards.enabled "without dashboards.enabled")
-}}

{{- $problems := list -}}
{{- range $rules -}}
  {{- $pattern := printf "^(%s)([.]|$)" (index . 0) }}{{ $paths := list -}}
  {{- range index . 1 | empty | ternary (keys $given | sortAlpha) list -}}
    {{- /* A switch has its effect when it is off. The alert also covers backups that run elsewhere. */ -}}
    {{- $isSwitchedOff := and (hasSuffix ".enabled" .) (eq (get $given .) "false") -}}
    {{- $isAlert := and (eq . "backup.alertAfterHours") (eq $pattern "^(backup)([.]|$)") -}}
    {{- if and (regexMatch $pattern .) (not $isSwitchedOff) (not $isAlert) }}{{ $paths = append $paths . }}{{ $_ := unset $given . }}{{ end -}}
  {{- end -}}
  {{- if $paths }}{{ $problems = append $problems (printf "%s would have no effect %s" (join ", " $paths) (index . 2)) }}{{ end -}}
{{- end -}}
{{- range $role, $known := .Files.Get "settings.json" | fromJson -}}
  {{- range $name, $_ := (get $v $role).config -}}
    {{- if not (has $name $known) }}{{ $problems = append $problems (printf "%s.config.%s is no %s setting in docs/configuration.md" $role $name $role) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- with $problems }}{{ fail (printf "%s. Correct these values, remove them, or set them back to their defaults." (join "; " .)) }}{{ end -}}
