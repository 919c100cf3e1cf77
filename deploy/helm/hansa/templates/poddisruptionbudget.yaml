{{- if and .Values.podDisruptionBudget.enabled (not .Values.cache.daemonSet.enabled) -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "hansa.selector" . | nindent 6 }}
{{- end }}
