{{/* At most 52 characters: a StatefulSet appends 11 for a label of its pods. */}}
{{- define "torc.name" -}}
{{- contains "torc" .Release.Name | ternary .Release.Name (printf "%s-torc" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{/* The name of a pod in DNS is POD.DOMAIN. */}}
{{- define "torc.domain" -}}
{{ include "torc.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Leads to the HTTP port of a pod that is ready. */}}
{{- define "torc.admin" -}}
{{ include "torc.name" . }}-admin.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}:9001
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

{{/* The values below have defaults here, because helm upgrade --reuse-values may bring values without them. */}}
{{- define "torc.hasRole" -}}
{{ if dig "rbac" "create" true .Values.AsMap }}true{{ end }}
{{- end }}

{{- define "torc.removeSeconds" -}}
{{ if include "torc.hasRole" . }}{{ dig "shutdown" "removeSeconds" 600 .Values.AsMap | int }}{{ else }}0{{ end }}
{{- end }}

{{- define "torc.hasHealthPod" -}}
{{ if dig "healthPod" "enabled" true .Values.AsMap }}true{{ end }}
{{- end }}

{{/* A certificate cannot name the addresses of pods. */}}
{{- define "torc.announcesIp" -}}
{{ if eq (.Values.announce | default (.Values.tls.existingSecret | empty | ternary "ip" "name")) "ip" }}true{{ end }}
{{- end }}

{{- define "torc.healthSelector" -}}
app.kubernetes.io/name: torc-health
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "torc.backupSelector" -}}
app.kubernetes.io/name: torc-backup
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* A quantity of Kubernetes as a number: 500m is 0.5, and 1Ki is 1024. Nothing is 0. */}}
{{- define "torc.number" -}}
{{- $text := toString (. | default 0) }}
{{- $unit := regexFind "[A-Za-z]*$" $text }}
{{- $factors := dict "m" 0.001 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 }}
{{- mulf (trimSuffix $unit $text) (get $factors $unit | default 1) }}
{{- end }}

{{/* The scheduler ignores the size of an emptyDir. Without a request, it could choose a machine that has no room for the flash file. */}}
{{- define "torc.resources" -}}
{{- $flash := .Values.flash | default dict }}
{{- $resources := deepCopy (.Values.resources | default dict) }}
{{- if and $flash.size (not $flash.className) (not $flash.keep) }}
{{- $resources = merge $resources (dict "requests" (dict "ephemeral-storage" (toString $flash.size))) }}
{{- end }}
{{- toJson $resources }}
{{- end }}

{{/* Without a CPU limit a node sees all cores of its machine, although it can count only on its request. */}}
{{- define "torc.threads" -}}
{{- $request := ((.Values.resources).requests).cpu }}
{{- if and $request (not (((.Values.resources).limits).cpu)) (not (pick (.Values.options | default dict) "threads" "io-threads")) }}
{{- include "torc.number" $request | ceil | int | min 16 | max 1 }}
{{- end }}
{{- end }}

{{/* Without replica-reads, a pod in the client's zone only forwards to the primary's zone. */}}
{{- define "torc.prefersSameZone" -}}
{{- $choice := dig "service" "preferSameZone" "auto" .Values.AsMap | toString }}
{{- $readsReplicas := has (get (.Values.options | default dict) "replica-reads" | toString | lower) (list "true" "yes") }}
{{- if or (eq $choice "true") (and (eq $choice "auto") $readsReplicas) }}true{{ end }}
{{- end }}

{{/* helm upgrade --reuse-values may bring values without the defaults of values.yaml. They then lack runAsNonRoot,
and get the defaults here. Otherwise a missing field is one that the user has dropped with null. */}}
{{- define "torc.podSecurityContext" -}}
{{- $given := .Values.podSecurityContext | default dict }}
{{- $context := dict }}
{{- if not (hasKey $given "runAsNonRoot") }}
{{- $context = dict "runAsNonRoot" true "runAsUser" "auto" "runAsGroup" "auto" "fsGroup" "auto" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- end }}
{{- range $field, $value := $given }}
{{- $context = kindIs "invalid" $value | ternary (omit $context $field) (set $context $field $value) }}
{{- end }}
{{- /* OpenShift assigns the ids itself, and refuses a pod that asks for others. */}}
{{- $onOpenShift := .Capabilities.APIVersions.Has "security.openshift.io/v1" }}
{{- range $field := list "runAsUser" "runAsGroup" "fsGroup" }}
{{- if eq (get $context $field | toString) "auto" }}
{{- $context = $onOpenShift | ternary (omit $context $field) (set $context $field 10001) }}
{{- end }}
{{- end }}
{{- toJson $context }}
{{- end }}

{{/* What all pods of the chart have in common. */}}
{{- define "torc.pod" -}}
enableServiceLinks: false
securityContext: {{ include "torc.podSecurityContext" . }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{- define "torc.container" -}}
{{- $repository := required "set image.repository to where you have pushed the image" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* YAML reads yes as true, Helm prints a million as 1e+06, and Kubernetes expands $(NAME). */}}
{{- define "torc.optionValue" -}}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . }}
{{- else if kindIs "string" . }}{{ replace "$" "$$" . }}
{{- else }}{{ toJson . }}
{{- end }}
{{- end }}

{{/* The tenants, as lines of a config file. */}}
{{- define "torc.tenants" -}}
{{- range $name, $tenant := .Values.tenants -}}
tenant {{ $name }}
{{- if hasKey $tenant "db" }} --db {{ int $tenant.db }}{{ end }}
{{- range $tenant.prefixes }} --prefix {{ . }}{{ end }}
{{- with $tenant.evict }} --evict {{ . }}{{ end }}
{{- with $tenant.limit }} --limit {{ . }}{{ end }}
{{ end -}}
{{- end }}
