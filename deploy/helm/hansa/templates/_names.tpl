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
{{- end -}}

{{/* The metadata of an object whose name ends with `suffix`. Takes (list ROOT SUFFIX); more labels may follow. */}}
{{- define "hansa.metadata" -}}
{{- $root := index . 0 -}}
name: {{ include "hansa.name" $root }}{{ index . 1 }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "hansa.labels" $root | nindent 2 }}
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

{{- define "hansa.ingressUrl" -}}
{{- ternary "http" "https" (empty .Values.ingress.tlsSecret) }}://{{ .Values.ingress.host -}}
{{- end -}}
