{{- with .Values.httpRoute }}{{ if .enabled -}}
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata:
  {{- include "hansa.metadata" (list $ "") | nindent 2 }}
  {{- with .annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  parentRefs: {{ toJson .parentRefs }}
  hostnames: {{ toJson .hostnames }}
  rules:
    - matches:
        - path: {type: PathPrefix, value: /}
      # The defaults of the API server are written out, because Argo CD would report them as a difference.
      backendRefs:
        - {group: "", kind: Service, name: {{ include "hansa.name" $ }}, port: {{ $.Values.service.port }}, weight: 1}
      {{- with .timeout }}
      timeouts: {request: {{ . }}, backendRequest: {{ . }}}
      {{- end }}
{{- end }}{{ end }}
