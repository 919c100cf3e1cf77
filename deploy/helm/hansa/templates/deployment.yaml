{{- if and (ne .Values.mode "disk") (not .Values.cache.daemonSet.enabled) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
spec:
  {{- if not (include "hansa.isAutoscaled" .) }}
  replicas: {{ .Values.replicaCount }}
  {{- end }}
  minReadySeconds: 5
  strategy:
    # If the pods must be on different machines, there may be no machine for an additional one.
    rollingUpdate: {maxSurge: 1, maxUnavailable: {{ ternary 1 0 (eq .Values.antiAffinity "required") }}}
  selector:
    matchLabels:
      {{- include "hansa.selector" . | nindent 6 }}
  template:
    {{- include "hansa.pod" . | nindent 4 }}
{{- end }}
