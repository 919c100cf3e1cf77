{{- if eq .Values.mode "disk" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "hansa.name" . }}-pods
  # No pod becomes ready without the others. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Lets a restarted etcd catch up before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "hansa.selector" . | nindent 6 }}
  template:
    {{- include "hansa.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: {{ .Values.disk.size }}}
        {{- with .Values.disk.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
{{- end }}
