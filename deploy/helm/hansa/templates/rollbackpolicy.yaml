{{- /*
The revisions of chart 0.1.0 contain copies of the generated Secrets. A rollback runs nothing of a later chart, so only
the API server can stop it from applying a copy. As a hook, the policy outlives rollbacks, like the Secrets.
*/ -}}
{{- $names := list -}}
{{- range $suffix, $existing := dict "-cluster" .Values.clusterSecret.existingSecret "-logins" .Values.logins.existingSecret -}}
  {{- $live := lookup "v1" "Secret" $.Release.Namespace (print (include "hansa.name" $) $suffix) -}}
  {{- if and $live (not $existing) (not (dig "metadata" "annotations" "helm.sh/hook" "" $live)) -}}
    {{- $names = append $names $live.metadata.name -}}
  {{- end -}}
{{- end -}}
{{- $possible := semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version -}}
{{- if and $names $possible (ne (toString .Values.checks.admissionPolicy) "false") -}}
{{- $name := printf "%s.%s.rollback" (include "hansa.name" .) .Release.Namespace -}}
{{- $annotations := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-weight" "-1" -}}
{{- $metadata := dict "name" $name "labels" (include "hansa.labels" . | fromYaml) "annotations" $annotations -}}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{ toJson $metadata }}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ .Release.Namespace | quote }}}}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [secrets]
        resourceNames: {{ toJson $names }}
  matchConditions:
    - name: by-helm
      expression: has(request.options.fieldManager) && request.options.fieldManager.contains('helm')
  validations:
    - expression: object.?data == oldObject.?data
      message: >-
        this revision would bring back old logins or secrets, so the Secret is unchanged; return to it with helm
        upgrade and the chart of that revision
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{ toJson $metadata }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
