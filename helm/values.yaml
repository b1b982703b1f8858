# docs/kubernetes.md explains these values; values.schema.json checks them.

image:
  repository: turnpike
  tag: "" # the chart's appVersion, if empty
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

# The nodes that agree by Raft and hold the data: 3 or 5.
voters:
  replicas: 3
  volume:
    size: 10Gi
    storageClass: "" # the cluster's default, if empty
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {cpu: "2", memory: 1Gi}

# Nodes without a vote, which serve traffic and follow its amount.
learners:
  enabled: false
  min: 2
  max: 10
  cpu: 70 # percent of the requested processor time that the autoscaler aims at
  volume:
    size: 10Gi
    storageClass: ""
  resources:
    requests: {cpu: "1", memory: 1Gi}
    limits: {cpu: "2", memory: 1Gi}

# Whether an installation begins a new cluster. With false all nodes wait for one that exists.
bootstrap: true

# Name of a Secret with the keys cluster-secret, root-access-key-id and root-secret-access-key. If
# it is empty, the first installation makes one, which stays.
secret: ""

# Name of a Secret of yours whose key encryption-key protects the cluster's secrets at rest. Without
# one, the cluster-secret protects them.
encryptionSecret: ""

# Name of a Secret of yours with certificates, of type kubernetes.io/tls, or with a NAME.pem and a
# NAME.key for each of them. With one, nodes also speak TLS.
tlsSecret: ""

# When a backup is made, as cron has it, and the PersistentVolumeClaim that gets the files. It is
# yours, and so is the removal of old files.
backup:
  schedule: ""
  claim: ""

# Networks whose callers reach private APIs, each as --private-network has it. By default only the
# pod itself is in one. A proxy that is not in trustedProxies stands for all callers that it forwards.
privateNetworks: [127.0.0.0/8, "::1/128"]

# Addresses or CIDR blocks of the ingress controller or load balancer, which may report a caller's
# address: in X-Forwarded-For, or with proxyProtocol in a PROXY protocol header.
trustedProxies: []
proxyProtocol: false

# Flags of `turnpike serve` without their dashes, such as max-request-mib: 20.
settings: {}

# More variables of the nodes, as a Pod has them: RUST_LOG, AWS_ENDPOINT_URL, …
env: []

# For example the role with which integrations call AWS.
serviceAccount:
  annotations: {}

podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""

# Where callers of APIs come in.
service:
  type: ClusterIP
  port: 80
  tlsPort: 443 # with a tlsSecret
  externalTrafficPolicy: "" # Local keeps the peer's address; for NodePort and LoadBalancer
  annotations: {}

ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  tlsSecret: "" # with the certificate of all hosts

httpRoute:
  enabled: false
  hostnames: []
  parentRefs: [] # the Gateways

# Who reaches what. Entries are peers, as a NetworkPolicy has them; without any, nobody but the
# nodes themselves.
networkPolicy:
  enabled: false
  gateway: [{ipBlock: {cidr: 0.0.0.0/0}}, {ipBlock: {cidr: "::/0"}}]
  admin: []
  metrics: []

# All three need the Prometheus operator, or a Grafana that looks for ConfigMaps.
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
