{{- if eq .Values.mode "disk" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
  annotations:
    hansa/scale-down-from: {{ int .Values.disk.scaleDownFrom | quote }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ include "hansa.name" . }}-pods
  # No pod becomes ready without the others. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  # Without the field rollingUpdate, the first pods are recreated from the old revision while an update is stuck.
  updateStrategy: {type: RollingUpdate}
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
