# docs/kubernetes.md and docs/reference/chart.md explain these values. values.schema.json refuses unknown ones.

# For `condition: kaas.enabled` in a parent chart. It has no default, which would override the parent's tags.
# enabled: true

# Build the image with `make image IMAGE=NAME:TAG`, and load it into your nodes or push it to your registry.
image:
  repository: kaas
  # Empty: the chart's appVersion.
  tag: ""
  # sha256:... Takes the place of the tag.
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Replaces "kaas" in the label app.kubernetes.io/name and in the default prefix below. Each copy of this chart in one
# parent needs its own. It cannot change after the installation.
nameOverride: ""

# The prefix of all object names. Empty: the release name, with "-kaas" unless it contains "kaas".
fullnameOverride: ""

# Empty: this cluster takes the resources without the label kaas.io/cluster. Otherwise it takes those whose
# label has this value. It cannot change after the installation.
clusterName: ""

# Further namespaces whose topics, users and schemas this cluster takes. They must exist. ["*"] means all.
watchNamespaces: []

# The prefixes of names that each watched namespace owns. Its resources name only topics, subjects, users, groups and
# transactional ids below them. The key "*" stands for every namespace, and {namespace} for its
# name. The prefix "*" trusts a namespace with the whole cluster.
# For example: {team-a: [payments, billing.], "*": ["{namespace}."]}
namespacePrefixes: {}

# The DNS domain of the Kubernetes cluster, for advertised addresses.
clusterDomain: cluster.local

# name:               lower-case letters, digits and "-"; at most 15 characters
# port:               1024 or above
# type:               internal (default), nodePort, loadBalancer, or clusterIP for a gateway or proxy in front
# authentication:     none, tls (client certificates), or one or a list of the SASL logins scram-sha-512,
#                     scram-sha-256, plain, oauth and service-account. The default is none, but a listener for clients
#                     outside the Kubernetes cluster has no default.
# tls:                encrypts the listener. It needs secretName or issuerRef.
#   secretName:         a Secret with tls.crt and tls.key
#   issuerRef:          {name, kind, group} of a cert-manager issuer, for which the chart creates a Certificate
#   dnsNames, ipAddresses: further names for that Certificate
#   clientCASecret:     a Secret whose ca.crt signs client certificates
#   clientAuth:         required (default with clientCASecret) or requested
# oauth:              jwksUrl, issuer and audience of the tokens, and usernameClaim (default sub). For
#                     service-account, the defaults are the API server and the audience "kaas".
# advertisedHost:     the host that clients are told. Default for internal: the pod's DNS name; for nodePort: the IP
#                     address of the pod's node; for loadBalancer: loadBalancerIP; for clusterIP: the DNS name of the
#                     broker's Service. {broker} stands for the broker's id, here and in annotations.
# advertisedPort:     the port that clients are told. Default: nodePort for that type, otherwise port. For the type
#                     nodePort, each broker adds its id to it, and to nodePort.
# networkPolicyPeers: who may connect if networkPolicy is enabled. Default for internal, and for clusterIP without
#                     advertisedHost: the pods of this namespace and of watchNamespaces; otherwise everyone.
# For nodePort and loadBalancer: nodePort, annotations, externalTrafficPolicy.
# For loadBalancer: loadBalancerIP, loadBalancerClass, loadBalancerSourceRanges.
# For clusterIP: annotations, in which {broker} is "bootstrap" for the Service or route of all brokers, and:
# bootstrapHost:      a host that leads to any ready broker. It joins the Certificate and gets a TLSRoute.
# tlsRoute:           creates a TLSRoute of the Gateway API for each broker. It needs tls, advertisedHost and advertisedPort.
#   parentRefs:         the Gateways, each {name, namespace, sectionName}
#   apiVersion:         default: the newest that the API server has, and gateway.networking.k8s.io/v1 for `helm template`
#   labels, annotations: of the routes
listeners:
  - name: plain
    port: 9092

# Port 8080 of both pods, which has /metrics and, on brokers, the web console at /console/ (docs/console.md).
# The probes need no login. Without authorization.enabled or basicAuthSecret, every pod that reaches the port sees the
# whole console. With authorization.enabled, callers log in with a Kafka user's password and see what
# its ACLs allow, also through `kubectl port-forward`. Set tlsSecret to protect the passwords.
# In config, http.console.enable: false turns the console off, and http.console.messages.enable: true shows messages.
http:
  # A Secret with tls.crt and tls.key. Empty: no TLS.
  tlsSecret: ""
  # A Secret with the keys username and password; the password has no comma. Empty: no login.
  basicAuthSecret: ""

# Serves Confluent's REST API for schemas on port 8081 of the release's Service (docs/schemas.md). If any listener
# requires a login, the registry does too, and ACLs apply with authorization.enabled.
schemaRegistry:
  enabled: false
  # The listener whose TLS and networkPolicyPeers it takes. Empty: the first that requires a login, or else the first.
  # Internal listeners come before the others.
  listener: ""

# Enforces the ACLs of KafkaUsers.
authorization:
  # auto: as soon as a listener has logins. To turn it off again, also set authorizer.class.name: "" in config.
  enabled: auto
  # Principals such as User:admin. The clients of a listener without logins are User:ANONYMOUS.
  superUsers: []

# Further keys of server.properties (docs/reference/configuration.md), for example log.retention.hours: 72.
# Quote numbers of more than 15 digits.
config: {}

# Annotates the resources that admin requests create, so that Argo CD shows them and does not prune them.
argocd:
  enabled: false
  # Empty: the release name.
  applicationName: ""
  syncOptions: Prune=false,Delete=false
  compareOptions: IgnoreExtraneous

admin:
  # The same four values as in argocd. One that is set here wins.
  argocd: {}

# All brokers share one claim, which stays after `helm uninstall`. An upgrade can only raise its size.
storage:
  size: 10Gi
  # Empty: the default class. "-": no class, for a volume that you created.
  className: ""
  # Several brokers need ReadWriteMany. Choose it now if you may want them later.
  accessModes: [ReadWriteOnce]
  # A claim of your own, in place of the three values above.
  existingClaim: ""
  # Further volumes, each {name, existingClaim}. A topic chooses among them, and "kaas" above, with spec.storage.
  pool: []

# Continuous backup to a bucket, and tiering (docs/object-storage.md). In config, object.storage.interval.ms and
# object.storage.restore.window.ms set how often a cut is made and how long it stays restorable.
objectStorage:
  # s3://bucket/prefix or azblob://container/prefix, with a prefix for this cluster alone. Empty: no bucket.
  # To give a bucket up, also set object.storage.url: "" in config.
  url: ""
  # The address of a server other than AWS or Azure's public cloud, such as https://minio.example.com:9000.
  endpoint: ""
  # path (host/bucket) or virtual (bucket.host). Empty: path with an endpoint, and virtual for AWS.
  addressingStyle: ""
  region: ""
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or with azure.credentialsKey.
  # Restart the brokers after you change it.
  credentialsSecret: ""
  # For a role in place of the Secret: annotations of the brokers' service account, such as eks.amazonaws.com/role-arn.
  serviceAccountAnnotations: {}
  # A Secret whose ca.crt signs the endpoint's certificate. Empty: the public authorities.
  # With azblob://, it joins the public authorities for all of the broker's outgoing connections.
  caSecret: ""
  # For azblob://, which has no region or addressingStyle.
  azure:
    # The storage account. Leave it and endpoint empty with a connection string.
    account: ""
    # The key in credentialsSecret: AZURE_STORAGE_KEY (if empty), AZURE_STORAGE_SAS_TOKEN or AZURE_STORAGE_CONNECTION_STRING.
    credentialsKey: ""
    # In place of credentialsSecret: an identity with a federated credential for the brokers' service account.
    workloadIdentity:
      clientId: ""
      # Empty: the tenant of the Kubernetes cluster.
      tenantId: ""
  # Lets topics set remote.storage.enable.
  tiering: false
  # Each broker's cache of the records that consumers read from the bucket.
  cache:
    # In Mi or Gi.
    size: 1Gi
    # A volume source on a local disk, such as ephemeral. Empty: an emptyDir.
    volume: {}

# Stops the brokers, and runs a Job that restores the cluster from the bucket into the empty volumes. When it has
# succeeded, upgrade the release with enabled: false.
restore:
  enabled: false
  # Restores the newest cut at or before this time, such as "2026-03-01T10:00:00Z". Empty: the newest cut.
  at: ""
  # For a drill in another namespace: reads the cluster at url, and writes nothing to its bucket.
  copy: false
  # Empty: objectStorage.url.
  url: ""
  # Takes the prefix even from a cluster that still writes to it.
  force: false
  # Goes on without the segments whose objects are missing or corrupt.
  skipDamaged: false

# Copies topics and group offsets from another Kafka or kaas (docs/mirroring.md). In config, mirror.sync.interval.ms sets
# how often topics and group offsets are copied.
mirror:
  # A Secret whose key client.properties has the source's bootstrap.servers and login (docs/reference/client-files.md). Its other
  # keys, such as key stores, are files in /etc/kaas-mirror. A change needs no restart. Empty: no mirroring.
  sourceSecret: ""
  # Regular expressions that match whole names. Empty groups copies no offsets.
  topics: ".*"
  groups: ".*"
  # The same for names that are left out although they match. Empty leaves out none.
  topicsExclude: ""
  groupsExclude: ""
  # How fast each broker may read from the source. 0: no limit.
  maxBytesPerSecond: 0

broker:
  # 0 stops the cluster. A change does not restart the other brokers.
  replicas: 1
  # A broker runs an event loop for each CPU of its limit, or of the node without one.
  resources:
    requests: {cpu: 250m, memory: 512Mi}
    limits: {memory: 1Gi}
  # A clean stop takes at most 25 s.
  terminationGracePeriodSeconds: 40
  # Timing of the probes. Startup and liveness ask /healthz, and readiness asks /readyz.
  startupProbe: {periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 600}
  readinessProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 5}
  livenessProbe: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  env: []
  # Further volumes and mounts, as in a pod's spec. The restore Job gets them too.
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  # The chart adds 30 s for node.kubernetes.io/not-ready and unreachable, unless these cover that taint.
  tolerations: []
  affinity: {}
  priorityClassName: ""

operator:
  # A Lease elects one; the others stand by.
  replicas: 1
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    # Enough for 10,000 topics and 10,000 users.
    limits: {memory: 256Mi}
  terminationGracePeriodSeconds: 30
  startupProbe: {periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 120}
  readinessProbe: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 5}
  livenessProbe: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  env: []
  # For the files that config refers to with ${provider:path:key}.
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  nodeSelector: {}
  # The chart adds 30 s for node.kubernetes.io/not-ready and unreachable, unless these cover that taint.
  tolerations: []
  affinity: {}
  priorityClassName: ""

# On OpenShift the ids 65532 below are left out, so that it assigns its own. auto: if the API server is OpenShift's.
# Set true for `helm template`, which does not ask the server, and false if a SecurityContextConstraints allows these ids.
openShift: auto

# The defaults meet the Pod Security level "restricted". fsGroup lets the broker write to a volume that root owns.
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

podDisruptionBudget:
  enabled: true
  # 1 lets a node drain evict one broker at a time. 0 blocks drains until you delete the pod yourself.
  maxUnavailable: 1

# Limits incoming connections; see networkPolicyPeers above.
networkPolicy:
  enabled: false
  # Who may reach /metrics and the console. Empty: the pods of this namespace.
  metricsPeers: []

# Needs the CRDs of the Prometheus operator. Where the names of topics and groups need a login, the chart adds the
# KafkaUser PREFIX-metrics for Prometheus, which may describe everything.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  # How Prometheus verifies the certificate in http.tlsSecret, for example its ca and serverName.
  tlsConfig: {}

# The alert rules of monitoring/alerts.yaml, for this release. Needs serviceMonitor.enabled.
prometheusRule:
  enabled: false
  labels: {}

# monitoring/dashboard.json as a ConfigMap. It shows every release, so enable it in one.
grafanaDashboard:
  enabled: false
  # Grafana's sidecar finds dashboards by this label.
  labels: {grafana_dashboard: "1"}

# Continuous profiling of the broker, meant for staging.
pyroscope:
  enabled: false
  serverAddress: ""
  applicationName: kaas
  tenantId: ""
  labels: {}
  # Empty: the broker's default types.
  profileTypes: []
  # A Secret with the keys username and password.
  basicAuthSecret: ""
