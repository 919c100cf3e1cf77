apiVersion: v1
kind: Service
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- range $key := list "externalTrafficPolicy" "loadBalancerSourceRanges" }}
  {{- with get $.Values.service $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  selector:
    {{- include "hansa.selector" . | nindent 4 }}
  ports:
    - name: registry
      port: {{ .Values.service.port }}
      targetPort: registry
      appProtocol: {{ include "hansa.scheme" . }}
      {{- with .Values.service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
---
# Names each pod for the others and for Prometheus, also while it is not ready.
apiVersion: v1
kind: Service
metadata:
  {{- include "hansa.metadata" (list . "-pods") | nindent 2 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "hansa.selector" . | nindent 4 }}
  ports:
    - {name: registry, port: {{ include "hansa.port" . }}}
    {{- if eq .Values.mode "disk" }}
    - {name: peer, port: 5001, appProtocol: tcp}
    - {name: etcd-client, port: 5379, appProtocol: tcp}
    - {name: etcd-peer, port: 5380, appProtocol: tcp}
    {{- end }}
