{{- $name := include "torc.name" . }}
{{- $removeSeconds := include "torc.removeSeconds" . }}
{{- $annotations := dict "kubectl.kubernetes.io/default-container" "torc" }}
{{- $flash := .Values.flash | default dict }}
{{- if and $flash.size (ne (.Values.persist | default "off") "off") }}
{{- fail "flash.size cannot be used with persist: checkpoints and loads need all values in memory" }}
{{- end }}
{{- if .Values.tenants }}
{{- /* A node reads its config file only when it starts. */}}
{{- $_ := set $annotations "checksum/tenants" (include "torc.tenants" . | sha256sum) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "torc.metadata" . | nindent 2 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # No pod becomes ready without a majority, so all start at once. Updates go one by one,
  # but do not look at lower pods: see upgrade-check.yaml.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  # A volume may hold the last copy of some keys, also if persistence was switched on by CONFIG SET.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels:
      {{- include "torc.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "torc.selector" . | nindent 8 }}
      annotations: {{ merge (dict) (.Values.podAnnotations | default dict) $annotations | toJson }}
    spec:
      {{- include "torc.pod" . | nindent 6 }}
      {{- if include "torc.hasRole" . }}
      serviceAccountName: {{ $name }}
      {{- else }}
      automountServiceAccountToken: false
      {{- end }}
      terminationGracePeriodSeconds: {{ add $removeSeconds .Values.shutdown.waitSeconds .Values.shutdown.handOverSeconds (.Values.shutdown.saveSeconds | default 270) }}
      {{- range $field, $value := pick .Values "affinity" "priorityClassName" }}
      {{- if $value }}
      {{ $field }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      topologySpreadConstraints:
        {{- range $key, $rule := dict "topology.kubernetes.io/zone" .Values.spread.zones "kubernetes.io/hostname" .Values.spread.machines }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $rule }}
          labelSelector:
            matchLabels:
              {{- include "torc.selector" $ | nindent 14 }}
        {{- end }}
      {{- if include "torc.hasRole" . }}
      initContainers:
        - name: wait-for-dns
          {{- include "torc.container" . | nindent 10 }}
          command: [torc-kubernetes, pre-start, {{ .Release.Namespace | quote }}, {{ $name }}, {{ include "torc.admin" . | quote }}]
          resources: {{ toJson .Values.resources }}
      {{- end }}
      containers:
        - name: torc
          {{- include "torc.container" . | nindent 10 }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            # Kubernetes 1.35 and later copy this label from the machine to the pod.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: JOIN
              valueFrom:
                configMapKeyRef: {name: {{ $name }}, key: join}
          args:
            - --announce=$(POD_NAME).{{ include "torc.domain" . }}
            {{- if include "torc.announcesIp" . }}
            # DNS caches a pod's old address for up to 30 s.
            - --announce-client-ip=$(POD_IP)
            {{- end }}
            {{- if .Values.ipv6 }}
            - "--bind=::"
            {{- end }}
            - --join=$(JOIN)
            - --bootstrap=yes
            - --rejoin=yes
            - --sentinel-port=26379
            {{- if .Values.replicaPort }}
            - --replica-port=11001
            {{- end }}
            {{- if .Values.memcachedPort }}
            - --memcached-port=11211
            {{- with .Values.memcachedUser }}
            - {{ printf "--memcached-user=%s" . | quote }}
            {{- end }}
            {{- end }}
            - --zone=$(ZONE)
            {{- with include "torc.threads" . }}
            - --threads={{ . }}
            {{- end }}
            - --leave-timeout={{ .Values.shutdown.handOverSeconds }}
            {{- with .Values.persist }}
            - --persist={{ . }}
            {{- end }}
            {{- if $flash.size }}
            - --flash-dir=/var/cache/torc
            - --flash-size={{ include "torc.number" $flash.size | mulf 0.9 | int64 }}
            {{- with $flash.writeRate }}
            - --flash-write-rate={{ . }}
            {{- end }}
            {{- end }}
            - --secret-file=/etc/torc/secrets/secret
            {{- if .Values.auth.usersSecret }}
            - --aclfile=/etc/torc/secrets/users.acl
            {{- else }}
            - --requirepass-file=/etc/torc/secrets/password
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - --port=0
            - --tls-port=7001
            - --tls-cert=/etc/torc/secrets/tls.crt
            - --tls-key=/etc/torc/secrets/tls.key
            - --tls-ca=/etc/torc/secrets/ca.crt
            - --tls-clients={{ .Values.tls.clients }}
            {{- end }}
            {{- if .Values.tenants }}
            - --config=/etc/torc/secrets/tenants.conf
            {{- end }}
            {{- range $option, $value := .Values.options }}
            - {{ printf "--%s=%s" $option (include "torc.optionValue" $value) | quote }}
            {{- end }}
          ports:
            - {name: client, containerPort: 7001}
            - {name: direct, containerPort: 8001}
            - {name: sentinel, containerPort: 26379}
            {{- if .Values.replicaPort }}
            - {name: replica, containerPort: 11001}
            {{- end }}
            {{- if .Values.memcachedPort }}
            - {name: memcached, containerPort: 11211}
            {{- end }}
            - {name: admin, containerPort: 9001}
            - {name: bus, containerPort: 17001}
            - {name: gossip, containerPort: 17001, protocol: UDP}
          # Ready means that the pod has all its copies. Only then does an update go on to the next one.
          {{- if $flash.size }}
          # A node loads the keys of a kept flash file before it opens its ports.
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 150
          {{- end }}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
          # Patient, because a restart empties the pod.
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                command:
                  - torc-kubernetes
                  - pre-stop
                  - {{ .Release.Namespace | quote }}
                  - {{ $name }}
                  - {{ .Values.shutdown.waitSeconds | int | quote }}
                  - {{ $removeSeconds | quote }}
          resources: {{ include "torc.resources" . }}
          volumeMounts:
            - {name: state, mountPath: /var/lib/torc}
            - {name: secrets, mountPath: /etc/torc/secrets, readOnly: true}
            {{- if $flash.size }}
            - {name: flash, mountPath: /var/cache/torc}
            {{- end }}
      volumes:
        {{- if and $flash.size (not $flash.keep) }}
        # It ends with its pod. Unlike a claim of the StatefulSet, an upgrade can add or resize this volume.
        - name: flash
          {{- if $flash.className }}
          ephemeral:
            volumeClaimTemplate:
              spec:
                accessModes: [ReadWriteOnce]
                storageClassName: {{ quote $flash.className }}
                resources:
                  requests: {storage: {{ quote $flash.size }}}
          {{- else }}
          emptyDir: {sizeLimit: {{ quote $flash.size }}}
          {{- end }}
        {{- end }}
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: {{ include "torc.secret" . | quote }}
                  items:
                    - {key: secret, path: secret}
                    {{- if not .Values.auth.usersSecret }}
                    - {key: password, path: password}
                    {{- end }}
              {{- with .Values.auth.usersSecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - {key: users.acl, path: users.acl}
              {{- end }}
              {{- with .Values.tls.existingSecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
                    - {key: ca.crt, path: ca.crt}
              {{- end }}
              {{- if .Values.tenants }}
              - configMap:
                  name: {{ $name }}
                  items:
                    - {key: tenants.conf, path: tenants.conf}
              {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
    {{- if and $flash.size $flash.keep }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: flash
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $flash.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $flash.size }}}
    {{- end }}
