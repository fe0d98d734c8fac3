{{/* The Secret with the certificate that brokers show to clients; empty without one. */}}
{{- define "daybook.brokerTlsSecret" -}}
{{- $tls := .Values.broker.tls | default dict -}}
{{- if and $tls.existingSecret ($tls.certManager).issuerName -}}
{{- fail "set either broker.tls.existingSecret or broker.tls.certManager.issuerName" -}}
{{- else if ($tls.certManager).issuerName -}}
{{ include "daybook.name" . }}-broker-tls
{{- else -}}
{{ $tls.existingSecret | default "" }}
{{- end -}}
{{- end -}}

{{/* The brokers' TLS ports, whether broker.tls or broker.config opens them. PodMonitors scrape container ports that are named https. */}}
{{- define "daybook.tlsPorts" -}}
{{- $hasSecret := include "daybook.brokerTlsSecret" . | empty | not -}}
{{- $config := .Values.broker.config | default dict -}}
{{- with $config.webServicePortTls | default ($hasSecret | ternary 8443 0) | int }}
- { name: https, targetPort: web-tls, containerPort: {{ . }}, port: {{ $.Values.broker.service.httpsPort | default . }} }
{{- end }}
{{- with $config.brokerServicePortTls | default ($hasSecret | ternary 6651 0) | int }}
- { name: pulsar-tls, targetPort: pulsar-tls, containerPort: {{ . }}, port: {{ $.Values.broker.service.pulsarTlsPort | default . }} }
{{- end }}
{{- end -}}

{{/* Kubernetes keeps sending new connections to the pods of a lost node for about a minute. */}}
{{- define "daybook.trafficDistribution" -}}
{{- $isSupported := semverCompare ">=1.31.0-0" .Capabilities.KubeVersion.Version -}}
{{- $wanted := toString .Values.broker.service.preferSameZone -}}
{{- if and (eq $wanted "true") (not $isSupported) }}{{ fail "broker.service.preferSameZone needs Kubernetes 1.31" }}{{ end -}}
{{- if and (has $wanted (list "true" "auto")) $isSupported }}trafficDistribution: PreferClose{{ end -}}
{{- end -}}

{{- $name := printf "%s-broker" (include "daybook.name" .) -}}
{{- $tls := .Values.broker.tls | default dict -}}
{{- $tlsPorts := include "daybook.tlsPorts" . | fromYamlArray -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "broker") | nindent 4 }}
  {{- with .Values.broker.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.broker.service.type }}
  {{- include "daybook.trafficDistribution" . | nindent 2 }}
  selector: {{- include "daybook.selector" (list . "broker") | nindent 4 }}
  ports:
    - { name: http, port: {{ .Values.broker.service.port }}, targetPort: http }
    - { name: pulsar, port: {{ .Values.broker.service.pulsarPort | default 6650 }}, targetPort: pulsar }
    {{- range $tlsPorts }}
    - {{ omit . "containerPort" | toJson }}
    {{- end }}
{{- with ($tls.service).type }}
{{- if not $tlsPorts }}{{ fail "broker.tls.service.type needs broker.tls.existingSecret or broker.tls.certManager.issuerName" }}{{ end }}
---
# For clients outside the cluster: it has no plaintext port.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-tls
  labels: {{- include "daybook.labels" (list $ "broker") | nindent 4 }}
  {{- with $tls.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ . }}
  {{- include "daybook.trafficDistribution" $ | nindent 2 }}
  selector: {{- include "daybook.selector" (list $ "broker") | nindent 4 }}
  ports:
    {{- range $tlsPorts }}
    - {{ omit . "containerPort" | toJson }}
    {{- end }}
{{- end }}
{{- with ($tls.certManager).issuerName }}
{{- $inside := list $name (printf "%s.%s" $name $.Release.Namespace) (printf "%s.%s.svc" $name $.Release.Namespace) (printf "%s.%s.svc.cluster.local" $name $.Release.Namespace) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ "broker") | nindent 4 }}
spec:
  secretName: {{ include "daybook.brokerTlsSecret" $ }}
  # Java refuses a self-signed certificate without a subject.
  subject: { organizations: [Daybook] }
  issuerRef: { name: {{ . | quote }}, kind: {{ $tls.certManager.issuerKind | default "Issuer" | quote }}, group: {{ $tls.certManager.issuerGroup | default "cert-manager.io" | quote }} }
  dnsNames: {{ $tls.certManager.dnsNames | default $inside | toJson }}
{{- end }}
{{- with (.Values.broker.gateway).http }}
{{- if .parentRefs }}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ "broker") | nindent 4 }}
spec:
  parentRefs: {{ toJson .parentRefs }}
  {{- with .hostnames }}
  hostnames: {{ toJson . }}
  {{- end }}
  rules:
    - backendRefs: [{ name: {{ $name }}, port: {{ $.Values.broker.service.port }} }]
{{- if not .gke }}
      # WebSockets stay open.
      timeouts: { request: 0s }
{{- else }}
---
# GKE rejects a route with timeouts, and ends responses after 30 s by default.
apiVersion: networking.gke.io/v1
kind: GCPBackendPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ "broker") | nindent 4 }}
spec:
  targetRef: { group: "", kind: Service, name: {{ $name }} }
  default: { timeoutSec: 86400 }
---
# GKE ignores the readiness probe, and expects 200 from / by default.
apiVersion: networking.gke.io/v1
kind: HealthCheckPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ "broker") | nindent 4 }}
spec:
  targetRef: { group: "", kind: Service, name: {{ $name }} }
  default:
    # All brokers fail this path while ZooKeeper is disconnected, so it waits 30 s, as the readiness probe does.
    checkIntervalSec: 5
    unhealthyThreshold: 6
    config: { type: HTTP, httpHealthCheck: { requestPath: /admin/v2/brokers/ready } }
{{- end }}
{{- else if .hostnames }}{{ fail "broker.gateway.http.hostnames needs parentRefs" }}
{{- end }}
{{- end }}
{{- with (.Values.broker.gateway).pulsar }}
{{- if .parentRefs }}
{{- $port := 0 }}
{{- range $tlsPorts }}{{ if eq .name "pulsar-tls" }}{{ $port = .port }}{{ end }}{{ end }}
{{- if not $port }}{{ fail "broker.gateway.pulsar passes TLS through to the brokers, so it needs broker.tls" }}{{ end }}
{{- if not .hostnames }}{{ fail "broker.gateway.pulsar needs hostnames" }}{{ end }}
{{- $version := "v1" }}
{{- range list "v1alpha2" "v1alpha3" "v1" }}
  {{- if $.Capabilities.APIVersions.Has (printf "gateway.networking.k8s.io/%s/TLSRoute" .) }}{{ $version = . }}{{ end }}
{{- end }}
---
apiVersion: gateway.networking.k8s.io/{{ $version }}
kind: TLSRoute
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list $ "broker") | nindent 4 }}
spec:
  parentRefs: {{ toJson .parentRefs }}
  hostnames: {{ toJson .hostnames }}
  rules:
    - backendRefs: [{ name: {{ $name }}, port: {{ $port }} }]
{{- else if .hostnames }}{{ fail "broker.gateway.pulsar.hostnames needs parentRefs" }}
{{- end }}
{{- end }}
{{- if .Values.broker.ingress.enabled }}
---
# WebSockets are quiet for long: give your controller's time-outs an hour by annotations.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "daybook.labels" (list . "broker") | nindent 4 }}
  {{- with .Values.broker.ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.broker.ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  rules:
    - {{- with .Values.broker.ingress.host }}
      host: {{ . }}
      {{- end }}
      http:
        paths:
          - { path: /, pathType: Prefix, backend: { service: { name: {{ $name }}, port: { name: http } } } }
  {{- with .Values.broker.ingress.tlsSecret }}
  tls:
    - secretName: {{ . }}
      hosts: [{{ $.Values.broker.ingress.host }}]
  {{- end }}
{{- end }}
