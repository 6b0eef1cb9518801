image:
  # Required: where you have pushed the image of deploy/Dockerfile.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Three pods survive the loss of one. To change the number, see "Scale" in docs/kubernetes.md.
replicas: 3

# Keep the keys in the pods' volumes: snapshot, everysec or always. "off" switches that off again.
persist: ""

# Experimental: move cold strings to a disk before evicting keys. Not with persist. See docs/flash.md.
flash:
  # Of each pod's volume, such as 100Gi. The node's file takes 90 % of it.
  size: ""
  # A storage class of fast local disks. Without one the volume is an emptyDir, on the machine's own disk,
  # which the pod requests as ephemeral storage; or with `keep` of the default class.
  className: ""
  # Keep the volume when its pod is replaced, so that an update copies only what has changed. A local disk
  # then ties the pod to its machine. An upgrade cannot change this, nor a kept volume's size and class.
  keep: false
  # The most bytes a second that a pod writes there, such as 12mb.
  writeRate: ""

# Where cluster-aware and Sentinel clients are sent: to a pod's "ip", or to its "name", which DNS may cache
# for 30 s after a restart. The default is "ip", but "name" with TLS, because certificates have names.
announce: ""

# Open port 11001, for clients that are set up to read from replicas. See also options.replica-reads.
replicaPort: false

# Open port 11211, for memcached clients: see docs/memcached.md.
memcachedPort: false
# Many of them cannot log in. With a name here, whoever reaches that port is this user. Create it in
# auth.usersSecret, or with ACL SETUSER, and limit networkPolicy.clients.
memcachedUser: ""

# More options of torc-node, without their dashes. For example: {copies: 3, eviction: lru}
# `copies` counts only at the first install. Later, use `torc-ring copies N`.
options: {}

# See docs/tenants.md. For example:
#   sessions: {db: 0, prefixes: ["session:"], evict: never, limit: 100mb}
#   pages: {db: 1, limit: 6gb}
# A change restarts the pods one by one. To remove a tenant, delete it here, and then use `torc-ring tenant remove`.
tenants: {}

# A node uses 80 % of the memory limit. It has options.threads workers; else one for each core of the CPU
# limit, or without a limit of the CPU request, up to 16.
resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 1Gi}

auth:
  # A Secret with the keys "secret" (between nodes) and "password" (of the default user).
  # Without one the chart draws both. Tools that only render the chart, such as Argo CD, need one.
  existingSecret: ""
  # A Secret with the key "users.acl", in Redis's ACL format. It replaces the password.
  usersSecret: ""

tls:
  # A Secret with the keys tls.crt, tls.key and ca.crt. With it, the ports speak only TLS.
  existingSecret: ""
  # Client certificates: "no", optional or required.
  clients: "no"

shutdown:
  # How long a pod that is scaled away may take to move its slots, and to remove its node from the cluster.
  removeSeconds: 600
  # How long any other pod that is deleted waits for /safe-to-stop.
  waitSeconds: 60
  # How long it may then go without progress in handing its slots over.
  handOverSeconds: 30
  # The rest of the grace period: to move keys that no other pod has, or for a last snapshot.
  saveSeconds: 270

rbac:
  # A ServiceAccount whose Role lets the pods read their StatefulSet's number of replicas, and their own
  # addresses. Without it a pod that is scaled away cannot remove its node, and a start of all pods is slower.
  create: true

healthPod:
  # One small pod that is ready only while every slot is served. Its events say what is wrong.
  enabled: true

upgrade:
  # helm upgrade refuses to begin while a pod is not ready and one with a higher number is. This lets it.
  whilePodsAreDown: false

# Set this where pods have IPv6 addresses only, or where the DNS names of pods lead to IPv6.
ipv6: false

# Only the pods themselves reach the bus. Each list has peers as in the "from" of a NetworkPolicy, for example
# [{podSelector: {matchLabels: {app: shop}}}]. An empty list admits everyone.
networkPolicy:
  enabled: true
  # To the ports 7001, 8001, 11001, 11211 and 26379.
  clients: []
  # To the port 9001: metrics and the dashboard.
  monitoring: []

# The volume of each pod holds its identity, its votes and the cluster's settings. With persist it needs
# four times the memory limit. A chart cannot change the size later: see docs/persistence.md.
storage:
  size: 1Gi
  className: ""

service:
  type: ClusterIP
  annotations: {}
  # Send clients to the pods of their own zone: true, false or auto. An application in one zone then uses only
  # that zone's pods. It saves traffic only with options.replica-reads, so auto follows that option.
  preferSameZone: auto

# A CronJob that exports the cluster: see docs/backup.md.
backup:
  enabled: false
  schedule: "0 3 * * *"
  # How many files stay. The volume needs space for one more.
  keep: 7
  # Required: a PersistentVolumeClaim. It is yours, so that it outlasts the release.
  existingClaim: ""
  # A Secret with the keys "username" and "password". Required with auth.usersSecret.
  existingSecret: ""

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # A Secret with the keys "username" and "password". Required if you set a Secret under auth.
  existingSecret: ""

# ScheduleAnyway prefers an even spread of the pods. DoNotSchedule demands it.
spread:
  zones: ScheduleAnyway
  machines: ScheduleAnyway

# Of all pods. You may add any field of Kubernetes, and null drops one, except runAsNonRoot.
# An id is a number or auto. auto means 10001, but is left out on OpenShift, which assigns the ids itself.
# Elsewhere keep an fsGroup: without one, a pod cannot read its Secrets.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: auto
  runAsGroup: auto
  fsGroup: auto
  seccompProfile: {type: RuntimeDefault}

clusterDomain: cluster.local
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
