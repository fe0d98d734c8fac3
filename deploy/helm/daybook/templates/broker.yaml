{{- define "daybook.brokerEnvironment" -}}
{{ include "daybook.environment" (list . (include "daybook.metadata" .)) }}
{{ include "daybook.credentials" (list . "broker") }}
{{ include "daybook.zoneEnvironment" (list . "broker") }}
- name: DAYBOOK_ADVERTISED_ADDRESS
  value: $(POD_IP):8080
# Until every node has heard that this pod ends, clients still arrive here. Google's load balancers take longer to hear it.
- name: DAYBOOK_END_DELAY_MS
  value: {{ if ((.Values.broker.gateway).http).gke }}"30000"{{ else }}"5000"{{ end }}
{{- if .Values.auth.enabled }}
{{ include "daybook.auth" . }}
{{- end }}
{{- end -}}

{{/* Values may be missing after `helm upgrade --reuse-values`. */}}
{{- define "daybook.offloadSettings" -}}
{{- $names := dict "bucket" "s3ManagedLedgerOffloadBucket" "region" "s3ManagedLedgerOffloadRegion" "endpoint" "s3ManagedLedgerOffloadServiceEndpoint"
  "thresholdBytes" "managedLedgerOffloadAutoTriggerSizeThresholdBytes" "thresholdSeconds" "managedLedgerOffloadThresholdInSeconds"
  "deletionLagMs" "managedLedgerOffloadDeletionLagMs" -}}
{{- $settings := dict "managedLedgerOffloadDriver" "aws-s3" -}}
{{- range $key, $value := . -}}
  {{- if and (hasKey $names $key) (toString $value) }}{{ $_ := set $settings (get $names $key) $value }}{{ end -}}
{{- end -}}
{{- include "daybook.settings" $settings -}}
{{- end -}}

{{- $tier := .Values.tieredStorage | default dict -}}
{{- $name := printf "%s-broker" (include "daybook.name" .) -}}
{{- $scale := include "daybook.scale" (list . "broker") | fromYaml -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "broker") | nindent 4 }}
  annotations:
    daybook/replicas-in-values: {{ $scale.inValues | quote }}
spec:
  {{- if or (hasKey $scale "live") (not .Values.broker.autoscaling.enabled) }}
  replicas: {{ $scale.wanted }}
  {{- end }}
  # A new one first: clients find one that is ready at any time.
  strategy: { type: RollingUpdate, rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } }
  selector:
    matchLabels: {{- include "daybook.selector" (list . "broker") | nindent 6 }}
  template:
    metadata: {{- include "daybook.podMetadata" (list . "broker") | nindent 6 }}
    spec:
      {{- include "daybook.account" (list . "broker") | nindent 6 }}
      enableServiceLinks: false
      # The first process of a namespace does not get a SIGTERM before it listens for it: deleted while it starts, a pod would stay until its time is over.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 90
      securityContext: {{ include "daybook.podSecurity" (list . "broker") }}
      {{- include "daybook.scheduling" (list . "broker") | nindent 6 }}
      containers:
        - name: broker
          image: {{ include "daybook.image" (list . .Values.broker) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - broker
            {{- if or (not .Values.auth.enabled) (eq (include "daybook.clusterAuth" .) "disabled") }}
            - --allow-anonymous
            {{- end }}
            - --set
            - managedLedgerDefaultEnsembleSize={{ .Values.ensembleSize }}
            - --set
            - managedLedgerDefaultWriteQuorum={{ .Values.writeQuorum }}
            - --set
            - managedLedgerDefaultAckQuorum={{ .Values.ackQuorum }}
            {{- with include "daybook.externalUri" . }}
            - --set
            - {{ printf "bookkeeperMetadataServiceUri=%s" . | quote }}
            {{- end }}
            {{- if $tier.bucket }}
            {{- include "daybook.offloadSettings" $tier | nindent 12 }}
            {{- end }}
            {{- if include "daybook.brokerTlsSecret" . }}
            {{- include "daybook.settings" (dict "webServicePortTls" 8443 "brokerServicePortTls" 6651 "tlsCertificateFilePath" "/tls/tls.crt" "tlsKeyFilePath" "/tls/tls.key") | nindent 12 }}
            {{- end }}
            {{- include "daybook.settings" .Values.broker.config | nindent 12 }}
          env: {{- include "daybook.env" (list . "broker") | nindent 12 }}
          {{- with $tier.existingSecret }}
          envFrom: [{ secretRef: { name: {{ . | quote }} } }]
          {{- end }}
          ports:
            - { name: http, containerPort: 8080 }
            - { name: pulsar, containerPort: 6650 }
            {{- range include "daybook.tlsPorts" . | fromYamlArray }}
            - { name: {{ .targetPort }}, containerPort: {{ .containerPort }} }
            {{- end }}
          startupProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 10
            failureThreshold: 6
            timeoutSeconds: 5
          # Without ZooKeeper all brokers become unready together: half a minute lets an election pass.
          readinessProbe:
            # Not /readyz: that says no while disks are full as well, and consumers must get in then, as they make room.
            httpGet: { path: /admin/v2/brokers/ready, port: http }
            periodSeconds: 5
            failureThreshold: 6
            timeoutSeconds: 5
          resources: {{- toYaml .Values.broker.resources | nindent 12 }}
          securityContext: {{ include "daybook.containerSecurity" (list . "broker") }}
          volumeMounts: {{ include "daybook.mounts" (list . "broker") }}
      volumes: {{ include "daybook.volumes" (list . "broker") }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "broker") | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "daybook.selector" (list . "broker") | nindent 6 }}
{{- if .Values.broker.autoscaling.enabled }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "broker") | nindent 4 }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ $name }} }
  minReplicas: {{ .Values.broker.autoscaling.minReplicas }}
  maxReplicas: {{ .Values.broker.autoscaling.maxReplicas }}
  behavior: { scaleDown: { stabilizationWindowSeconds: 600 } }
  metrics:
    - type: Resource
      resource: { name: cpu, target: { type: Utilization, averageUtilization: {{ .Values.broker.autoscaling.targetCpuPercent }} } }
{{- end }}
