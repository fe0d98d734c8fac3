# The defaults fit a single-node cluster (kind, minikube) with a default storage class: 3 bookies, 1 broker and
# 1 ZooKeeper in about 1.3 GiB. For production, start from values-production.yaml.

image:
  repository: daybook
  # Defaults to the chart's appVersion. Override it per role (bookie.image.tag) for a staged upgrade.
  tag: ""
  # Overrides the tag: sha256:...
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The metadata store.
zookeeper:
  # Set to false to use an external ZooKeeper (metadata.url).
  enabled: true
  image: docker.io/library/zookeeper:3.9
  # 1, 3 or 5. The only supported change after installation is from 1 to 3: see "Grow ZooKeeper" in docs/kubernetes.md.
  replicas: 1
  # Confirms that change.
  grow: false
  persistence: { size: 2Gi, storageClass: "" }
  # About half of the memory limit.
  heap: 256m
  resources:
    requests: { cpu: 50m, memory: 256Mi }
    limits: { memory: 512Mi }
metadata:
  # External ZooKeeper: zk://HOST:PORT[,HOST:PORT...]/PATH
  url: ""
  # Connect to it over TLS with tls.existingSecret, whose ca.crt must also have signed the ZooKeeper certificates.
  tls: false

# An existing Apache BookKeeper cluster: see docs/apache-bookkeeper.md. The chart's bookies, if enabled, join it.
externalBookKeeper:
  # The metadataServiceUri of its bookies: zk+hierarchical://HOST:PORT[;HOST:PORT...][/PATH]/ledgers
  metadataServiceUri: ""
  # Used by the network policy only.
  bookiePorts: [3181]

# Token authentication. The chart generates a signing key and an admin token in the Secret RELEASE-keys.
auth:
  enabled: true
  # An existing Secret with secret.key (at least 32 bytes) and admin.token (at least 24). It can also have
  # metrics.token (at least 24), which a PodMonitor needs there if the chart is rendered without cluster access.
  existingSecret: ""
  # Accept every secret*.key of that Secret, to rotate the signing key: see docs/security.md.
  rotateKeys: false

# Credentials for bookies and ZooKeeper, generated in the Secret RELEASE-cluster. See docs/kubernetes.md.
clusterAuth:
  # auto: they are required, unless a running pod lacks them. Then the pods get them, and the next upgrade requires them.
  # permissive: all pods have them, and nothing requires them. enforced: they are required. disabled: there are none.
  mode: auto
  # An existing Secret with cluster.secret (at least 16 characters) and metadata.credentials (USER:PASSWORD).
  existingSecret: ""

# Mutual TLS for bookies: a Secret with tls.crt, tls.key and ca.crt, as written by cert-manager. The certificate must
# cover *.RELEASE-bookie.NAMESPACE.svc. Bookies and autorecovery then serve metrics and health checks over HTTPS.
tls: { existingSecret: "" }

# Bookies per ledger, replicas per message, and replicas that must be on disk before the acknowledgement.
ensembleSize: 3
writeQuorum: 3
ackQuorum: 2

# Storage nodes. Scale here or with `kubectl scale`; the latest change wins. A removed bookie is decommissioned first.
bookie:
  # Set to false to deploy no bookies and no autorecovery. Requires externalBookKeeper.
  enabled: true
  replicas: 3
  # An optional admission policy rejects fewer replicas. It needs Kubernetes 1.30 and cluster-wide permissions.
  minReplicas: 3
  enforceMinReplicas: false
  # An admission policy with the same needs rejects a sync or rollback that would change the count. `auto` skips it before 1.30.
  guardReplicas: false
  image: { tag: "" }
  # Settings from docs/configuration.md, for example journalMaxGroupWaitMSec: 1
  config: {}
  # Adds and removes bookies by disk use, its growth and write load: see docs/kubernetes.md.
  autoscaling:
    enabled: false
    # Only export the metric daybook_bookies_desired.
    recommendOnly: false
    minReplicas: 3
    maxReplicas: 9
    # Scale up when a zone's disks are forecast to be fuller than this within lookaheadSeconds.
    diskPercent: 60
    lookaheadSeconds: 1800
    # Scale up when a zone's bookies each write more than this.
    writeBytesPerSecond: 100000000
    # Scale down when fewer bookies would have sufficed for this long.
    downDelaySeconds: 3600
  # Must cover the longest decommission. It does not slow down an ordinary restart.
  terminationGracePeriodSeconds: 86400
  persistence:
    # An upgrade with a larger size expands the volumes, if their storage class allows it.
    size: 8Gi
    storageClass: ""
    # A dedicated journal volume lowers latency. It cannot be changed after installation.
    journal: { enabled: false, size: 20Gi, storageClass: "" }
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 768Mi }

# Brokers are stateless and can be scaled freely.
broker:
  replicas: 1
  image: { tag: "" }
  config: {}
  # With preferSameZone, clients use the brokers of their own zone if it has any. It needs Kubernetes 1.31; `auto` skips it on older versions.
  service: { type: ClusterIP, port: 8080, pulsarPort: 6650, annotations: {}, preferSameZone: false }
  ingress: { enabled: false, className: "", host: "", annotations: {}, tlsSecret: "" }
  # Serves https:// (8443) and pulsar+ssl:// (6651). service.httpsPort and service.pulsarTlsPort change the Services' ports.
  tls:
    # A Secret with tls.crt and tls.key.
    existingSecret: ""
    # Or an issuer of cert-manager. Without dnsNames, the certificate is for the Service's names inside the cluster.
    certManager: { issuerName: "", issuerKind: Issuer, issuerGroup: cert-manager.io, dnsNames: [] }
    # A type, such as LoadBalancer, adds the Service RELEASE-broker-tls, which has only the TLS ports.
    service: { type: "", annotations: {} }
  # Gateway API routes. Setting parentRefs enables one.
  gateway:
    # An HTTPRoute for REST, WebSockets and the console. The gateway terminates TLS. With gke, GKE's own policies set
    # the timeout and the health check.
    http: { parentRefs: [], hostnames: [], gke: false }
    # A TLSRoute for pulsar+ssl://. It needs broker.tls, and a listener in Passthrough mode.
    pulsar: { parentRefs: [], hostnames: [] }
  # With autoscaling enabled, leave broker.replicas at its default.
  autoscaling: { enabled: false, minReplicas: 2, maxReplicas: 10, targetCpuPercent: 70 }
  resources:
    requests: { cpu: 100m, memory: 192Mi }
    limits: { memory: 768Mi }

# Runs `daybook apply` as a Job at every install and upgrade: see docs/cli.md#declare-topics-in-a-file.
apply:
  # Write {} for a topic or subscription without settings. A key without a value is refused.
  tenants: {}
  # The command's flags --prune and --allow-data-loss.
  prune: false
  allowDataLoss: false

# Moves closed ledgers to an S3 bucket: see docs/retention.md#tiered-storage. Setting a bucket enables it.
tieredStorage:
  bucket: ""
  region: ""
  # The URL of an S3-compatible service. Empty for Amazon S3.
  endpoint: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""
  # Or an existing service account for the brokers that is bound to an IAM role.
  serviceAccountName: ""
  # Defaults for topics without an offload policy; -1 means never.
  thresholdBytes: -1
  thresholdSeconds: -1
  deletionLagMs: 14400000

# Runs `daybook backup` as a CronJob: see docs/backup.md. Setting a schedule enables it.
backup:
  # A cron expression, such as "0 3 * * *".
  schedule: ""
  timeZone: ""
  # How many of this cluster's backups to keep; 0 keeps all.
  keep: 14
  # s3://BUCKET/PREFIX. The next four keys work as in tieredStorage.
  location: ""
  region: ""
  endpoint: ""
  existingSecret: ""
  serviceAccountName: ""
  # Instead of a bucket: a volume claim whose storage outlives the cluster.
  existingClaim: ""
  # With alerts.enabled, the age of the last backup that raises an alert. Allow for the schedule and a backup's duration.
  alertAfterHours: 26
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 768Mi }

# Replaces lost replicas and drains decommissioned bookies. Required for scaling down.
autorecovery:
  replicas: 1
  image: { tag: "" }
  config: {}
  # Seconds to wait before re-replicating a lost bookie. Allow enough time to move a volume to another node.
  lostBookieRecoveryDelay: 300
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 512Mi }

# Bookies and brokers learn their zone from their node's label topology.kubernetes.io/zone.
zones: { automatic: true }

serviceAccount:
  create: true
  # An existing service account for the roles that call the API server, used when create is false.
  name: ""
  # For the bookies' service account.
  annotations: {}
rbac:
  # If false, bookies cannot detect a scale-down: run `daybook bookie leave` before scaling. The chart's jobs
  # cannot run either: see docs/kubernetes.md.
  create: true

networkPolicy:
  enabled: false
  # API server addresses, which no selector can match. Needed to detect a scale-down, to find zones and to autoscale.
  apiServerCidrs: []
  # Namespaces and pods allowed to reach the brokers. Empty allows all.
  clients: []
  # NetworkPolicy `to` entries for an external ZooKeeper. Empty allows any destination on the ports of metadata.url.
  zookeeper: []
  # The same for the bookies and ZooKeeper of externalBookKeeper.
  bookKeeper: []
  # The same for tieredStorage and backup.location, on port 443 and the port of their endpoints.
  objectStore: []
  # The same for broker.config.openIDAllowedTokenIssuers, on port 443 and the ports of the issuers.
  identityProviders: []
  # The same for geo-replication, on the ports below. An empty list of ports allows none.
  remoteClusters: []
  remoteClusterPorts: [6650, 6651, 8080, 8443]
  # Further NetworkPolicy rules for all pods.
  extraEgress: []
  extraIngress: []

# podMonitor and alerts require the Prometheus operator. `enabled: auto` creates them only if its CRDs are installed.
podMonitor: { enabled: false, labels: {}, interval: 30s }
alerts: { enabled: false, labels: {} }
# ConfigMaps for Grafana's dashboard sidecar.
dashboards: { enabled: false, labels: { grafana_dashboard: "1" } }

# The rest applies to every pod. Each key except platformAssignsUser can also be set in bookie, broker, autorecovery,
# backup and zookeeper (the last two without extraEnv). A role's maps are merged over these, and its lists are appended.
nodeSelector: {}
affinity: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
# Topology spread: ScheduleAnyway is best effort; DoNotSchedule leaves a pod pending if it cannot be spread.
# Nodes with taints that a pod does not tolerate, such as those of a lost zone, do not count.
spread: { hosts: ScheduleAnyway, zones: ScheduleAnyway }
# For brokers, bookies and autorecovery. An entry replaces the chart's variable of the same name.
extraEnv: []
# For brokers, bookies, autorecovery and the jobs that run `daybook`. ZooKeeper gets only its own.
extraVolumes: []
extraVolumeMounts: []
# Merged over the defaults, which meet the "restricted" Pod Security Standard with the user and group 1000. Any other id works.
podSecurityContext: {}
securityContext: {}
# Omits the user and group ids, for platforms that assign them, such as OpenShift.
platformAssignsUser: false
