{{- if .Values.cache.daemonSet.enabled -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
spec:
  minReadySeconds: 5
  updateStrategy:
    # A worker pulls from the registry while its cache node is replaced.
    rollingUpdate: {maxUnavailable: 10%}
  selector:
    matchLabels:
      {{- include "hansa.selector" . | nindent 6 }}
  template:
    {{- include "hansa.pod" . | nindent 4 }}
{{- end }}
