{{- with .Values.backup -}}
{{- /* The root of a volume may contain lost+found. */ -}}
{{- $destination := .destination | default "/backup/hansa" -}}
{{- $volumes := list -}}
{{- with .existingClaim -}}
  {{- $volumes = list (dict "name" "backup" "mountPath" "/backup" "persistentVolumeClaim" (dict "claimName" .)) -}}
{{- end -}}
{{- if .enabled }}
{{- $registry := ternary "--root=/var/lib/hansa/data" "/etc/hansa/config.json" (eq $.Values.mode "disk") }}
{{- $command := list "hansa" "backup" (printf "--keep=%d" (int .keep)) $destination $registry }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "hansa.shortMetadata" (list $ "-backup" 52) | nindent 2 }}
spec:
  schedule: {{ quote .schedule }}
  {{- with .timeZone }}
  timeZone: {{ quote . }}
  {{- end }}
  suspend: {{ not (empty (include "hansa.isStopped" $)) }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels: {{ include "hansa.labels" $ | fromYaml | toJson }}
    spec:
      # The attempts outlast the restart of a member, and each continues where the last one ended.
      backoffLimit: 4
      activeDeadlineSeconds: {{ int .activeDeadlineSeconds }}
      template:
        {{- include "hansa.commandPod" (dict "root" $ "name" "backup" "settings" . "command" $command "volumes" $volumes) | nindent 8 }}
{{- end }}
{{- if .restore.enabled }}
{{- $command := concat (list "hansa" "restore") (.restore.args | default list) (list $destination "/etc/hansa/config.json") }}
{{- $pod := include "hansa.commandPod" (dict "root" $ "name" "restore" "settings" . "command" $command "volumes" $volumes "writes" true) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "hansa.jobMetadata" (list $ "restore" $pod) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
