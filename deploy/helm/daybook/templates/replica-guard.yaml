{{/* Non-empty if the API server guards the number of bookies. */}}
{{- define "daybook.guardsReplicas" -}}
{{- $isSupported := semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version -}}
{{- $wanted := toString .Values.bookie.guardReplicas -}}
{{- if and (eq $wanted "true") (not $isSupported) }}{{ fail "bookie.guardReplicas needs Kubernetes 1.30" }}{{ end -}}
{{- if and (has $wanted (list "true" "auto")) $isSupported (include "daybook.hasBookies" .) }}true{{ end -}}
{{- end -}}

{{- define "daybook.guardedUpdates" -}}
matchConstraints:
  namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ .Release.Namespace | quote }} } }
  resourceRules:
    - { apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets], resourceNames: [{{ include "daybook.name" . }}-bookie] }
{{- end -}}

{{- define "daybook.guardMessage" -}}
messageExpression: >-
  'this would change the number of bookies from ' + string(oldObject.spec.replicas) + ' to ' + string(object.spec.replicas) +
  '. If you intend that, use kubectl scale first. Otherwise see "Replica counts" in docs/kubernetes.md'
{{- end -}}

{{- /*
A sync or a rollback applies a stored manifest, whose count may be outdated, and no template runs that could correct it. Leaving the count
out is no remedy: the update that drops the field, and each recreation of the StatefulSet, would set it to 1. Autoscalers and
`kubectl scale` use the scale subresource, which this policy does not match.
*/ -}}
{{- if include "daybook.guardsReplicas" . }}
{{- $name := printf "%s-bookie" (include "daybook.name" .) }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-replicas
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  {{- include "daybook.guardedUpdates" . | nindent 2 }}
  variables:
    - name: isNewValue
      expression: "object.metadata.?annotations[?'daybook/replicas-in-values'] != oldObject.metadata.?annotations[?'daybook/replicas-in-values']"
    # Each change of the count raises the generation, so no manifest that was applied is rendered for the present one.
    - name: isFresh
      expression: "object.metadata.?annotations[?'daybook/rendered-for'].orValue('') == oldObject.metadata.uid + '/' + string(oldObject.metadata.generation)"
    # Without cluster access, every manifest has the revision 1.
    - name: isSync
      expression: "object.metadata.?annotations[?'daybook/revision'].orValue('') == '1' && oldObject.metadata.?annotations[?'daybook/revision'].orValue('1') == '1'"
  validations:
    - expression: object.spec.replicas == oldObject.spec.replicas || variables.isNewValue && (variables.isFresh || variables.isSync)
      {{- include "daybook.guardMessage" . | nindent 6 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-replicas
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  policyName: {{ .Release.Namespace }}-{{ $name }}-replicas
  validationActions: [Deny]
---
# The manifest of a failed upgrade can still be fresh. Only Helm's record of the release tells a rollback to it from that upgrade.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-rollbacks
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  # An API server that has not listed the Secrets yet would otherwise refuse every update.
  failurePolicy: Ignore
  paramKind: { apiVersion: v1, kind: Secret }
  {{- include "daybook.guardedUpdates" . | nindent 2 }}
  matchConditions:
    - { name: is-rendered-online, expression: "object.metadata.?annotations[?'daybook/rendered-for'].orValue('') != ''" }
  validations:
    # The record of an interrupted rollback stays pending, and must not stop later upgrades.
    - expression: object.spec.replicas == oldObject.spec.replicas || int(params.metadata.labels.version) < int(object.metadata.annotations['daybook/revision'])
      {{- include "daybook.guardMessage" . | nindent 6 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-rollbacks
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  policyName: {{ .Release.Namespace }}-{{ $name }}-rollbacks
  paramRef:
    namespace: {{ .Release.Namespace | quote }}
    selector: { matchLabels: { owner: helm, name: {{ .Release.Name | quote }}, status: pending-rollback } }
    parameterNotFoundAction: Allow
  validationActions: [Deny]
{{- end }}
