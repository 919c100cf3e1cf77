# docs/how-to/run-on-kubernetes.md is the guide to this chart.

# disk: a StatefulSet whose pods store the images on their own volumes.
# bucket: a Deployment on the bucket in config.storage.storageDriver.
# cache: a Deployment or a DaemonSet of cache nodes for a registry that runs elsewhere or in another release.
mode: disk
replicaCount: 3  # At least 3 on disks.

image:
  repository: hansa
  tag: ""     # Default: the chart's appVersion.
  digest: ""  # If set, it replaces the tag.
  pullPolicy: IfNotPresent
imagePullSecrets: []
fullnameOverride: ""
clusterDomain: cluster.local
commonLabels: {}  # For all objects and pods of the chart. No selector uses them.

# Hansa's configuration (docs/reference/configuration.md). The chart adds the addresses, the paths and the logins.
# Keep secrets out of it: write ${env:NAME} or ${file:PATH}, and supply them with envFrom or extraVolumes.
config:
  extensions:
    metrics: {enable: true}
    search: {enable: true}
    ui: {enable: true}

disk:
  # Kubernetes refuses later changes of these two. To enlarge the volumes, edit their PersistentVolumeClaims.
  size: 50Gi
  storageClass: ""   # Default: that of the cluster. It must provide block or local storage, not NFS.
  # How many pods store each blob: all, or a number from 2 to replicaCount. Empty leaves it to `hansa cluster replicas`.
  blobReplicas: ""
  # The label of the pods that names their zone, such as topology.kubernetes.io/zone, which Kubernetes 1.35 copies from
  # their nodes. The pods, the replicas of each blob and the voters of etcd are then spread over the zones.
  zoneLabel: ""
  # cluster.route. Most clients, including the kubelet, cannot follow a redirect to the name of a pod.
  route: local
  scaleDownFrom: 0   # To lower replicaCount, drain the last pods first, and then set this to the current count.
  jobPod: 0          # The number of the pod whose volume the Jobs for teams and backups share, on its machine.
  maintenance: false # Start the pods without Hansa, for commands that need a stopped server.

bucket:
  cache: {}  # The emptyDir of the cache. A sizeLimit must exceed config.storage.cacheSize (10GiB).

cache:
  existingSecret: ""  # Required in this mode. Its key "join-url" holds the URL from `hansa cache create`.
  volume: {}          # The emptyDir of the cache. A sizeLimit must exceed config.storage.cacheSize (10GiB).
  # One cache node on each worker, in the worker's own network (docs/how-to/distribute-large-models.md). The caches
  # leave a fifth of each disk free. replicaCount, antiAffinity and podDisruptionBudget do not apply.
  daemonSet:
    enabled: false
    # The process on this port receives pull secrets. It therefore needs tls.existingSecret, with a certificate for
    # localhost and the key ca.crt, or else a number below 1024, for which Hansa runs as root.
    port: 5050
    containerd:
      # URLs of the registry, with the hosts that images name, such as https://registry.example. For each, a pod
      # installs a hosts.toml on its worker, and removes it when it stops.
      registries: []
      configPath: /etc/containerd/certs.d  # The registry.config_path of containerd.

# A hook generates each of the next two Secrets once, unless you name your own. The chart requires your own if it is
# rendered without access to the cluster, as by Argo CD, because it would generate new ones every time.
clusterSecret:
  existingSecret: ""
  key: secret      # The key of the Secret whose value the pods use. It needs at least 32 characters.
  acceptedKey: ""  # A second key whose value they accept during a rotation.
logins:
  # A password file with the administrator "admin" and the reader of the metrics "prometheus". Without it, `config`
  # needs other logins or an anonymousPolicy.
  enabled: true
  existingSecret: ""  # Needs the key "htpasswd", and for the ServiceMonitor "metrics-user" and "metrics-password".

tls:
  existingSecret: ""  # A Secret of the type kubernetes.io/tls. With it the pods serve HTTPS.

service:
  type: ClusterIP
  port: 5000
  annotations: {}
  nodePort: 0                   # Default: Kubernetes chooses one.
  externalTrafficPolicy: ""     # With Local, the pods see the addresses of the clients.
  loadBalancerSourceRanges: []

# The addresses or ranges of the gateway or the ingress controller, whose X-Forwarded-For then names the client in
# limits, conditions and logs. Every pod in such a range can claim any address, so the chart trusts none by default.
trustedProxies: []

# http.limits.bandwidth: the rate at which one pod can send, such as 10Gbit/s or 500MB/s. With it, the first workers of
# a rollout finish first, and pushes stay quick. The chart cannot know the rate, so by default nothing is paced.
bandwidth: ""

# A route of the Gateway API. With tls.existingSecret, add a BackendTLSPolicy to extraObjects.
httpRoute:
  enabled: false
  parentRefs: []  # The Gateways, such as {name: public, namespace: gateway, sectionName: https}.
  hostnames: []   # The names of the registry.
  scheme: https   # That of the Gateway's listener. For an unusual port, set config.http.externalUrl.
  # The limit for a whole request. A layer can take hours, and Hansa ends a stalled transfer itself. Leave it empty for
  # a gateway that refuses routes with timeouts, and raise that gateway's own limit.
  timeout: 24h
  annotations: {}

ingress:
  enabled: false
  className: ""
  host: ""
  extraHosts: []  # Further names of the registry. The certificate in tlsSecret must have them too.
  tlsSecret: ""
  annotations: {}  # Lift the controller's limits on the size and the time of a request, because layers are large.

# Only the pods of this release may reach the ports of the members and of etcd. Outgoing connections are not limited.
networkPolicy:
  enabled: false
  from: []  # The peers that may reach the registry's port, including the gateway and Prometheus. Default: everyone.

# A Job runs `hansa apply` after each installation and upgrade (docs/how-to/manage-teams-and-backups-on-kubernetes.md).
teams:
  file: ""  # The text of the file, as from --set-file teams.file=teams.yaml.
  args: []  # Further options of the command, such as --confirm.
  # The remaining keys apply only to the Job. On a bucket, it also has those of the pods.
  env: []
  envFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  resources: {}  # Default: small requests on disks, and those of the pods on a bucket.

# A CronJob runs `hansa backup` (docs/how-to/manage-teams-and-backups-on-kubernetes.md).
backup:
  enabled: false
  schedule: "17 2 * * *"
  timeZone: ""       # Default: that of the Kubernetes cluster.
  keep: 14           # Generations.
  destination: ""    # A URL such as s3://backups/registry?region=eu-central-1, or a path. Default: /backup/hansa.
  existingClaim: ""  # A PersistentVolumeClaim, which is mounted at /backup.
  # Ends a run, so that it cannot block the following ones. The next run continues with the remaining blobs.
  activeDeadlineSeconds: 82800
  # A Job restores from the destination into a new registry, which must be stopped.
  restore:
    enabled: false
    args: []  # Options of `hansa restore`, such as --credentials=suspend.
  # The remaining keys apply only to the Jobs, as those of `teams` do.
  serviceAccount: ""  # An existing one, for example with a cloud role for the destination. Default: that of the pods.
  env: []
  envFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  resources: {}

monitoring:
  labels: {}  # For the ServiceMonitor and the PrometheusRule, so that your Prometheus selects them.
  serviceMonitor:
    enabled: false
    interval: 30s
    tlsConfig: {}  # Required with tls.existingSecret.
  alerts:
    enabled: false
    labels: {}  # For each alert, so that Alertmanager can route it. An alert keeps its own severity.
    # The URL under which docs/how-to/runbook.md is found, such as https://git.example/hansa/blob/v0.1.0.
    # Default: this version in the repository that `sources` of Chart.yaml names, if it names one.
    runbookBaseUrl: ""
  dashboard:
    enabled: false
    labels: {grafana_dashboard: "1"}

# A CPU limit also limits the number of threads. On disks, a memory limit includes etcd and should be 512Mi or more.
resources:
  requests: {cpu: 250m, memory: 512Mi}

# For a Deployment, that is, on a bucket and for cache nodes. It replaces replicaCount, unless that is 0.
autoscaling:
  enabled: false
  minReplicas: 2
  maxReplicas: 6  # With antiAffinity: required, each pod needs a machine.
  targetCPUUtilizationPercentage: 80
  behavior: {}

# Whether the pods must be on different machines: required, preferred or none. `affinity` replaces this rule.
antiAffinity: required
affinity: {}
nodeSelector: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""
checks:
  # Before an upgrade or a rollback, a Job tries the new image and configuration, and asks the members whether it is safe.
  job: true
  # A ValidatingAdmissionPolicy refuses to remove pods on disks without disk.scaleDownFrom. Creating it needs rights
  # for the whole cluster. With auto, it exists if the chart is rendered offline for Kubernetes 1.30 or later.
  # Unless this is false, a second one keeps a rollback to a revision of chart 0.1.0 from changing the generated Secrets.
  admissionPolicy: auto
podDisruptionBudget:
  enabled: true
# Covers cluster.stopDelay (5 s), open uploads (15 s), http.shutdownTimeout (30 s) and the stop of etcd (10 s).
terminationGracePeriodSeconds: 70

serviceAccount:
  existing: ""     # The name of your own. By default the chart creates one without permissions.
  annotations: {}  # For example eks.amazonaws.com/role-arn.
  # Mounts the token of the account beside the cluster's CA in /var/run/secrets/kubernetes.io/serviceaccount. The
  # chart also does so if `config` names that token.
  mountToken: false
podAnnotations: {}
podLabels: {}
env: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []   # They also run in each Job that reads the configuration.
extraContainers: []
extraObjects: []     # Further objects, each as a map or as text. Both are rendered as templates.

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
