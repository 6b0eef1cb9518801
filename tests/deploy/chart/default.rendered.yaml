# Made by tools/render_chart.sh from sources with the digest 4b10f59569ecd24d6c9855ed34697598. Do not edit.
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.3.0"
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
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: torc
      app.kubernetes.io/instance: "cache"
---
apiVersion: v1
kind: Secret
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.3.0"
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
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
data:
  join: "cache-torc-0.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-1.cache-torc-nodes.shop.svc.cluster.local:7001,cache-torc-2.cache-torc-nodes.shop.svc.cluster.local:7001"
---
apiVersion: v1
kind: Service
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.3.0"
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
  name: cache-torc-nodes
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.3.0"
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
kind: StatefulSet
metadata:
  name: cache-torc
  namespace: "shop"
  labels:
    app.kubernetes.io/name: torc
    app.kubernetes.io/instance: "cache"
    app.kubernetes.io/version: "0.3.0"
    app.kubernetes.io/managed-by: Helm
spec:
  replicas: 3
  serviceName: cache-torc-nodes
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 5
  persistentVolumeClaimRetentionPolicy:
    whenScaled: Delete
    whenDeleted: Retain
  selector:
    matchLabels:
      app.kubernetes.io/name: torc
      app.kubernetes.io/instance: "cache"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: torc
        app.kubernetes.io/instance: "cache"
      annotations: {}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 360
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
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
      containers:
        - name: torc
          image: "registry.example/torc:0.3.0"
          imagePullPolicy: IfNotPresent
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: ZONE
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}
            - name: JOIN
              valueFrom:
                configMapKeyRef: {name: cache-torc, key: join}
          args:
            - --announce=$(POD_NAME).cache-torc-nodes.shop.svc.cluster.local
            - --join=$(JOIN)
            - --bootstrap=yes
            - --sentinel-port=26379
            - --zone=$(ZONE)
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
                  - timeout
                  - "63"
                  - sh
                  - -c
                  - sleep 2; until torc-probe /safe-to-stop; do sleep 1; done
          resources: {"limits":{"memory":"1Gi"},"requests":{"cpu":"500m","memory":"1Gi"}}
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
