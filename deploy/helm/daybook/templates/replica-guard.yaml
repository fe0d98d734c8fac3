{{/* Non-empty if the API server guards the number of bookies. */}}
{{- define "daybook.guardsReplicas" -}}
{{- $isSupported := semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version -}}
{{- $wanted := toString .Values.bookie.guardReplicas -}}
{{- if and (eq $wanted "true") (not $isSupported) }}{{ fail "bookie.guardReplicas needs Kubernetes 1.30" }}{{ end -}}
{{- if and (has $wanted (list "true" "auto")) $isSupported (include "daybook.hasBookies" .) }}true{{ end -}}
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
  matchConstraints:
    namespaceSelector: { matchLabels: { kubernetes.io/metadata.name: {{ .Release.Namespace | quote }} } }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets], resourceNames: [{{ $name }}] }
  variables:
    - name: isNewValue
      expression: "object.metadata.?annotations[?'daybook/replicas-in-values'] != oldObject.metadata.?annotations[?'daybook/replicas-in-values']"
    # Each change of the count raises the generation, so no stored manifest was rendered for the present one.
    - name: isFresh
      expression: "object.metadata.?annotations[?'daybook/rendered-for'].orValue('') == oldObject.metadata.uid + '/' + string(oldObject.metadata.generation)"
    # Without cluster access, every manifest has the revision 1.
    - name: isSync
      expression: "object.metadata.?annotations[?'daybook/revision'].orValue('') == '1' && oldObject.metadata.?annotations[?'daybook/revision'].orValue('1') == '1'"
  validations:
    - expression: object.spec.replicas == oldObject.spec.replicas || variables.isNewValue && (variables.isFresh || variables.isSync)
      messageExpression: >-
        'this would change the number of bookies from ' + string(oldObject.spec.replicas) + ' to ' + string(object.spec.replicas) +
        '. If you intend that, use kubectl scale first. Otherwise see "Replica counts" in docs/kubernetes.md'
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ .Release.Namespace }}-{{ $name }}-replicas
  labels: {{- include "daybook.labels" (list . "bookie") | nindent 4 }}
spec:
  policyName: {{ .Release.Namespace }}-{{ $name }}-replicas
  validationActions: [Deny]
{{- end }}
