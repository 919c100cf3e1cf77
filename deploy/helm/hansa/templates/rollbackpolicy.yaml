{{- /*
The revisions of chart 0.1.0 contain copies of the generated Secrets. A rollback runs nothing of a later chart, so only
the API server can stop it from applying a copy. The policy exists twice, and both outlive rollbacks: a hook covers an
upgrade that fails early, and an ordinary object one with --no-hooks.
*/ -}}
{{- $names := list -}}
{{- range $suffix, $existing := dict "-cluster" .Values.clusterSecret.existingSecret "-logins" .Values.logins.existingSecret -}}
  {{- $name := print (include "hansa.name" $) $suffix -}}
  {{- $live := lookup "v1" "Secret" $.Release.Namespace $name -}}
  {{- /* The operator's own Secret may have this name, and Helm may manage it. */ -}}
  {{- if or (ne $existing $name) (eq (dig "metadata" "annotations" "helm.sh/resource-policy" "" $live) "keep") -}}
    {{- $names = append $names $name -}}
  {{- end -}}
{{- end -}}
{{- /* A template cannot read earlier revisions, so a release that began with a later chart carries a mark. */ -}}
{{- $mark := lookup "v1" "ConfigMap" .Release.Namespace (print (include "hansa.name" .) "-revisions") -}}
{{- $hasHistory := and .Release.IsUpgrade (include "hansa.seesCluster" .) -}}
{{- if not .Release.IsUpgrade -}}
  {{- /* `helm install --replace` continues the revisions of an uninstalled release. */ -}}
  {{- range (lookup "v1" "Secret" .Release.Namespace "").items -}}
    {{- $hasHistory = or $hasHistory (hasPrefix (printf "sh.helm.release.v1.%s.v" $.Release.Name) .metadata.name) -}}
  {{- end -}}
{{- end -}}
{{- if or $mark (not $hasHistory) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list . "-revisions") | nindent 2 }}
data:
  generated-secrets: in no revision
{{- else if and $names (ne (toString .Values.checks.admissionPolicy) "false") -}}
{{- if semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version -}}
  {{- fail (printf "earlier revisions of this release may contain a copy of the logins, and Kubernetes before 1.30 cannot keep a rollback from restoring it; upgrade with --set checks.admissionPolicy=false, and then delete those revisions: kubectl -n %s delete secret -l owner=helm,name=%s,status!=deployed" .Release.Namespace .Release.Name) -}}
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
