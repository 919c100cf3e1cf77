{{/* The container that keeps the files for containerd on its worker for as long as its pod runs. */}}
{{- define "hansa.containerdContainer" -}}
{{- $tls := .Values.tls.existingSecret -}}
{{- $containerd := .Values.cache.daemonSet.containerd -}}
- name: containerd-hosts
  {{- include "hansa.image" . | nindent 2 }}
  terminationMessagePolicy: FallbackToLogsOnError
  command:
    - sh
    - -ec
    - |
      {{- .Files.Get "files/containerd-hosts.sh" | trim | nindent 6 }}
    - containerd-hosts
  args: {{ toJson $containerd.registries }}
  workingDir: {{ $containerd.configPath }}
  env:
    - {name: RELEASE, value: {{ printf "%s/%s" .Release.Namespace .Release.Name | quote }}}
    - {name: CACHE_NODE, value: "{{ ternary "http://127.0.0.1" "https://localhost" (empty $tls) }}:{{ include "hansa.port" . }}"}
    {{- if $tls }}
    - {name: CACHE_NODE_CA, value: /run/hansa/tls/ca.crt}
    {{- end }}
  resources: {requests: {cpu: 1m, memory: 8Mi}, limits: {cpu: 100m, memory: 32Mi}}
  # The directory belongs to root.
  securityContext: {{ include "hansa.rootContext" . }}
  volumeMounts:
    - {name: containerd, mountPath: {{ $containerd.configPath }}}
    {{- if $tls }}
    - {name: tls, mountPath: /run/hansa/tls, readOnly: true}
    {{- end }}
{{- end -}}
