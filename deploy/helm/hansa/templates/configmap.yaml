apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
data:
  config.json: |
    {{- include "hansa.config" . | nindent 4 }}
