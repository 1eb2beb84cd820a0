# Nodes of the cluster; all of them are broker and controller. Three survive the loss of any one. Drain a node before you remove it.
replicas: 3

image:
  repository: klamm # where you have pushed the image of the release
  tag: "" # the version of the chart

# Keys of server.properties, such as num.partitions: 6. They override what the chart sets.
# For tiered storage, set remote.log.storage.system.enable and the rsm.config keys here, and the credentials in env.
config: {}
configEscaped: false # true if you have escaped the values of every config as in a properties file

# Further variables of the container, as in a pod. KAFKA_* sets keys of server.properties, also from secrets.
env: []

# Further volumes of the nodes, and where their container mounts them.
volumes: []
volumeMounts: []

# The nodes' account: create, name and annotations. By default the chart creates one with the name of the release.
serviceAccount: {}

rack:
  enabled: true # a node's rack is the zone in its pod's labels, which Kubernetes sets from 1.35 on
  nodeLabel: "" # reads this label of the machine instead, such as topology.kubernetes.io/zone; creates a ClusterRole

# Refuses an upgrade that would stop a node while another one is down.
upgradeCheck: true
upgradeHook: false # also checks that in a Job before each sync or rollback. Set it under Argo CD; creates a Role

storage:
  size: 20Gi
  className: "" # the default class of the cluster
  # A second, small volume for the write-ahead log. It nearly doubles what a network volume takes in small batches.
  wal:
    size: "" # such as 8Gi; empty means no such volume
    className: "" # storage.className

resources:
  requests: {cpu: 500m, memory: 1Gi}
  limits: {memory: 2Gi}

tls:
  # A secret with the certificate of the nodes. Without one, records and passwords are sent in the clear.
  secret: ""
  keystore: tls-combined.pem # its file with the private key and the certificate chain; PEM, PKCS12 or JKS
  truststore: ca.crt # its file with the authorities that are trusted
  principal: CN=klamm # the subject of the certificate. Whoever has such a certificate is a node of the cluster
  # A secret with the same two files for the services below. Its certificate must have another subject, or they would be nodes.
  servicesSecret: ""
  clientAuth: "" # whether clients need a certificate: required, requested or none. Without a value, only if they do not log in
  issuer: {} # of cert-manager, such as {name: klamm-ca, kind: Issuer}. It then writes tls.secret and tls.servicesSecret

# A first install must say who may use the cluster: by sasl.secret, by client certificates, or by networkPolicy.clients.
insecure: false # true admits every pod instead

sasl:
  # A secret with a key "password". Clients then log in with SCRAM-SHA-512, and a new cluster has this user from the beginning.
  secret: ""
  user: admin

# Access for clients outside Kubernetes: a Service for each node, such as klamm-1-external, and klamm-bootstrap-external.
external:
  enabled: false
  type: NodePort # or LoadBalancer
  # Where clients reach the Services, such as klamm-{node}.example.com. {node} stands for the node's id, or for "bootstrap".
  # Without a host, a node advertises its loadBalancerIP or, with NodePort, the IP address of its machine.
  host: ""
  annotations: {} # of all these Services, also with {node}
  externalTrafficPolicy: Cluster # Local keeps the clients' addresses, but only a node's own machine answers
  tls:
    secret: "" # a certificate for the external hosts. Without one, the certificate in tls.secret must have them
    keystore: tls-combined.pem
  insecure: false # allows access without TLS, or without logins and client certificates

  # For NodePort.
  nodePort: 30090 # of the bootstrap Service. Node 1 has the next port, and so on
  nodePortRange: 30000-32767 # what your Kubernetes allows

  # For LoadBalancer.
  port: 9092
  loadBalancerClass: ""
  loadBalancerSourceRanges: [] # who may connect, such as 192.0.2.0/24; empty for everybody
  allocateLoadBalancerNodePorts: true # false if the load balancers send straight to the pods

  # Values of single Services: host, annotations, nodePort or port, loadBalancerIP, and advertisedPort for a proxy in front.
  bootstrap: {}
  nodes: {} # by id, such as {1: {host: a.example.com}}

# The services. Each is a Deployment with a Service of the same name, such as klamm-registry, and they find each other.
# With sasl.secret, their users log in as users of the cluster. With tls.secret, they serve HTTPS.
# Each also takes serviceAccount, volumes, volumeMounts, pod and podLabels, for its own pods.
registry: # port 8081
  enabled: false
  replicas: 1
  config: {} # keys of its own file, without the prefix klamm.registry.
  env: []
  sasl: {} # its own user, as in sasl above, which a new cluster gets with the service's role. Without one it is sasl.user
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
connect: # port 8083
  enabled: false
  image: {} # its own repository or tag, such as an image with Java and plugins
  ingest: # the Service klamm-ingest, for the OTLP and syslog sources
    ports: [] # as in a Service, such as {name: syslog, port: 514, targetPort: 5514, protocol: UDP}
    type: ClusterIP
    annotations: {}
    loadBalancerSourceRanges: []
    from: [] # who may send, besides networkPolicy.clients
  replicas: 1
  config: {}
  env: []
  sasl: {}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 1Gi}
sql: # port 8088, and 5433 for the Postgres protocol
  enabled: false
  replicas: 1
  config: {}
  env: []
  sasl: {}
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 2Gi}
rest: # port 8082; a client stays with one pod, which has its consumer instances
  enabled: false
  replicas: 1
  config: {}
  env: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}
scheduler: # delivers delayed records; port 9030 has its health and metrics
  enabled: false
  replicas: 1
  config: {}
  env: []
  sasl: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 1Gi}
mirror: # copies other clusters; port 9031 has its health and metrics
  enabled: false
  replicas: 1
  # Secrets with the passwords and trust stores of the sources. Each is mounted at /etc/klamm/sources/NAME, and a mirror refers
  # to a key as ${dir:/etc/klamm/sources/NAME:KEY}.
  secrets: []
  config: {}
  env: []
  sasl: {}
  resources:
    requests: {cpu: 250m, memory: 256Mi}
    limits: {memory: 1Gi}
console: # port 9021; one pod, as it keeps its users' sessions in memory
  enabled: false
  config: {}
  env: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# Who may do everything besides the nodes and sasl.user, such as User:CN=operator.
superUsers: []

networkPolicy:
  # Only nodes reach the ports for nodes, and only the kubelet the admin listener. Without TLS, nothing else protects them.
  enabled: true
  clients: [] # who may connect to port 9092 and to the services, as in "from" of a NetworkPolicy; empty for everybody
  external: [] # who may connect to the external listener; empty for everybody
  metrics: [] # who may read the admin listener, such as Prometheus; empty for nobody

# ServiceMonitors and alerts for the Prometheus Operator. Also list Prometheus in networkPolicy.metrics.
monitoring:
  enabled: false
  labels: {} # by which your Prometheus selects them, such as release: kube-prometheus-stack
  alerts: true
  secret: "" # with sasl.secret and services: the keys username and password of a user who may describe the cluster

# required: nodes never share a machine, so the cluster needs as many machines as nodes. preferred: they may, for tests.
antiAffinity: required

# Further fields of the pods, such as nodeSelector, tolerations, topologySpreadConstraints, priorityClassName or imagePullSecrets.
# volumes, initContainers and containers are added to the chart's. The fields of affinity and securityContext replace the chart's one by one.
pod: {}
podAnnotations: {}
podLabels: {} # of all pods
