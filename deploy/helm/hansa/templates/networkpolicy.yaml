{{- if .Values.networkPolicy.enabled -}}
{{- $names := list "hansa" "hansa-check" "hansa-teams" "hansa-backup" "hansa-restore" -}}
{{- $named := dict "key" "app.kubernetes.io/name" "operator" "In" "values" $names -}}
{{- $pods := dict "matchLabels" (dict "app.kubernetes.io/instance" .Release.Name) "matchExpressions" (list $named) -}}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "hansa.metadata" (list . "") | nindent 2 }}
spec:
  podSelector: {{ toJson $pods }}
  policyTypes: [Ingress]
  ingress:
    # Clients
    - ports: [{port: 5000}]
      {{- with .Values.networkPolicy.from }}
      from: {{ toJson . }}
      {{- end }}
    # The pods and Jobs of this release
    - from: [{podSelector: {{ toJson $pods }}}]
      ports:
        - {port: 5000}
        {{- if eq .Values.mode "disk" }}
        - {port: 5001}
        - {port: 5379}
        - {port: 5380}
        {{- end }}
{{- end }}
