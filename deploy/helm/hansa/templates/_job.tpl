{{/* The part of a pod template that all Jobs share. Takes (list ROOT NAME ANNOTATIONS); fields of `spec` follow. */}}
{{- define "hansa.jobHead" -}}
{{- $root := index . 0 -}}
{{- $values := $root.Values -}}
{{- /* These labels do not match the selector of the Services and the disruption budget. */ -}}
{{- $own := dict "app.kubernetes.io/name" (printf "hansa-%s" (index . 1)) "app.kubernetes.io/instance" $root.Release.Name -}}
metadata:
  labels: {{ merge $own ($values.podLabels | default dict) ($values.commonLabels | default dict) | toJson }}
  {{- with merge (index . 2) ($values.podAnnotations | default dict) }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{ toJson $values.podSecurityContext }}
  {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
  {{- with get $values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
{{- end -}}

{{/* The template of a Job is immutable, so `kubectl apply` needs a new name for each one. Takes (list ROOT NAME POD). */}}
{{- define "hansa.jobMetadata" -}}
{{- $suffix := printf "-%s-%s" (index . 1) (index . 2 | sha256sum | trunc 10) -}}
{{- include "hansa.shortMetadata" (list (index . 0) $suffix 63) }}
  app.kubernetes.io/component: {{ index . 1 }}
{{- end -}}

{{/*
The pod template of a Job that runs a command of Hansa on the registry (ADR 56). It takes a dict:
  root, name  The chart, and the name of the Job's kind.
  settings    The Job's section of the values.
  command     The command of the container, as a list.
  writes      On disks, whether the command takes the place of the stopped member. Otherwise it uses the member's admin
              socket, and gets neither the configuration nor the Secrets.
  volumes     Further volumes, each with a mountPath.
*/}}
{{- define "hansa.commandPod" -}}
{{- $root := .root -}}
{{- $values := $root.Values -}}
{{- $disk := eq $values.mode "disk" -}}
{{- $configured := or (not $disk) (.writes | default false) -}}
{{- $member := printf "%s-%d" (include "hansa.name" $root) (int $values.disk.jobPod) -}}
{{- include "hansa.jobHead" (list $root .name dict) }}
  serviceAccountName: {{ .settings.serviceAccount | default (include "hansa.serviceAccount" $root) }}
  {{- if $disk }}
  # A ReadWriteOnce volume can be shared only by the pods of one machine.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector: {matchLabels: {statefulset.kubernetes.io/pod-name: {{ $member }}}}
  {{- else }}
  {{- with dig "nodeAffinity" nil ($values.affinity | default dict) }}
  affinity: {nodeAffinity: {{ toJson . }}}
  {{- end }}
  {{- end }}
  {{- if and $disk .writes }}
  # The command starts the member's etcd, and reaches it under the member's name.
  hostAliases:
    - {ip: 127.0.0.1, hostnames: [{{ $member }}.{{ include "hansa.podDomain" $root }}]}
  {{- end }}
  {{- if and $configured $values.initContainers }}
  initContainers: {{ toJson $values.initContainers }}
  {{- end }}
  containers:
    - name: {{ .name }}
      {{- include "hansa.image" $root | nindent 6 }}
      terminationMessagePolicy: FallbackToLogsOnError
      command: {{ toJson .command }}
      {{- $env := .settings.env | default list }}
      {{- $envFrom := .settings.envFrom | default list }}
      {{- if $configured }}
        {{- $own := list (dict "name" "POD_NAME" "valueFrom" (dict "fieldRef" (dict "fieldPath" "metadata.name"))) }}
        {{- if $disk }}
          {{- /* The member records its real zone at each start. */ -}}
          {{- $own = list (dict "name" "POD_NAME" "value" $member) (dict "name" "POD_ZONE" "value" .name) }}
        {{- end }}
        {{- $env = concat $own ($values.env | default list) $env }}
        {{- $envFrom = concat ($values.envFrom | default list) $envFrom }}
      {{- end }}
      {{- with $env }}
      env: {{ toJson . }}
      {{- end }}
      {{- with $envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      {{- /* With the configuration, the command loads the metadata as a server does. */ -}}
      {{- $small := dict "requests" (dict "cpu" "10m" "memory" "64Mi") }}
      resources: {{ .settings.resources | default (ternary $values.resources $small $configured) | toJson }}
      securityContext: {{ toJson $values.securityContext }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/hansa, readOnly: {{ not $configured }}}
        {{- if $configured }}
        {{- include "hansa.mounts" $root | nindent 8 }}
        {{- end }}
        {{- range .volumes }}
        - {{ pick . "name" "mountPath" "readOnly" | toJson }}
        {{- end }}
        {{- with .settings.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- if $disk }}
    - {name: data, persistentVolumeClaim: {claimName: data-{{ $member }}}}
    {{- else }}
    - {name: data, emptyDir: {{ toJson ($values.bucket.cache | default dict) }}}
    {{- end }}
    {{- if $configured }}
    - {name: config, configMap: {name: {{ include "hansa.configMap" $root }}}}
    {{- include "hansa.volumes" $root | nindent 4 }}
    {{- end }}
    {{- range .volumes }}
    - {{ omit . "mountPath" "readOnly" | toJson }}
    {{- end }}
    {{- with .settings.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end -}}
