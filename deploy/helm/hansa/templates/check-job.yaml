{{- /* Tries a revision before it replaces a pod. The hook precedes the ConfigMap, so it brings its own configuration. */ -}}
{{- define "hansa.checkPod" -}}
{{- $askMembers := and (eq .Values.mode "disk") (not .Values.disk.maintenance) -}}
metadata:
  # These labels do not match the selector of the Services and the disruption budget.
  labels:
    app.kubernetes.io/name: hansa-check
    app.kubernetes.io/instance: {{ .Release.Name | quote }}
    {{- with .Values.podLabels }}{{ toYaml . | nindent 4 }}{{ end }}
  annotations:
    hansa/config: {{ include "hansa.config" . | quote }}
    {{- with .Values.podAnnotations }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  restartPolicy: Never
  {{- with .Values.serviceAccount.existing }}
  serviceAccountName: {{ . }}
  {{- end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{ toJson .Values.podSecurityContext }}
  {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
  {{- with get $.Values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with dig "nodeAffinity" nil (.Values.affinity | default dict) }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  containers:
    - name: check
      {{- include "hansa.image" . | nindent 6 }}
      terminationMessagePolicy: FallbackToLogsOnError
      command: [sh, -ec]
      args:
        - |
          hansa verify /etc/hansa/config.json
          {{- if $askMembers }}
          hansa cluster check-update /etc/hansa/config.json
          {{- end }}
      env:
        - {name: POD_NAME, value: {{ include "hansa.name" . }}-0}
        - {name: POD_ZONE, value: check}
        {{- if .Values.cache.daemonSet.enabled }}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        {{- end }}
        {{- with .Values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      # The Job must fit beside the pods, and a quota may demand limits.
      resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {cpu: 500m, memory: 256Mi}}
      securityContext: {{ toJson .Values.securityContext }}
      volumeMounts:
        {{- include "hansa.mounts" . | nindent 8 }}
  volumes:
    - name: config
      downwardAPI: {items: [{path: config.json, fieldRef: {fieldPath: "metadata.annotations['hansa/config']"}}]}
    {{- range include "hansa.volumes" . | fromYamlArray }}
    {{- /* This upgrade may be the one that generates the logins, and a claim may be in use on another machine. */ -}}
    {{- if and (eq .name "logins") (not $.Values.logins.existingSecret) }}{{ $_ := set .secret "optional" true }}{{ end }}
    - {{ ternary (dict "name" .name "emptyDir" dict) . (hasKey . "persistentVolumeClaim") | toJson }}
    {{- end }}
{{- end -}}

{{- if .Values.checks.job -}}
{{- $pod := include "hansa.checkPod" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  # The template of a Job is immutable, so `kubectl apply` needs a new name for each one.
  name: {{ include "hansa.name" . | trunc 46 | trimSuffix "-" }}-check-{{ sha256sum $pod | trunc 10 }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "hansa.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Ends the wait for an image or a Secret that does not exist, within Helm's default timeout.
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    {{- $pod | nindent 4 }}
{{- end }}
