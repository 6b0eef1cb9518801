{{- if include "torc.hasRole" . }}
{{- $name := include "torc.name" . }}
# A pod that is deleted must learn whether it is scaled away, or will come back. A pod that starts must learn
# whether the others have their addresses.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  {{- include "torc.metadata" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  {{- include "torc.metadata" . | nindent 2 }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ $name }}]
    verbs: [get]
  - apiGroups: [""]
    resources: [endpoints]
    resourceNames: [{{ $name }}-nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  {{- include "torc.metadata" . | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace | quote }}}
{{- end }}
