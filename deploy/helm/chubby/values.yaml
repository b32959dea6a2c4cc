# Paths are /ls/CELL/…. Each cell of a cluster needs a name and a namespace of its own.
cell: berlin
# 3, 5 or 7. To change it or the volume sizes, see docs/kubernetes/resize.md.
replicas: 3
# Whether the chart adds and removes members of the cell to match `replicas`.
manageMembers: true

image:
  repository: chubby
  # By default the chart's appVersion. An older image may reject the chart's options.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The namespaces whose programs may use the cell. They must exist.
applications: []

certManager:
  # Where cert-manager runs, and keeps the secrets of ClusterIssuers. With "" the clients' authority
  # is an Issuer of the cell's namespace: nothing is cluster-wide, and there are no `applications`.
  namespace: cert-manager
  serviceAccount: cert-manager

# The certificate authorities (CAs) of the client port and the peer port. By default the chart
# generates both. To change them in a running cell, follow docs/kubernetes/security.md.
tls:
  clients:
    # An existing issuer that signs only for this cell, such as {kind: ClusterIssuer, name: vault}.
    issuer: {}
    # Alternatively, an existing Secret with a CA's tls.crt and tls.key, in certManager.namespace.
    caSecret: ""
    # The CA certificates to trust, as PEM text. By default, each pod trusts the CA that signed its
    # own certificate.
    trustBundle: ""
  # The same values for the peer port. This caSecret is in the cell's namespace.
  peers:
    issuer: {}
    caSecret: ""
    trustBundle: ""

# The cluster's DNS domain, for the fully qualified names in certificates.
clusterDomain: cluster.local

# The data volume of each replica. The class cannot be changed later.
storage:
  size: 10Gi
  class: ""

# Do not create a cell, but wait for `chubby cell init --from-backup`.
awaitRestore: false

# Each replica makes, verifies and rotates backups in /var/backups/chubby.
backups:
  enabled: true
  every: 1d
  keep: 7
  # With the size "", backups use the data volume. That choice and the class are permanent.
  storage:
    size: 10Gi
    class: ""

# The pause between two replicas in a rollout, from 1 to 3600 seconds. It must outlast your DNS
# caches while clients still use the names chubby-N.replicas.NAMESPACE.svc.
minReadySeconds: 30

# Whether replicas must be on different nodes, and evenly in zones: required or preferred.
spread:
  nodes: required
  zones: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
resources:
  requests: {cpu: 250m, memory: 256Mi}
# The resources of the Job, the desk, the resize pod and `helm test`.
toolResources:
  requests: {cpu: 10m, memory: 32Mi}
# Pods run as user and group 7401. Set this if the platform assigns the ids, as OpenShift does.
platformAssignsUser: false

# How long a terminating replica keeps serving while the quorum needs it. 0 disables the wait.
stopWaitSeconds: 3600

# Further settings of chubbyd, such as lease-ms: 1000. `man chubbyd` lists them.
# For ChubbyLongWait and ChubbyLongHold, add wait-alert-directories: "/ls/local/a,/ls/local/b".
# With more than 5,000 sessions, add stop-wait-standbys: "yes".
settings: {}

# Gateways for HTTP and ZooKeeper clients.
gateway:
  enabled: false
  replicas: 2
  # Enables the HTTP API at https://claims.NAMESPACE.svc:7480: the name of a Secret whose key
  # `secrets` has lines NAME DIRECTORY SECRET.
  httpSecret: ""
  # Serves ZooKeeper clients at zookeeper.NAMESPACE.svc:2181.
  zookeeper: true
  # ZooKeeper clients need a certificate from the cell's CA. Without TLS, only the NetworkPolicy
  # restricts access. The HTTP API always uses TLS.
  tls: true
  # Enables SASL: the name of a Secret whose key `users` has lines NAME = PASSWORD.
  saslSecret: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  # Further settings, such as max-connections: 20000. `man chubbyd-gateway` lists them.
  settings: {}

networkPolicy:
  enabled: true
  # Who may reach the replicas and gateways, beside the cell's namespace and the applications.
  clientsFrom: []
  # Who may read the metrics.
  metricsFrom:
    - namespaceSelector:
        matchLabels: {kubernetes.io/metadata.name: monitoring}

# A PodMonitor and the alert rules, if the cluster has the Prometheus operator.
monitoring:
  enabled: true
  # The labels by which your Prometheus selects them.
  labels: {}
  # Serves the replicas' metrics and status page with TLS, and only to callers with the role `look`.
  # The PodMonitor then uses the certificate in the Secret chubby-monitoring.
  tls: false

# A pod in which an administrator runs the command line tool.
desk:
  enabled: true
