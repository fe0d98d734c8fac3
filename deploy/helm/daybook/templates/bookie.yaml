{{- define "daybook.bookieEnvironment" -}}
{{ include "daybook.environment" (list . (include "daybook.storageMetadata" .)) }}
{{ include "daybook.credentials" (list . "bookie") }}
{{ include "daybook.access" (list . "bookie") }}
{{ include "daybook.zoneEnvironment" (list . "bookie") }}
- name: DAYBOOK_BOOKIE_ID
  value: $(POD_NAME)
- name: DAYBOOK_ADVERTISED_ADDRESS
  value: $(POD_NAME).{{ include "daybook.name" . }}-bookie.{{ .Release.Namespace }}.svc:3181
- name: DAYBOOK_DATA_DIRECTORY
  value: /data/bookie
{{- if .Values.bookie.persistence.journal.enabled }}
- name: DAYBOOK_JOURNAL_DIRECTORIES
  value: /journal/bookie
{{- end }}
# The kubelet never starts a pod without its volume: an empty one means that its data is lost, and copied back.
- name: DAYBOOK_DATA_INTEGRITY_CHECKING
  value: "true"
{{- if .Values.tls.existingSecret }}
- name: DAYBOOK_HTTP_SERVER_TLS_ENABLE
  value: "true"
{{- end }}
{{- end -}}

{{- if include "daybook.hasBookies" . -}}
{{- $name := printf "%s-bookie" (include "daybook.name" .) -}}
{{- $scheme := include "daybook.scheme" . -}}
{{- $journal := .Values.bookie.persistence.journal -}}
{{- $scale := include "daybook.scale" (list . "bookie") | fromYaml -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
  annotations:
    daybook/replicas-in-values: {{ $scale.inValues | quote }}
    {{- if include "daybook.guardsReplicas" . }}
    daybook/revision: {{ .Release.Revision | quote }}
    daybook/rendered-for: {{ $scale.generation | default "" | quote }}
    {{- end }}
spec:
  replicas: {{ $scale.wanted }}
  serviceName: {{ $name }}
  # Bookies need no order, and after a power cut one that cannot start must not keep the others from starting.
  podManagementPolicy: Parallel
  # Volumes are deleted by people, once `daybook admin bookies` says `left`.
  persistentVolumeClaimRetentionPolicy: { whenDeleted: Retain, whenScaled: Retain }
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "daybook.selector" (list . "bookie") | nindent 6 }}
  template:
    metadata: {{- include "daybook.podMetadata" (list . "bookie") | nindent 6 }}
    spec:
      {{- include "daybook.account" (list . "bookie") | nindent 6 }}
      enableServiceLinks: false
      # The first process of a namespace does not get a SIGTERM before it listens for it: deleted while it starts, a pod would stay until its time is over.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: {{ .Values.bookie.terminationGracePeriodSeconds }}
      securityContext: {{ include "daybook.podSecurity" (list . "bookie") }}
      {{- include "daybook.scheduling" (list . "bookie") | nindent 6 }}
      containers:
        - name: bookie
          image: {{ include "daybook.image" (list . .Values.bookie) }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - bookie
            {{- include "daybook.settings" .Values.bookie.config | nindent 12 }}
          env: {{- include "daybook.env" (list . "bookie") | nindent 12 }}
          ports:
            - { name: grpc, containerPort: 3181 }
            - { name: {{ $scheme }}, containerPort: 8000 }
          startupProbe:
            httpGet: { path: /healthz, port: {{ $scheme }}, scheme: {{ upper $scheme }} }
            periodSeconds: 5
            failureThreshold: 240
          livenessProbe:
            httpGet: { path: /healthz, port: {{ $scheme }}, scheme: {{ upper $scheme }} }
            periodSeconds: 10
            failureThreshold: 6
            timeoutSeconds: 5
            terminationGracePeriodSeconds: 60
          # Nobody finds a bookie through this: ready means that the next one may be restarted.
          readinessProbe:
            httpGet: { path: "/readyz?for=rollout", port: {{ $scheme }}, scheme: {{ upper $scheme }} }
            periodSeconds: 5
            failureThreshold: 3
            timeoutSeconds: 5
          resources: {{- toYaml .Values.bookie.resources | nindent 12 }}
          securityContext: {{ include "daybook.containerSecurity" (list . "bookie") }}
          volumeMounts: {{ include "daybook.mounts" (concat (list . "bookie" "data") ($journal.enabled | ternary (list "journal") list)) }}
      volumes: {{ include "daybook.volumes" (list . "bookie") }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.bookie.persistence.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ .Values.bookie.persistence.size }} } }
    {{- if $journal.enabled }}
    - metadata: { name: journal }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $journal.storageClass }}
        storageClassName: {{ . }}
        {{- end }}
        resources: { requests: { storage: {{ $journal.size }} } }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  clusterIP: None
  # A bookie is reached while it is not ready, too: when it starts, and when it leaves.
  publishNotReadyAddresses: true
  selector: {{- include "daybook.selector" (list . "bookie") | nindent 4 }}
  ports:
    - { name: grpc, port: 3181, targetPort: grpc }
---
# Binds evictions only: drained nodes go one at a time. A bookie that is not ready may have the last copy, so it is not let go more easily.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "daybook.selector" (list . "bookie") | nindent 6 }}
{{- if .Values.bookie.enforceMinReplicas }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets, statefulsets/scale]
  matchConditions:
    - { name: this-set, expression: {{ printf "object.metadata.name == '%s' && object.metadata.namespace == '%s'" $name .Release.Namespace | quote }} }
  validations:
    - expression: {{ printf "object.spec.replicas == 0 || object.spec.replicas >= %d" (int .Values.bookie.minReplicas) | quote }}
      message: {{ printf "each message has %d copies: fewer bookies than %d cannot hold them" (int .Values.writeQuorum) (int .Values.bookie.minReplicas) | quote }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}
spec:
  policyName: {{ .Release.Namespace }}-{{ $name }}
  validationActions: [Deny]
{{- end }}
{{- end }}
