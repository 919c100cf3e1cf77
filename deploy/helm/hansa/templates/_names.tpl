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

{{- define "hansa.scheme" -}}
{{- ternary "http" "https" (empty .Values.tls.existingSecret) -}}
{{- end -}}

{{- define "hansa.ingressUrl" -}}
{{- ternary "http" "https" (empty .Values.ingress.tlsSecret) }}://{{ .Values.ingress.host -}}
{{- end -}}
