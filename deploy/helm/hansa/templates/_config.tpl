{{/* Hansa's configuration as JSON: the keys that the chart owns, then `config`, then the chart's defaults. */}}
{{- define "hansa.config" -}}
{{- $owned := include "hansa.ownedConfig" . | fromYaml -}}
{{- $defaults := include "hansa.defaultConfig" . | fromYaml -}}
{{- $given := deepCopy (.Values.config | default dict) -}}
{{- if and (eq .Values.mode "cache") $given.extensions -}}
  {{- /* These two are among the chart's default values, but belong to the registry. */ -}}
  {{- $_ := set $given "extensions" (omit $given.extensions "search" "ui") -}}
{{- end -}}
{{- mergeOverwrite $defaults $given $owned | toPrettyJson -}}
{{- end -}}

{{- define "hansa.ownedConfig" -}}
storage:
  # The root of a volume may contain lost+found.
  rootDirectory: /var/lib/hansa/data
http:
  address: 0.0.0.0
  port: {{ include "hansa.port" . }}
  {{- if .Values.tls.existingSecret }}
  tls: {cert: /run/hansa/tls/tls.crt, key: /run/hansa/tls/tls.key}
  {{- end }}
  {{- if include "hansa.hasLogins" . }}
  auth:
    htpasswd: {path: /run/hansa/logins/htpasswd}
  {{- end }}
{{- if eq .Values.mode "cache" }}
role: cache
cache:
  join: ${file:/run/hansa/cache/join-url}
  {{- if .Values.cache.daemonSet.enabled }}
  url: {{ include "hansa.scheme" . }}://${env:HOST_IP}:{{ include "hansa.port" . }}
  {{- end }}
{{- else }}
cluster:
  {{- if eq .Values.mode "disk" }}
  {{- $name := include "hansa.name" . }}
  {{- $domain := include "hansa.podDomain" . }}
  node:
    url: {{ include "hansa.scheme" . }}://${env:POD_NAME}.{{ $domain }}:5000
    peer: ${env:POD_NAME}.{{ $domain }}:5001
    {{- if .Values.disk.zoneLabel }}
    zone: ${env:POD_ZONE}
    {{- end }}
  {{- with .Values.disk.blobReplicas }}
  replicas: {{ toString . | quote }}
  {{- end }}
  discovery:
    secret: ${file:/run/hansa/cluster/secret}
    {{- if .Values.clusterSecret.acceptedKey }}
    acceptedSecret: ${file:/run/hansa/cluster/accepted}
    {{- end }}
    nodes:
      {{- range until (int .Values.replicaCount) }}
      - {{ $name }}-{{ . }}.{{ $domain }}:5001
      {{- end }}
  {{- else }}
  secretFile: /run/hansa/cluster/secret
  {{- if .Values.clusterSecret.acceptedKey }}
  acceptedSecretFile: /run/hansa/cluster/accepted
  {{- end }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "hansa.defaultConfig" -}}
http:
  {{- if and (include "hansa.externalUrls" .) (ne .Values.mode "cache") }}
  externalUrl: {{ include "hansa.externalUrls" . | splitList "\n" | toJson }}
  {{- end }}
  {{- with .Values.bandwidth }}
  limits: {bandwidth: {{ quote . }}}
  {{- end }}
  {{- with .Values.trustedProxies }}
  trustedProxies: {{ toJson . }}
  {{- end }}
  {{- if include "hansa.hasLogins" . }}
  accessControl:
    adminPolicy: {users: [admin], actions: [read, create, update, delete]}
    metrics: {users: [prometheus]}
  {{- end }}
{{- if eq .Values.mode "disk" }}
cluster:
  route: {{ .Values.disk.route }}
{{- end }}
{{- if .Values.cache.daemonSet.enabled }}
cache:
  # By default, the kubelet removes images and evicts pods when less than 15% is free.
  minFreeSpace: 20%
  {{- if .Values.tls.existingSecret }}
  peerName: localhost
  peerCacert: /run/hansa/tls/ca.crt
  {{- end }}
{{- end }}
{{- end -}}

{{/* Running members do not use the list of nodes, and reload the replicas, so neither needs a restart. */}}
{{- define "hansa.configChecksum" -}}
{{- $config := include "hansa.config" . | fromJson -}}
{{- $_ := unset (dig "cluster" "discovery" dict $config) "nodes" -}}
{{- $_ = unset (dig "cluster" dict $config) "replicas" -}}
{{- toJson $config | sha256sum -}}
{{- end -}}
