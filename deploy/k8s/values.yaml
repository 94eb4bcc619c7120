# The defaults are a trial cluster that fits on one node, like overlays/small. For a real one, add values-production.yaml.
# Objects have fixed names, so install one release per namespace.

image:
  repository: weir
  tag: "" # the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # [{name: registry}]

# The cluster's UUID (uuidgen, in lower case). Never change it. Required with cert-manager; the job generates one if it is empty.
clusterId: ""

certificates:
  # job: a Job creates a CA and stores certificates in Secrets. Every upgrade renews those that expire soon.
  # cert-manager: its CSI driver issues one certificate per pod.
  issuer: job
  # More DNS names under which clients reach the brokers.
  extraNames: []
  # Lets the Job replace a lost CA, which locks out clients until they have the new one. The failed Job's log gives the value.
  replaceCa: ""
  # Replaces the CA of a running cluster, in three upgrades: add, switch and remove.
  caStep: ""

# true: a broker's zone is the label topology.kubernetes.io/zone of its node, pods must spread over zones, and no two brokers or
# controllers share a node. false: brokers get the made-up zones a, b and c, so one failure can take all replicas of a shard.
# Only true needs a ClusterRole, to read nodes.
multiZone: false

# For every pod and every container. These are merged into the chart's own, which meet the Pod Security Standard "restricted".
# Any IDs work. Where the cluster assigns them, as OpenShift does, set all three to null.
podSecurityContext: {runAsUser: 7311, runAsGroup: 7311, fsGroup: 7311}
securityContext: {}

# stdout: brokers and controllers also print the audit trail, one JSON object to a line, for your log collector.
audit: {stdout: false}

# The proxy through which the controllers and the console reach identity providers (docs/operating/single-sign-on.md).
#   {url: "http://proxy.example:3128", noProxy: [.svc, .corp.example]}
proxy: {}

# Labels for every object and pod. The chart reserves app.kubernetes.io/name, instance, component and part-of.
commonLabels: {}

# true: the selectors and the readiness probe of 0.3.0. false: selectors also name the release, and weir-api has only brokers that serve.
# `helm install` chooses false, and `helm upgrade` keeps what runs. `helm template` and Argo CD cannot see that, and choose true: there,
# set false for a new cluster, or one that began with false. Never change it for a running cluster.
# legacySelectors: false

# The Service weir-api, for AWS clients. It takes type, annotations, nodePort, externalTrafficPolicy, loadBalancerClass and
# loadBalancerSourceRanges. With NodePort or LoadBalancer, the NetworkPolicy admits any address to its port.
service: {}

# An Ingress for it. Tell your controller that the backend speaks HTTPS, and allow bodies of 16 MiB.
ingress:
  enabled: false
  host: ""
  className: ""
  tlsSecretName: ""
  annotations: {}

# Kafka's protocol, with TLS and SASL (docs/using/kafka.md). Pods begin at weir-kafka.NAMESPACE.svc:9092.
kafka:
  enabled: false
  # Clients connect to every broker, so for those outside the cluster each gets a Service, broker-N-kafka. Choose one form:
  #   {domain: kafka.example.com}                      load balancers; point broker-N.kafka.example.com at each, port 9092
  #   {host: node.example.com, firstNodePort: 30092}   node ports; broker N has the Nth port from that one
  # The certificates get these names, and the NetworkPolicy admits any address to that listener. Both forms take annotations, in which
  # %h is the pod's name, and externalTrafficPolicy. The first also takes loadBalancerClass and loadBalancerSourceRanges.
  outside: {}

# Each of the six components also takes nodeSelector, tolerations, priorityClassName, podAnnotations, podLabels, and for a
# certificate of your own or a directory target:
#   extraVolumes: [{name: lake, persistentVolumeClaim: {claimName: lake}}]
#   extraVolumeMounts: [{name: lake, mountPath: /srv/lake}]
# `config` takes the keys of docs/reference/configuration.md.
controller:
  initialReplicas: 3 # 1, 3 or 5; as for brokers, but another number needs a membership change
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 256Mi}
  storage: {size: 1Gi, className: ""}
  # Each of these bytes may take 2.5 of memory. A cluster that was installed without them may hold more, and gets them only by `config`.
  quotas: {topics-bytes: 32MiB, queues-bytes: 16MiB, tables-bytes: 16MiB}
  config: {} # {region: eu-west-1, account-id: "123456789012"}

broker:
  # Set `replicas` to scale, and drain brokers before you lower it. Without it, `helm upgrade` keeps the number that runs, and
  # a first `helm install`, `helm template` and Argo CD use this one.
  initialReplicas: 3
  resources:
    requests: {cpu: 100m, memory: 384Mi}
    limits: {memory: 384Mi}
  storage: {size: 5Gi, className: ""}
  config:
    disk-reserve: 256MiB
    connections-max: 1024

delivery:
  replicas: 2
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 2Gi}
  config: {}

analyst:
  replicas: 2
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 2Gi}
  config: {}

# Idle until the cluster has an archive (docs/operating/archive.md).
archivist:
  replicas: 2
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}
  config: {}

# For targets with --worker-credentials, by their names (docs/reference/delivery-targets.md). A Secret has a file like
# ~/.aws/credentials under the key "credentials". A role must trust system:serviceaccount:NAMESPACE:weir-worker.
#   lake: {endpoint: "https://store.example:9000", secretName: lake-keys}
#   archive: {endpoint: "https://s3.eu-west-1.amazonaws.com", roleArn: "arn:aws:iam::123456789012:role/weir",
#             stsEndpoint: "https://sts.eu-west-1.amazonaws.com", audience: sts.amazonaws.com}
storeCredentials: {}

# Archives all streams, queues and topics (docs/operating/archive.md). `target` is a name in storeCredentials. A Job applies this at
# each upgrade; taking it out changes nothing.
#   {target: archive, bucket: weir, prefix: prod, region: eu-west-1, pathStyle: false, lag: 10s, keep: 7d}
# A new archive also needs `recoveryKey: weir-public-...`, which `weirctl archive key create recovery.key` prints.
# With `standby: b`, a new cluster becomes the standby b of that archive instead (docs/operating/standby.md).
archive: {}

# A set-up file, which a Job applies at each installation and upgrade (docs/using/setup-files.md):
#   --set-file setup.file=weir.yaml --set-file 'setup.files.sql/minutes\.sql=sql/minutes.sql'
# `files` are those that it names, by their paths. They go into a ConfigMap, so give secrets as variables, which are the keys of the
# Secret `secretName`. `options` are those of weirctl apply, and also count when a rollback applies an earlier file.
setup: {}

# The web console. With an Ingress, also name its addresses: config: {trusted-proxies: 10.0.0.0/8}
console:
  replicas: 1 # more need sticky sessions
  service: {} # as above
  ingress: {enabled: false} # as above; the backend speaks HTTP
  # Single sign-on (docs/operating/single-sign-on.md). A Secret has the key "client-secret", and a ConfigMap the key "ca.crt";
  # both are optional. The other oidc- keys go into config.
  #   {issuer: "https://login.example", clientId: weir-console, roles: [platform=admin], secretName: weir-oidc, caConfigMap: login-ca}
  oidc: {}
  # The lines of a price list, for the costs on the page Usage (docs/operating/usage.md): "currency,EUR\nshard_hour,0.01"
  priceList: ""
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 1Gi}
  config: {}

# A pod with weir, weirctl and an administrator's certificate. Needs the issuer "job".
tools: true

# Admits clients from inside the cluster only, and metrics requests from monitoring.namespace only.
networkPolicy: true

monitoring:
  namespace: monitoring
  # A ServiceMonitor and a PodMonitor for the Prometheus operator.
  monitors: false
  # A PrometheusRule with Weir's alerts.
  rules: false
  # Labels for these three, by which your Prometheus selects them.
  labels: {}
