{{- /* Each configuration has its own ConfigMap, so that a pod never reads one that it has not been started with. */ -}}
{{- $current := include "hansa.configMap" . -}}
{{- $maps := dict $current (dict "config.json" (include "hansa.config" .)) -}}
{{- /* Helm deletes what the release no longer contains, so it keeps the ConfigMaps of the existing pods. */ -}}
{{- $selector := include "hansa.selector" . | fromYaml -}}
{{- range $pod := (lookup "v1" "Pod" .Release.Namespace "").items -}}
  {{- $labels := pick ($pod.metadata.labels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" -}}
  {{- range ternary $pod.spec.volumes list (deepEqual $labels $selector) -}}
    {{- if and (eq .name "config") (not (hasKey $maps .configMap.name)) -}}
      {{- $data := (lookup "v1" "ConfigMap" $.Release.Namespace .configMap.name).data -}}
      {{- if $data }}{{ $_ := set $maps .configMap.name $data }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- range $name, $data := $maps }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list $ (trimPrefix (include "hansa.name" $) $name)) | nindent 2 }}
    app.kubernetes.io/component: config
  annotations:
    # Tools that render the chart offline cannot tell which pods still need it.
    argocd.argoproj.io/sync-options: Prune=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kustomize.toolkit.fluxcd.io/prune: disabled
data:
  {{- toYaml $data | nindent 2 }}
{{- end }}
---
# Kubernetes refuses a change of the mode here, also if the chart is rendered offline.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list . "-mode") | nindent 2 }}
immutable: true
data:
  {{ .Values.mode }}: {{ .Values.mode }}
