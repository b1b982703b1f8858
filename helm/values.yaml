# docs/kubernetes.md explains these values; values.schema.json validates them.

image:
  repository: turnpike
  tag: "" # defaults to the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of image pull Secrets

# Voters store the data and take part in Raft consensus. Use 3 or 5.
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
  min: 2
  max: 10
  cpu: 70 # the autoscaler's target CPU utilization, as a percentage of the request
  volume:
    size: 10Gi
    storageClass: ""
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {cpu: "2", memory: 1Gi}

# Whether the first installation creates a new cluster. If false, nodes wait to join an existing one.
bootstrap: true

# Name of a Secret with the keys cluster-secret, root-access-key-id and root-secret-access-key. If
# empty, the first installation generates a Secret that is kept across upgrades and uninstalls.
secret: ""

# Name of an existing Secret whose encryption-key entry encrypts the cluster's secrets at rest. If
# empty, the cluster secret is used instead.
encryptionSecret: ""

# Name of an existing Secret with TLS certificates: either of type kubernetes.io/tls, or with a
# NAME.pem and a NAME.key for each certificate. If set, nodes also serve TLS.
tlsSecret: ""

# The backup schedule in cron format, and an existing PersistentVolumeClaim for the backup files.
# The chart does not delete old backups.
backup:
  schedule: ""
  claim: ""

# Networks that can call private APIs, in the format of --private-network. By default only the pod
# itself can. If a proxy is not in trustedProxies, all its callers appear to have the proxy's address.
privateNetworks: [127.0.0.0/8, "::1/128"]

# Addresses or CIDR blocks of ingress controllers or load balancers that are trusted to report the
# caller's address in X-Forwarded-For or, if proxyProtocol is true, in a PROXY protocol header.
trustedProxies: []
proxyProtocol: false

# Flags of `turnpike serve` without the leading dashes, such as max-request-mib: 20.
settings: {}

# Extra environment variables for the nodes, in Pod format, such as RUST_LOG or AWS_ENDPOINT_URL.
env: []

# Use annotations to set, for example, the IAM role that integrations use to call AWS.
serviceAccount:
  annotations: {}

podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

# The Service that receives API traffic.
service:
  type: ClusterIP
  port: 80
  tlsPort: 443 # used only if tlsSecret is set
  externalTrafficPolicy: "" # Local preserves the source address; for NodePort and LoadBalancer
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
  labels: {}
dashboards:
  enabled: false
  labels: {grafana_dashboard: "1"}
