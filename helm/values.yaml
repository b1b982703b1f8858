# docs/kubernetes.md is the guide to this chart; values.schema.json validates these values.

# Replaces "turnpike" in resource names and in the label app.kubernetes.io/name.
nameOverride: ""
# Replaces the start of all resource names. Do not change either value after the installation.
fullnameOverride: ""

# Labels and annotations for all resources and pods.
commonLabels: {}
commonAnnotations: {}

image:
  repository: turnpike
  tag: "" # defaults to the chart's appVersion
  digest: "" # sha256:…; pins the image regardless of the tag
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of image pull Secrets

# Voters store the data and take part in Raft consensus. Use 3 or 5, or 1 for a trial.
voters:
  replicas: 3
  volume:
    size: 10Gi
    storageClass: "" # empty uses the default storage class
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {cpu: "2", memory: 1Gi}

# Learners are non-voting nodes that serve traffic and scale with the load.
learners:
  enabled: false
  # A StatefulSet's pods keep their volumes and stay members while they are stopped. A Deployment's
  # pods start empty, and leave the cluster when they stop.
  kind: StatefulSet
  timeoutSeconds: 0 # until a Deployment's dead pod is removed; 0 uses the node's default
  min: 2
  max: 10
  cpu: 70 # the autoscaler's target CPU utilization, as a percentage of the request
  behavior: {} # the autoscaler's scaling policies
  volume:
    size: 10Gi
    storageClass: "" # for a Deployment, empty uses an emptyDir volume
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {cpu: "2", memory: 1Gi}

# The backup job, the hooks and `helm test`.
jobs:
  serviceAccountName: "" # empty uses the namespace's default
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {cpu: 500m, memory: 128Mi}

# An upgrade fails, before it changes anything, if a voter is down or `turnpike upgrade check` finds
# something that needs action.
upgradeCheck:
  enabled: true
  acceptFindings: false # whether the upgrade continues despite such findings

# Whether the first installation creates a new cluster. If false, nodes wait to join an existing one.
bootstrap: true

# Name of a Secret with the keys cluster-secret, root-access-key-id and root-secret-access-key. If
# empty, the first installation generates a Secret that is kept across upgrades and uninstalls.
secret: ""

# During a rotation of the cluster secret, the name of the Secret that will replace `secret`.
nextSecret: ""

# Name of an existing Secret whose encryption-key entry encrypts the cluster's secrets at rest. If
# empty, the cluster secret is used instead.
encryptionSecret: ""

# Name of an existing Secret with TLS certificates: either of type kubernetes.io/tls, or with a
# NAME.pem and a NAME.key for each certificate. If set, nodes also serve TLS.
tlsSecret: ""

# API files (docs/api-file.md) by name, each as settings or as text. A Job applies them together
# after each installation, upgrade and rollback.
apis: {}
apply:
  environment: "" # for the files that have environments
  files: {} # the text of the files that they name, such as openapi.json
  prune: false # whether removing an entry deletes its API
  wait: false # whether the release waits for rollouts, and fails if one is rolled back
  removePlansWithKeys: false # whether a file may drop a plan whose keys then stop working
  allowUnprotected: false # whether a file may let more callers in by omitting a setting

backup:
  schedule: "" # in cron format; empty disables backups
  timeZone: "" # of the schedule, such as Europe/Berlin
  claim: "" # an existing PersistentVolumeClaim for the files
  keep: 0 # the number of backups to keep; 0 keeps all
  secret: "" # an existing Secret with the backup user's backup-key; empty generates one

# Networks that can call private APIs, in the format of --private-network. By default only the pod
# itself can. If a proxy is not in trustedProxies, all its callers appear to have the proxy's address.
privateNetworks: [127.0.0.0/8, "::1/128"]

# Addresses or CIDR blocks of ingress controllers or load balancers that are trusted to report the
# caller's address in X-Forwarded-For or, if proxyProtocol is true, in a PROXY protocol header.
trustedProxies: []
proxyProtocol: false

# Flags of `turnpike serve` without the leading dashes, such as max-request-mib: 20. A flag that can
# be repeated takes a list.
settings: {}

# The address that nodes listen on: "0.0.0.0", or "::" for both IPv6 and IPv4. If empty, it is "::"
# only if service.ipFamilies or service.ipFamilyPolicy includes IPv6.
listenAddress: ""

# Environment variables for the nodes only, in Pod format, such as RUST_LOG or AWS_ENDPOINT_URL.
env: []

# The nodes' ServiceAccount.
serviceAccount:
  create: true
  name: "" # defaults to the release's full name, or to "default" if create is false
  annotations: {} # for example, the IAM role that integrations use to call AWS

# The following options apply to all pods. Each can also be set under voters, learners or jobs,
# where a map is merged into the map below and a list replaces the list below.
podLabels: {}
podAnnotations: {}
nodeSelector: {}
affinity: {}
tolerations: []
# If empty, nodes are spread across machines and zones. labelSelector defaults to the pod's role.
topologySpreadConstraints: []
priorityClassName: ""
extraEnv: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

# The Service that receives API traffic.
service:
  type: ClusterIP
  port: 80
  tlsPort: 443 # used only if tlsSecret is set
  nodePort: 0 # 0 lets Kubernetes choose
  tlsNodePort: 0
  externalTrafficPolicy: "" # Local preserves the source address; for NodePort and LoadBalancer
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  ipFamilies: [] # [IPv6] on an IPv6-only cluster; also applies to the admin Service
  ipFamilyPolicy: "" # PreferDualStack or RequireDualStack on a dual-stack cluster
  labels: {}
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  tlsSecret: "" # a Secret whose certificate covers all hosts

httpRoute:
  enabled: false
  hostnames: []
  parentRefs: [] # the Gateways to attach to
  annotations: {}

# The peers that can reach each port, in NetworkPolicy format. If a list is empty, only the nodes
# themselves can reach that port.
networkPolicy:
  enabled: false
  gateway: [{ipBlock: {cidr: 0.0.0.0/0}}, {ipBlock: {cidr: "::/0"}}]
  admin: []
  metrics: []

# serviceMonitor and prometheusRule require the Prometheus Operator. dashboards requires a Grafana
# instance that loads dashboards from ConfigMaps.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
prometheusRule:
  enabled: false
  runbookUrl: "" # the URL of a copy of docs/alerts.md; empty links to the copy that nodes serve
  labels: {}
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}
