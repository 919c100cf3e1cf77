{{- with .Values.monitoring }}
{{- if .serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "hansa.metadata" (list $ "" .labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "hansa.selector" $ | nindent 6 }}
      app.kubernetes.io/component: pods
  endpoints:
    - port: registry
      path: {{ dig "extensions" "metrics" "prometheus" "path" "/metrics" $.Values.config | quote }}
      scheme: {{ include "hansa.scheme" $ }}
      interval: {{ .serviceMonitor.interval }}
      {{- with .serviceMonitor.tlsConfig }}
      tlsConfig: {{ toJson . }}
      {{- end }}
      {{- if include "hansa.hasLogins" $ }}
      basicAuth:
        username: {name: {{ include "hansa.loginsSecret" $ }}, key: metrics-user}
        password: {name: {{ include "hansa.loginsSecret" $ }}, key: metrics-password}
      {{- end }}
      relabelings:
        # The alerts select the jobs whose name contains "hansa".
        - {action: replace, targetLabel: job, replacement: hansa/{{ $.Release.Name }}}
        # A pod keeps its name, but not its address.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .alerts.enabled }}
{{- $alerts := $.Files.Get "files/alerts.yml" | fromYaml }}
{{- $base := include "hansa.runbookBaseUrl" $ }}
{{- $labels := .alerts.labels | default dict }}
{{- range $alerts.groups }}{{ range .rules }}{{ if .alert }}
  {{- $_ := set . "labels" (merge (.labels | default dict) $labels) }}
  {{- if $base }}{{ $_ = set .annotations "runbook_url" (printf "%s/%s" $base .annotations.runbook_url) }}{{ end }}
{{- end }}{{ end }}{{ end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "hansa.metadata" (list $ "" .labels) | nindent 2 }}
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
{{- if .dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list $ "-dashboard" .dashboard.labels) | nindent 2 }}
data:
  hansa.json: {{ $.Files.Get "files/dashboard.json" | toJson }}
{{- end }}
{{- end }}
