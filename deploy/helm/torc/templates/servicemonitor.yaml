{{- if .Values.serviceMonitor.enabled }}
{{- $login := .Values.serviceMonitor.existingSecret }}
{{- if and (not $login) (or .Values.auth.existingSecret .Values.auth.usersSecret) }}
{{- fail "set serviceMonitor.existingSecret to a Secret with the keys username and password" }}
{{- end }}
{{- $login = $login | default (include "torc.secret" .) }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "torc.name" . }}
  {{- include "torc.metadata" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "torc.selector" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - port: admin
      path: /metrics
      scheme: {{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
      interval: {{ quote .Values.serviceMonitor.interval }}
      basicAuth:
        username: {name: {{ quote $login }}, key: username}
        password: {name: {{ quote $login }}, key: password}
      {{- with .Values.tls.existingSecret }}
      tlsConfig:
        serverName: {{ include "torc.name" $ }}-0.{{ include "torc.domain" $ }}
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
        {{- if eq $.Values.tls.clients "required" }}
        cert:
          secret: {name: {{ quote . }}, key: tls.crt}
        keySecret: {name: {{ quote . }}, key: tls.key}
        {{- end }}
      {{- end }}
{{- end }}
