{{/* The pod template of all modes. */}}
{{- define "hansa.pod" -}}
{{- $maintenance := and (eq .Values.mode "disk") .Values.disk.maintenance -}}
{{- $scheme := include "hansa.scheme" . | upper -}}
{{- $daemon := .Values.cache.daemonSet -}}
{{- $securityContext := .Values.securityContext -}}
{{- if and $daemon.enabled (lt (int $daemon.port) 1024) -}}
  {{- /* Kubernetes gives an added capability only to root. */ -}}
  {{- $binds := dict "capabilities" (dict "add" (list "NET_BIND_SERVICE")) -}}
  {{- $securityContext = mergeOverwrite (include "hansa.rootContext" . | fromJson) $binds -}}
{{- end -}}
metadata:
  labels:
    {{- mergeOverwrite (include "hansa.labels" . | fromYaml) (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  {{- with .Values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  serviceAccountName: {{ include "hansa.serviceAccount" . }}
  automountServiceAccountToken: false
  # The variables of a Service named hansa would begin with HANSA_.
  enableServiceLinks: false
  {{- if $daemon.enabled }}
  # containerd reaches the node at the loopback address, and the other nodes reach it at the worker's address.
  hostNetwork: true
  dnsPolicy: ClusterFirstWithHostNet
  {{- end }}
  terminationGracePeriodSeconds: {{ ternary 1 .Values.terminationGracePeriodSeconds $maintenance }}
  securityContext: {{ toJson .Values.podSecurityContext }}
  {{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "topologySpreadConstraints" "priorityClassName" "initContainers" }}
  {{- with get $.Values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- if and .Values.disk.zoneLabel (not .Values.topologySpreadConstraints) }}
  topologySpreadConstraints:
    - maxSkew: 1
      topologyKey: {{ .Values.disk.zoneLabel }}
      whenUnsatisfiable: DoNotSchedule
      labelSelector: {matchLabels: {{ include "hansa.selector" . | fromYaml | toJson }}}
  {{- end }}
  {{- with .Values.affinity | default (include "hansa.antiAffinity" . | fromYaml) }}
  affinity:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: hansa
      {{- include "hansa.image" . | nindent 6 }}
      terminationMessagePolicy: FallbackToLogsOnError
      {{- if $maintenance }}
      command: [sleep, 365d]
      {{- else }}
      args: [serve, /etc/hansa/config.json]
      # /livez succeeds while a pod waits for the others, so that it is not killed for their absence.
      startupProbe:
        httpGet: {path: /livez, port: registry, scheme: {{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 60
      livenessProbe:
        httpGet: {path: /livez, port: registry, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: registry, scheme: {{ $scheme }}}
        periodSeconds: 2
        timeoutSeconds: 2
        failureThreshold: 2
      {{- end }}
      ports:
        - {name: registry, containerPort: {{ include "hansa.port" . }}}
        {{- if eq .Values.mode "disk" }}
        - {name: peer, containerPort: 5001}
        - {name: etcd-client, containerPort: 5379}
        - {name: etcd-peer, containerPort: 5380}
        {{- end }}
      env:
        - {name: HANSA_CONTAINER, value: "1"}
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        # A pod of another mode lacks its key, and does not start.
        - {name: CHART_MODE, valueFrom: {configMapKeyRef: {name: {{ include "hansa.name" . }}-mode, key: {{ .Values.mode }}}}}
        {{- with .Values.disk.zoneLabel }}
        - {name: POD_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ . }}']"}}}
        {{- end }}
        {{- if $daemon.enabled }}
        - {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
        {{- end }}
        {{- with .Values.env }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.envFrom }}
      envFrom: {{ toJson . }}
      {{- end }}
      resources: {{ toJson .Values.resources }}
      securityContext: {{ toJson $securityContext }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/hansa}
        {{- include "hansa.mounts" . | nindent 8 }}
    {{- if $daemon.containerd.registries }}
    {{- include "hansa.containerdContainer" . | nindent 4 }}
    {{- end }}
    {{- with .Values.extraContainers }}{{ toYaml . | nindent 4 }}{{ end }}
  volumes:
    {{- if $daemon.containerd.registries }}
    - {name: containerd, hostPath: {path: {{ $daemon.containerd.configPath }}, type: DirectoryOrCreate}}
    {{- end }}
    {{- if ne .Values.mode "disk" }}
    {{- $volume := ternary .Values.bucket.cache .Values.cache.volume (eq .Values.mode "bucket") }}
    - {name: data, emptyDir: {{ toJson ($volume | default dict) }}}
    {{- end }}
    - {name: config, configMap: {name: {{ include "hansa.configMap" . }}}}
    {{- include "hansa.volumes" . | nindent 4 }}
{{- end -}}

{{/* securityContext with the user root, as JSON. */}}
{{- define "hansa.rootContext" -}}
{{- $context := deepCopy (.Values.securityContext | default dict) -}}
{{- $_ := set $context "runAsUser" 0 -}}
{{- set $context "runAsNonRoot" false | toJson -}}
{{- end -}}

{{- define "hansa.image" -}}
{{- with .Values.image -}}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end -}}
{{- end -}}

{{- define "hansa.accountPath" -}}/var/run/secrets/kubernetes.io/serviceaccount{{- end -}}

{{/* The mounts of the configuration and of the files that it names. */}}
{{- define "hansa.mounts" -}}
- {name: config, mountPath: /etc/hansa, readOnly: true}
{{- if eq .Values.mode "cache" }}
- {name: join, mountPath: /run/hansa/cache, readOnly: true}
{{- else }}
- {name: cluster-secret, mountPath: /run/hansa/cluster, readOnly: true}
{{- end }}
{{- if include "hansa.hasLogins" . }}
- {name: logins, mountPath: /run/hansa/logins, readOnly: true}
{{- end }}
{{- if .Values.tls.existingSecret }}
- {name: tls, mountPath: /run/hansa/tls, readOnly: true}
{{- end }}
{{- if not (contains (include "hansa.accountPath" .) (toJson .Values.extraVolumeMounts)) }}
- {name: service-account, mountPath: {{ include "hansa.accountPath" . }}, readOnly: true}
{{- end }}
{{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{/* The volumes of hansa.mounts, apart from that of the configuration. */}}
{{- define "hansa.volumes" -}}
{{- if eq .Values.mode "cache" -}}
- name: join
  secret: {secretName: {{ .Values.cache.existingSecret }}, items: [{key: join-url, path: join-url}]}
{{- else -}}
- name: cluster-secret
  secret:
    secretName: {{ include "hansa.clusterSecret" . }}
    items:
      - {key: {{ quote .Values.clusterSecret.key }}, path: secret}
      {{- with .Values.clusterSecret.acceptedKey }}
      - {key: {{ quote . }}, path: accepted}
      {{- end }}
{{- end }}
{{- if include "hansa.hasLogins" . }}
- name: logins
  secret: {secretName: {{ include "hansa.loginsSecret" . }}, items: [{key: htpasswd, path: htpasswd}]}
{{- end }}
{{- with .Values.tls.existingSecret }}
- {name: tls, secret: {secretName: {{ . }}}}
{{- end }}
- name: service-account
  projected:
    sources:
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
      {{- $named := contains (printf "%s/token" (include "hansa.accountPath" .)) (toJson .Values.config) }}
      {{- if or .Values.serviceAccount.mountToken $named }}
      - serviceAccountToken: {path: token, expirationSeconds: 3600}
      {{- end }}
{{- with .Values.extraVolumes }}{{ toYaml . | nindent 0 }}{{ end }}
{{- end -}}

{{- define "hansa.antiAffinity" -}}
{{- if and (ne .Values.antiAffinity "none") (not .Values.cache.daemonSet.enabled) -}}
{{- $pods := dict "matchLabels" (include "hansa.selector" . | fromYaml) | toJson -}}
podAntiAffinity:
  preferredDuringSchedulingIgnoredDuringExecution:
    - {weight: 50, podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, labelSelector: {{ $pods }}}}
  {{- if eq .Values.antiAffinity "preferred" }}
    - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {{ $pods }}}}
  {{- else }}
  requiredDuringSchedulingIgnoredDuringExecution:
    - {topologyKey: kubernetes.io/hostname, labelSelector: {{ $pods }}}
  {{- end }}
{{- end -}}
{{- end -}}
