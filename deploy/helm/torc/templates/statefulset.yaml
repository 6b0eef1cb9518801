{{- $name := include "torc.name" . }}
{{- $repository := required "set image.repository to where you have pushed the image" .Values.image.repository }}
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
  # A node that was removed from the cluster cannot return with its old identity. But keys on a volume
  # must survive a scale to zero.
  persistentVolumeClaimRetentionPolicy:
    whenScaled: {{ eq (.Values.persist | default "off") "off" | ternary "Delete" "Retain" }}
    whenDeleted: Retain
  selector:
    matchLabels:
      {{- include "torc.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "torc.selector" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ add .Values.shutdown.waitSeconds .Values.shutdown.handOverSeconds (.Values.shutdown.saveSeconds | default 270) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      {{- range $field, $value := pick .Values "affinity" "nodeSelector" "priorityClassName" "tolerations" }}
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
      containers:
        - name: torc
          image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Kubernetes 1.35 and later copy this label from the machine to the pod.
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: JOIN
              valueFrom:
                configMapKeyRef: {name: {{ $name }}, key: join}
          args:
            - --announce=$(POD_NAME).{{ include "torc.domain" . }}
            {{- if .Values.ipv6 }}
            - "--bind=::"
            {{- end }}
            - --join=$(JOIN)
            - --bootstrap=yes
            - --sentinel-port=26379
            {{- if .Values.replicaPort }}
            - --replica-port=11001
            {{- end }}
            - --zone=$(ZONE)
            - --leave-timeout={{ .Values.shutdown.handOverSeconds }}
            {{- with .Values.persist }}
            - --persist={{ . }}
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
            - {name: admin, containerPort: 9001}
            - {name: bus, containerPort: 17001}
            - {name: gossip, containerPort: 17001, protocol: UDP}
          # Ready means that the pod has all its copies. Only then does an update go on to the next one.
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
                # The pause lets the Service drop the pod.
                command:
                  - timeout
                  - {{ add .Values.shutdown.waitSeconds 3 | quote }}
                  - sh
                  - -c
                  - sleep 2; until torc-probe /safe-to-stop; do sleep 1; done
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: state, mountPath: /var/lib/torc}
            - {name: secrets, mountPath: /etc/torc/secrets, readOnly: true}
      volumes:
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
