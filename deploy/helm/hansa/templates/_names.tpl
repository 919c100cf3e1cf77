{{/* A StatefulSet's name may have 52 characters, because its revision label appends a hash. */}}
{{- define "hansa.name" -}}
{{- $name := ternary .Release.Name (printf "%s-hansa" .Release.Name) (contains "hansa" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{- define "hansa.selector" -}}
app.kubernetes.io/name: hansa
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "hansa.labels" -}}
{{ include "hansa.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{/* The metadata of an object whose name ends with SUFFIX. Takes (list ROOT SUFFIX), or (list ROOT SUFFIX LABELS). */}}
{{- define "hansa.metadata" -}}
{{- $root := index . 0 -}}
{{- $labels := append . dict | rest | rest | first | default dict -}}
name: {{ include "hansa.name" $root }}{{ index . 1 }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- mergeOverwrite (include "hansa.labels" $root | fromYaml) $labels | toYaml | nindent 2 }}
{{- end -}}

{{/* The same for a kind whose names have at most LENGTH characters. Takes (list ROOT SUFFIX LENGTH). */}}
{{- define "hansa.shortMetadata" -}}
{{- $root := index . 0 -}}
{{- $suffix := index . 1 -}}
name: {{ include "hansa.name" $root | trunc (sub (index . 2) (len $suffix) | int) | trimSuffix "-" }}{{ $suffix }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "hansa.labels" $root | nindent 2 }}
{{- end -}}

{{- define "hansa.serviceAccount" -}}
{{- .Values.serviceAccount.existing | default (include "hansa.name" .) -}}
{{- end -}}

{{- define "hansa.podDomain" -}}
{{- include "hansa.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain -}}
{{- end -}}

{{/* Not empty if no pod runs a server, as before a restore. */}}
{{- define "hansa.isStopped" -}}
{{- if ternary .Values.disk.maintenance (eq (int .Values.replicaCount) 0) (eq .Values.mode "disk") }}true{{ end -}}
{{- end -}}

{{- define "hansa.isAutoscaled" -}}
{{- if and .Values.autoscaling.enabled (not (include "hansa.isStopped" .)) }}true{{ end -}}
{{- end -}}

{{- define "hansa.clusterSecret" -}}
{{- .Values.clusterSecret.existingSecret | default (printf "%s-cluster" (include "hansa.name" .)) -}}
{{- end -}}

{{- define "hansa.loginsSecret" -}}
{{- .Values.logins.existingSecret | default (printf "%s-logins" (include "hansa.name" .)) -}}
{{- end -}}

{{/* Not empty if the pods have a password file. Cache nodes leave logins to the registry. */}}
{{- define "hansa.hasLogins" -}}
{{- if and .Values.logins.enabled (ne .Values.mode "cache") }}true{{ end -}}
{{- end -}}

{{/* Not empty if `lookup` reaches a cluster, which answers even an empty list with an object. */}}
{{- define "hansa.seesCluster" -}}
{{- if lookup "v1" "ConfigMap" .Release.Namespace "" }}true{{ end -}}
{{- end -}}

{{- define "hansa.configMap" -}}
{{- include "hansa.name" . }}-{{ include "hansa.configChecksum" . | trunc 10 -}}
{{- end -}}

{{- define "hansa.port" -}}
{{- ternary .Values.cache.daemonSet.port 5000 .Values.cache.daemonSet.enabled -}}
{{- end -}}

{{- define "hansa.scheme" -}}
{{- ternary "http" "https" (empty .Values.tls.existingSecret) -}}
{{- end -}}

{{/* The URLs of the HTTPRoute and of the Ingress, one on each line. */}}
{{- define "hansa.externalUrls" -}}
{{- $urls := list -}}
{{- with .Values.httpRoute }}{{ if .enabled -}}
  {{- range .hostnames }}{{ $urls = append $urls (printf "%s://%s" $.Values.httpRoute.scheme .) }}{{ end -}}
{{- end }}{{ end -}}
{{- with .Values.ingress }}{{ if .enabled -}}
  {{- $scheme := ternary "http" "https" (empty .tlsSecret) -}}
  {{- range prepend (.extraHosts | default list) .host }}{{ $urls = append $urls (printf "%s://%s" $scheme .) }}{{ end -}}
{{- end }}{{ end -}}
{{- uniq $urls | join "\n" -}}
{{- end -}}

{{/* The URL of the source tree, which has the runbook. It is empty if neither the values nor Chart.yaml name one. */}}
{{- define "hansa.runbookBaseUrl" -}}
{{- $default := "" -}}
{{- with .Chart.Sources }}{{ $default = printf "%s/blob/v%s" (first .) $.Chart.AppVersion }}{{ end -}}
{{- .Values.monitoring.alerts.runbookBaseUrl | default $default | trimSuffix "/" -}}
{{- end -}}
