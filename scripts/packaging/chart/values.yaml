image:
  repository: pharos
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Number of Pharos nodes. Before you scale down, drain and remove each pod that will be deleted.
# If you do not, the upgrade fails and prints the commands.
replicas: 3
# Confirm that you have removed the pods from the cluster. Required to scale down by half or more.
confirmScaleDown: false
# Parallel or OrderedReady.
podManagementPolicy: Parallel
# DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# Name of an existing Secret with the keys admin-password and cluster-secret. If empty, both are generated once.
# If you render the chart without cluster access, as Argo CD does, a Job generates them in the cluster.
existingSecret: ""

# Pharos settings as environment variables. One of these two is required:
#   NACOS_AUTH_ENABLE: true     Clients must log in.
#   PHAROS_AUTH_MODE: observe   Applications without credentials keep working.
# To use an external database, set SPRING_DATASOURCE_PLATFORM (mysql or postgresql), DB_URL_0 and DB_USER here,
# and provide DB_PASSWORD through envFrom.
env: {}
# Secrets and ConfigMaps to load environment variables from. Use this for passwords and keys.
envFrom: []
# URL path prefix of all HTTP endpoints.
contextPath: /nacos
# Scheme of the health probes. Set it to HTTPS if you set PHAROS_TLS_ENABLED.
probeScheme: HTTP
# Serve DNS on port 53 of the Service. Only private addresses can query it, unless you set PHAROS_DNS_ALLOW in env.
dns: false
# Name of an existing ServiceAccount for the pods, such as one with a role that can write backups to S3.
serviceAccountName: ""

service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  # Node port for HTTP. gRPC uses this port plus 1000. If 0, a new NodePort Service uses 30848.
  nodePort: 0
  annotations: {}

# An Ingress for the console and the HTTP API. It does not forward gRPC.
ingress:
  enabled: false
  # Required if the Ingress is enabled.
  host: ""
  # Defaults to the cluster's default IngressClass.
  className: ""
  # Name of a Secret with the TLS certificate for the host.
  tlsSecret: ""
  # The chart turns off the access log of ingress-nginx, because SDKs put tokens in the query string.
  annotations: {}

# A ServiceMonitor for the Prometheus Operator. It scrapes every pod, with the job name NAMESPACE/NAME.
serviceMonitor:
  enabled: false
  # Labels that your Prometheus selects ServiceMonitors by.
  labels: {}
  # Scrape interval, such as 30s. Defaults to the interval of Prometheus.
  interval: ""
  # TLS settings of the scrape, if probeScheme is HTTPS.
  tlsConfig: {}

# The Pharos alert rules as a PrometheusRule. Without the ServiceMonitor, they expect the job name "pharos".
prometheusRule:
  enabled: false
  # Labels that your Prometheus selects rules by.
  labels: {}

# The Pharos dashboard as a ConfigMap, for the Grafana sidecar.
dashboard:
  enabled: false
  # Labels that the sidecar selects dashboards by. If empty, the label is grafana_dashboard: "1".
  labels: {}

# Register the ready endpoints of Kubernetes Services that have the label pharos.sync=true.
sync:
  enabled: false
  # Kubernetes namespaces to watch, or ["*"] for all. Defaults to the release's namespace.
  # Anyone who can edit a Service there can add instances to any service in the group.
  namespaces: []
  # Pharos namespace ID and group of the instances.
  registryNamespace: public
  group: DEFAULT_GROUP
  # Name of a Secret with a Pharos token in the key "token". If empty, an init container uses admin-password to create one.
  existingSecret: ""
  # Name of a Secret with the CA of the Pharos servers in the key ca.crt, if probeScheme is HTTPS.
  caSecret: ""
  resources:
    requests: {cpu: 10m, memory: 64Mi}
    limits: {memory: 256Mi}

# Maintenance mode runs the commands that require a stopped server:
# storage restore, storage migrate, storage reset-password and recover.
maintenance:
  # Stop all pods. The other maintenance values apply only if this is true.
  enabled: false
  # Ordinal of the pod that args and serve apply to.
  pod: 0
  # Run pharos with these arguments as a Job, using the volume and settings of the selected pod.
  args: []
  # Run the Job on an empty temporary volume, and leave the external database unchanged.
  # A trial restore proves that a backup is usable without the data volumes.
  trial: false
  # Start only the selected pod, instead of a Job. The other pods join it when you disable maintenance mode.
  serve: false

storage:
  # Size of each pod's volume. To increase it, expand the claims first; the upgrade prints the commands.
  size: 10Gi
  # Defaults to the cluster's default StorageClass. Do not use NFS.
  className: ""

# A volume for backups that all pods share. Each pod writes to /backups/POD_NAME.
# Without this volume or an S3 bucket in env.PHAROS_BACKUP_TARGET, backups are lost with the data volumes.
# To schedule backups, set env.PHAROS_BACKUP_INTERVAL, for example to 6h.
backup:
  # Create a ReadWriteMany claim of this size. The chart never deletes the claim.
  size: ""
  # Defaults to the cluster's default StorageClass, which might not support ReadWriteMany. NFS is suitable.
  className: ""
  # Name of an existing claim to use instead.
  existingClaim: ""

networkPolicy:
  # Create a NetworkPolicy, as required in namespaces that deny traffic by default.
  # It allows only Pharos pods to reach port 7848, which carries traffic between nodes.
  enabled: false
  # Sources that can reach the client ports, including Prometheus and the Ingress controller. If empty, all sources are allowed.
  from: []
  # Egress rules for health checks, UDP pushes, the database and webhooks. The default allows all destinations.
  # Traffic to other Pharos pods and to DNS is always allowed.
  egress: [{}]

# The memory request covers about 2,000 Dubbo processes with 20 instances and 100 subscriptions each.
# The limit is twice the idle memory for 5,000. For more, see "Sizing" in docs/production.md.
resources:
  requests: {cpu: 100m, memory: 256Mi}
  limits: {memory: 1Gi}

# If your platform assigns user and group IDs, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}

podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
# If empty, pods prefer to run on different Kubernetes nodes.
affinity: {}
# Additional volumes and mounts, such as for TLS certificates.
volumes: []
volumeMounts: []
