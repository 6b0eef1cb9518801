# Made by tools/render_chart.sh from sources with the digest 0c7d329bc7d855e23489323c0b41928e. Do not edit.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: torc
      app.kubernetes.io/instance: "cache"
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: torc
              app.kubernetes.io/instance: "cache"
    - ports: [{port: 7001}, {port: 8001}, {port: 26379}, {port: 11001}, {port: 11211}]
      from:
        - {"podSelector":{"matchLabels":{"app":"shop"}}}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: torc-backup
              app.kubernetes.io/instance: "cache"
    - ports: [{port: 9001}]
      from:
        - {"namespaceSelector":{"matchLabels":{"team":"monitoring"}}}
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: torc-health
              app.kubernetes.io/instance: "cache"
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: torc
      app.kubernetes.io/instance: "cache"
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
data:
  join: "cache-torc-0.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-1.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-2.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-3.cache-torc-nodes.shop.svc.cluster.local:7001"
  tenants.conf: "tenant pages --db 1\ntenant sessions --db 0 --prefix session: --prefix {a}$(b)# --evict never --limit 1mb\n"
---
apiVersion: v1
kind: Service
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
  annotations: {"team":"a: b"}
spec:
  type: LoadBalancer
  trafficDistribution: PreferSameZone
  selector:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
  ports:
    - {name: client, port: 7001, targetPort: client}
    - {name: direct, port: 8001, targetPort: direct}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    - {name: replica, port: 11001, targetPort: replica}
    - {name: memcached, port: 11211, targetPort: memcached}
---
apiVersion: v1
kind: Service
metadata:
  name: cache-torc-admin
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  selector:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
  ports:
    - {name: admin, port: 9001, targetPort: admin}
---
apiVersion: v1
kind: Service
metadata:
  name: cache-torc-nodes
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
  ports:
    - {name: admin, port: 9001, targetPort: admin}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cache-torc-health
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: torc-health
      app.kubernetes.io/instance: "cache"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: torc-health
        app.kubernetes.io/instance: "cache"
      annotations: {"team":"shop"}
    spec:
      enableServiceLinks: false
      securityContext: {"fsGroup":10001,"runAsGroup":10001,"runAsNonRoot":true,"runAsUser":10001,"seccompProfile":{"type":"RuntimeDefault"}}
      imagePullSecrets:
        - name: "registry"
      nodeSelector: {"pool":"memory"}
      tolerations: [{"key":"cache","operator":"Exists"}]
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: health
          image: "registry.example/torc:1"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [sleep, infinity]
          env:
            - {name: TORC_HEALTH_LOG, value: /proc/1/fd/1}
            - {name: TORC_HEALTH_MARK, value: /dev/shm/has-complained}
          readinessProbe:
            exec:
              command:
                - torc-kubernetes
                - health
                - "shop"
                - cache-torc
                - cache-torc-admin.shop.svc.cluster.local:9001
            periodSeconds: 10
            failureThreshold: 2
            timeoutSeconds: 5
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {cpu: 500m, memory: 32Mi}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 4
  serviceName: cache-torc-nodes
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels:
      app.kubernetes.io/name: torc
      app.kubernetes.io/instance: "cache"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: torc
        app.kubernetes.io/instance: "cache"
      annotations: {"checksum/tenants":"ffdf30ebe509457ea10f48a26c61dada2a8f775c56aebd0fcff9daf600928be8","kubectl.kubernetes.io/default-container":"torc","team":"shop"}
    spec:
      enableServiceLinks: false
      securityContext: {"fsGroup":10001,"runAsGroup":10001,"runAsNonRoot":true,"runAsUser":10001,"seccompProfile":{"type":"RuntimeDefault"}}
      imagePullSecrets:
        - name: "registry"
      nodeSelector: {"pool":"memory"}
      tolerations: [{"key":"cache","operator":"Exists"}]
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 690
      priorityClassName: "high"
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: torc
              app.kubernetes.io/instance: "cache"
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: torc
              app.kubernetes.io/instance: "cache"
      containers:
        - name: torc
          image: "registry.example/torc:1"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: JOIN
              valueFrom:
                configMapKeyRef: {name: cache-torc, key: join}
          args:
            - --announce=$(POD_NAME).cache-torc-nodes.shop.svc.cluster.local
            - "--bind=::"
            - --join=$(JOIN)
            - --bootstrap=yes
            - --rejoin=yes
            - --sentinel-port=26379
            - --replica-port=11001
            - --memcached-port=11211
            - "--memcached-user=pages"
            - --zone=$(ZONE)
            - --threads=1
            - --leave-timeout=120
            - --persist=everysec
            - --secret-file=/etc/torc/secrets/secret
            - --aclfile=/etc/torc/secrets/users.acl
            - --port=0
            - --tls-port=7001
            - --tls-cert=/etc/torc/secrets/tls.crt
            - --tls-key=/etc/torc/secrets/tls.key
            - --tls-ca=/etc/torc/secrets/ca.crt
            - --tls-clients=required
            - --config=/etc/torc/secrets/tenants.conf
            - "--cluster-name=a\"$$(POD_NAME)"
            - "--latency-tracking=no"
            - "--replica-reads=yes"
            - "--tracking-table-max-keys=2000000"
            - "--weight=1.5"
          ports:
            - {name: client, containerPort: 7001}
            - {name: direct, containerPort: 8001}
            - {name: sentinel, containerPort: 26379}
            - {name: replica, containerPort: 11001}
            - {name: memcached, containerPort: 11211}
            - {name: admin, containerPort: 9001}
            - {name: bus, containerPort: 17001}
            - {name: gossip, containerPort: 17001, protocol: UDP}
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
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
                  - "shop"
                  - cache-torc
                  - "300"
                  - "0"
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"500m","memory":"1Gi"}}
          volumeMounts:
            - {name: state, mountPath: /var/lib/torc}
            - {name: secrets, mountPath: /etc/torc/secrets, readOnly: true}
      volumes:
        - name: secrets
          projected:
            defaultMode: 0440
            sources:
              - secret:
                  name: "own"
                  items:
                    - {key: secret, path: secret}
              - secret:
                  name: "users"
                  items:
                    - {key: users.acl, path: users.acl}
              - secret:
                  name: "certificate"
                  items:
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
                    - {key: ca.crt, path: ca.crt}
              - configMap:
                  name: cache-torc
                  items:
                    - {key: tenants.conf, path: tenants.conf}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: "fast"
        resources:
          requests: {storage: "1Gi"}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: cache-torc-backup
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels:
            app.kubernetes.io/name: torc-backup
            app.kubernetes.io/instance: "cache"
          annotations: {"team":"shop"}
        spec:
          enableServiceLinks: false
          securityContext: {"fsGroup":10001,"runAsGroup":10001,"runAsNonRoot":true,"runAsUser":10001,"seccompProfile":{"type":"RuntimeDefault"}}
          imagePullSecrets:
            - name: "registry"
          nodeSelector: {"pool":"memory"}
          tolerations: [{"key":"cache","operator":"Exists"}]
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            - name: backup
              image: "registry.example/torc:1"
              imagePullPolicy: IfNotPresent
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              workingDir: /backups
              env:
                - name: JOIN
                  valueFrom:
                    configMapKeyRef: {name: cache-torc, key: join}
                - name: USERNAME
                  valueFrom:
                    secretKeyRef: {name: "exporter", key: username}
              command:
                - /usr/lib/torc/torc-backup
                - /backups
                - "3"
                - --server=$(JOIN)
                - --user=$(USERNAME)
                - --password-file=/etc/torc/secrets/password
                - --tls-ca=/etc/torc/secrets/ca.crt
                - --tls-cert=/etc/torc/secrets/tls.crt
                - --tls-key=/etc/torc/secrets/tls.key
              resources:
                requests: {cpu: 100m, memory: 128Mi}
                limits: {memory: 128Mi}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: secrets, mountPath: /etc/torc/secrets, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: "backups"
            - name: secrets
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: "exporter"
                      items:
                        - {key: password, path: password}
                  - secret:
                      name: "certificate"
                      items:
                        - {key: ca.crt, path: ca.crt}
                        - {key: tls.crt, path: tls.crt}
                        - {key: tls.key, path: tls.key}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: torc
      app.kubernetes.io/instance: "cache"
      app.kubernetes.io/component: nodes
  endpoints:
    - port: admin
      path: /metrics
      scheme: https
      interval: "15s"
      basicAuth:
        username: {name: "login", key: username}
        password: {name: "login", key: password}
      tlsConfig:
        serverName: cache-torc-0.cache-torc-nodes.shop.svc.cluster.local
        ca:
          secret: {name: "certificate", key: ca.crt}
        cert:
          secret: {name: "certificate", key: tls.crt}
        keySecret: {name: "certificate", key: tls.key}
