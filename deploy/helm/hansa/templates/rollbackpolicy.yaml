{{- /*
The revisions of chart 0.1.0 contain copies of the generated Secrets. A rollback runs nothing of a later chart, so only
the API server can stop it from applying a copy. The policy exists twice, and both outlive rollbacks: a hook covers an
upgrade that fails early, and an ordinary object one with --no-hooks.
*/ -}}
{{- $names := list -}}
{{- $copied := false -}}
{{- range $suffix, $existing := dict "-cluster" .Values.clusterSecret.existingSecret "-logins" .Values.logins.existingSecret -}}
  {{- if not $existing -}}
    {{- $names = append $names (print (include "hansa.name" $) $suffix) -}}
    {{- $live := lookup "v1" "Secret" $.Release.Namespace (last $names) -}}
    {{- $copied = or $copied (and $live (not (dig "metadata" "annotations" "helm.sh/hook" "" $live))) -}}
  {{- end -}}
{{- end -}}
{{- if and $copied (ne (toString .Values.checks.admissionPolicy) "false") -}}
{{- if semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version -}}
  {{- fail (printf "earlier revisions of this release contain a copy of the logins, and Kubernetes before 1.30 cannot keep a rollback from restoring it; upgrade with --set checks.admissionPolicy=false, and then delete those revisions: kubectl -n %s delete secret -l owner=helm,name=%s,status!=deployed" .Release.Namespace .Release.Name) -}}
{{- end -}}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-weight" "-1" -}}
{{- range $suffix, $annotations := dict "rollback" (dict "helm.sh/resource-policy" "keep") "rollback-hook" $hook }}
{{- $name := printf "%s.%s.%s" (include "hansa.name" $) $.Release.Namespace $suffix }}
{{- $metadata := dict "name" $name "labels" (include "hansa.labels" $ | fromYaml) "annotations" $annotations }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{ toJson $metadata }}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: {{ $.Release.Namespace | quote }}}}
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [secrets]
        resourceNames: {{ toJson $names }}
  matchConditions:
    - name: by-helm
      expression: has(request.options.fieldManager) && request.options.fieldManager.contains('helm')
  validations:
    - expression: >-
        oldObject == null ? 'helm.sh/hook' in object.metadata.?annotations.orValue({}) : object.?data == oldObject.?data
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
{{- end }}
