{{/* At most 52 characters: a StatefulSet appends 11 for a label of its pods. */}}
{{- define "torc.name" -}}
{{- contains "torc" .Release.Name | ternary .Release.Name (printf "%s-torc" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* The name of a pod in DNS is POD.DOMAIN. */}}
{{- define "torc.domain" -}}
{{ include "torc.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "torc.secret" -}}
{{ .Values.auth.existingSecret | default (include "torc.name" .) }}
{{- end }}

{{- define "torc.selector" -}}
app.kubernetes.io/name: torc
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Ends with the labels, so that a template can add more. */}}
{{- define "torc.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "torc.selector" . | nindent 2 }}
  app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* YAML reads yes as true, Helm prints a million as 1e+06, and Kubernetes expands $(NAME). */}}
{{- define "torc.optionValue" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}
{{- else if kindIs "string" . }}{{ replace "$" "$$" . }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end }}
