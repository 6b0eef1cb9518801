{{- if not .Values.auth.existingSecret }}
{{- $installed := (lookup "v1" "Secret" .Release.Namespace (include "torc.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "torc.name" . }}
  {{- include "torc.metadata" . | nindent 2 }}
  annotations:
    {{- /* The volumes outlive the release, and belong to this secret. */}}
    helm.sh/resource-policy: keep
data:
  username: {{ b64enc "default" }}
  password: {{ $installed.password | default (randAlphaNum 32 | b64enc) }}
  secret: {{ $installed.secret | default (randAlphaNum 64 | b64enc) }}
{{- end }}
