# Made by tools/render_chart.sh from sources with the digest 2c5a7b99571fb4954d7cb5974a30d042. Do not edit.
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
    - ports: [{port: 7001}, {port: 8001}, {port: 26379}]
    - ports: [{port: 9001}]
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
kind: ServiceAccount
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
---
apiVersion: v1
kind: Secret
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
  annotations:
    helm.sh/resource-policy: keep
data:
  username: ZGVmYXVsdA==
  password: eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4
  secret: eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4eHh4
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
  join: "cache-torc-0.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-1.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-2.cache-torc-nodes.shop.svc.cluster.local:7001"
  tenants.conf: ""
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [cache-torc]
    verbs: [get]
  - apiGroups: [""]
    resources: [endpoints]
    resourceNames: [cache-torc-nodes]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.10.0"
    app.kubernetes.io/managed-by: Helm
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: cache-torc}
subjects:
  - {kind: ServiceAccount, name: cache-torc, namespace: "shop"}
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
  annotations: {}
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
  ports:
    - {name: client, port: 7001, targetPort: client}
    - {name: direct, port: 8001, targetPort: direct}
    - {name: sentinel, port: 26379, targetPort: sentinel}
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
      annotations: {}
    spec:
      enableServiceLinks: false
      securityContext: {"fsGroup":10001,"runAsGroup":10001,"runAsNonRoot":true,"runAsUser":10001,"seccompProfile":{"type":"RuntimeDefault"}}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: health
          image: "registry.example/torc:0.10.0"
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
  replicas: 3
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
      annotations: {"kubectl.kubernetes.io/default-container":"torc"}
    spec:
      enableServiceLinks: false
      securityContext: {"fsGroup":10001,"runAsGroup":10001,"runAsNonRoot":true,"runAsUser":10001,"seccompProfile":{"type":"RuntimeDefault"}}
      serviceAccountName: cache-torc
      terminationGracePeriodSeconds: 960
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
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: torc
              app.kubernetes.io/instance: "cache"
      initContainers:
        - name: wait-for-dns
          image: "registry.example/torc:0.10.0"
          imagePullPolicy: IfNotPresent
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          command: [torc-kubernetes, pre-start, "shop", cache-torc, "cache-torc-admin.shop.svc.cluster.local:9001"]
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"500m","memory":"1Gi"}}
      containers:
        - name: torc
          image: "registry.example/torc:0.10.0"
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
            - --announce-client-ip=$(POD_IP)
            - --join=$(JOIN)
            - --bootstrap=yes
            - --rejoin=yes
            - --sentinel-port=26379
            - --zone=$(ZONE)
            - --threads=1
            - --leave-timeout=30
            - --secret-file=/etc/torc/secrets/secret
            - --requirepass-file=/etc/torc/secrets/password
          ports:
            - {name: client, containerPort: 7001}
            - {name: direct, containerPort: 8001}
            - {name: sentinel, containerPort: 26379}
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
                  - "60"
                  - "600"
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
                  name: "cache-torc"
                  items:
                    - {key: secret, path: secret}
                    - {key: password, path: password}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: "1Gi"}
