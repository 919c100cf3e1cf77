{{- with .Values.monitoring }}
{{- if .serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "hansa.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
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
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "hansa.metadata" (list $ "") | nindent 2 }}
    {{- with .labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- $.Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
{{- if .dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list $ "-dashboard") | nindent 2 }}
    {{- with .dashboard.labels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  hansa.json: {{ $.Files.Get "files/dashboard.json" | toJson }}
{{- end }}
{{- end }}
