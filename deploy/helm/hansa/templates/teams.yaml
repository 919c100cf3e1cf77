{{- /* A stopped registry may be waiting for a restore, which needs it to be empty. */ -}}
{{- if and .Values.teams.file (not (include "hansa.isStopped" .)) -}}
{{- $suffix := printf "-teams-%s" (sha256sum .Values.teams.file | trunc 10) -}}
{{- $map := dict "name" (print (include "hansa.name" .) $suffix) -}}
{{- $volumes := list (dict "name" "teams" "mountPath" "/run/hansa/teams" "readOnly" true "configMap" $map) -}}
{{- $command := list "sh" "-c" (.Files.Get "files/apply-teams.sh") "apply-teams" .Values.mode "-f" "/run/hansa/teams/teams.yaml" -}}
{{- $command = concat $command (.Values.teams.args | default list) -}}
{{- $pod := include "hansa.commandPod" (dict "root" . "name" "teams" "settings" .Values.teams "command" $command "volumes" $volumes) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "hansa.metadata" (list . $suffix) | nindent 2 }}
data:
  teams.yaml: {{ toJson .Values.teams.file }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "hansa.jobMetadata" (list . "teams" $pod) | nindent 2 }}
  annotations:
    # A rollback does not apply the older file, which would grant access that has been revoked since.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # The member may restart during the first attempt.
  backoffLimit: 1
  # Ends the wait for a registry that does not start, within Helm's default timeout.
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 3600
  template:
    {{- $pod | nindent 4 }}
{{- end }}
