{{- /* `kubectl apply` runs neither `lookup` nor hooks, so only the API server can stop it from removing members. */ -}}
{{- $wanted := toString .Values.checks.admissionPolicy -}}
{{- $offline := and (not (include "hansa.seesCluster" .)) (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) -}}
{{- if and (eq .Values.mode "disk") (or (eq $wanted "true") (and (eq $wanted "auto") $offline)) -}}
{{- $name := printf "%s.%s.scale-down" (include "hansa.name" .) .Release.Namespace -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "hansa.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
        resourceNames: [{{ include "hansa.name" . }}]
  validations:
    - expression: >-
        object.spec.replicas >= oldObject.spec.replicas ||
        object.metadata.?annotations[?'hansa/scale-down-from'].orValue('') == string(oldObject.spec.replicas)
      messageExpression: >-
        'removing pods can lose images and the quorum; run hansa cluster drain for each of them first, then set ' +
        'disk.scaleDownFrom=' + string(oldObject.spec.replicas)
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "hansa.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
