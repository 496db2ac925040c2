# docs/operating/helm.md explains the chart. values.schema.json rejects unknown keys.

image:
  # Required, such as images.example.com/rollcall.
  repository: ""
  # In quotes, since YAML changes numbers such as 0123456. Empty: the version of the chart.
  tag: ""
  # Such as sha256:4f09...; replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# Begins the name of each object. Empty: the release's name, with "-rollcall" unless it contains that. Never change it.
fullnameOverride: ""
# Only for the names in certificates, and those by which the web port may be called.
clusterDomain: cluster.local
# Set this if the pods have IPv6 addresses.
ipv6: false
# For all objects and pods, and cert-manager's Secrets. No selector has them, so they may change. Claims have their own.
commonLabels: {}

# The number of voters: 1, 3 or 5. Their ids are a, b, c and so on.
members: 3
# Ids to skip, because `rollcall cluster remove` has used them up.
removedMembers: []
# Such as [{ name: r1, zone: eu-west-1a }]. A name begins with "r". An entry may also have a nodeSelector.
readReplicas: []

# Whether two voters may share a node, and whether zones may be uneven. With "required", a pod waits until it fits.
spread:
  nodes: preferred
  zones: preferred

# The volume of each member.
storage:
  size: 10Gi
  # Empty: the default class.
  className: ""
  # For new claims. Like size and class, they change only with new StatefulSets.
  labels: {}
  annotations: {}

# The memory limit is the member's budget, and Kubernetes requests as much. A processor limit would delay heartbeats.
resources:
  requests: { cpu: 500m }
  limits: { memory: 1Gi }

# Further keys of member.yaml, such as { clusterName: eu, log: { level: debug } }: docs/reference/configuration.md.
config: {}
# Secrets to mount at /etc/secrets/NAME, for the files that `config` and `auth` name.
secrets: []
# These apply to the members and read replicas. Gateway, sync and jobs have their own.
env: []
podLabels: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
# As in a pod. The mounts are those of Rollcall's container.
extraVolumes: []
extraVolumeMounts: []
extraContainers: []
initContainers: []
# The gateway has the same account.
serviceAccountAnnotations: {}

# For all pods. On OpenShift the three ids are left out, since it assigns its own.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
# For the chart's own containers. Unless a key here says otherwise, they have a read-only root, no capabilities, and no
# privilege escalation.
containerSecurityContext: {}

tls:
  # "cert-manager", or "secrets" that you create from the files of `rollcall init`.
  source: cert-manager
  certManager:
    # cert-manager renews a certificate after two thirds of this time.
    duration: 2160h
    # Each gets the identity cert:NAME, in the Secret FULLNAME-client-NAME.
    clients: [operator]
    # Further names in the members' certificates, such as that of a load balancer. The web port accepts them too.
    dnsNames: []
    ipAddresses: []
    # Your own issuers, such as { name: members, kind: ClusterIssuer, caSecret: members-ca }. The key ca.crt of that
    # Secret has the CA with its chain. Empty: the chart creates a CA.
    memberIssuer: {}
    clientIssuer: {}

auth:
  enforce: true
  # The chart adds cert:rollcall-helm, for its jobs.
  administrators: [cert:operator]
  # As auth.jwt of member.yaml.
  jwt: []
  # Company login, which an issuer turns on. Also accepts scopes, nameClaim, groupsClaim, requiredClaims, parameters
  # and hours.
  oidc:
    issuer: ""
    clientId: ""
    # The Secret with the key that signs logins, and the name of that entry.
    existingSecret: ""
    keyKey: key
    # The entries with the client secret and the provider's CA. Empty: there is none.
    clientSecretKey: ""
    caKey: ""

# Each voter writes backups to a second volume.
backup:
  enabled: false
  every: 6h
  keep: 28
  size: 10Gi
  className: ""
  labels: {}
  annotations: {}
  # A claim with ReadWriteMany that all voters share instead.
  existingClaim: ""

# For clients: the ports 7400 and 7403, and 53 with config.listen.dns.
service:
  type: ClusterIP
  annotations: {}
  # Who may call a LoadBalancer, such as [10.0.0.0/8]. Empty: everybody.
  loadBalancerSourceRanges: []
  # With "Local", members and networkPolicy.from see the address of a caller from outside. Empty: "Cluster".
  externalTrafficPolicy: ""
  # Such as { clients: 30740, https: 30743 }. Kubernetes chooses the others.
  nodePorts: {}

# For the web UI and the HTTP API.
ingress:
  enabled: false
  host: ""
  className: ""
  # The Secret with the certificate for browsers. Empty: the controller's default certificate.
  tlsSecret: ""
  annotations:
    nginx.ingress.kubernetes.io/backend-protocol: HTTPS

# Only members reach the port for members.
networkPolicy:
  enabled: true
  # Who reaches the other ports, as `from` of a NetworkPolicy. Empty: everybody.
  from: []

# For the Prometheus operator.
prometheus:
  enabled: false
  # The labels by which your Prometheus selects PodMonitors and PrometheusRules.
  labels: {}
  interval: 30s
  alerts: true

gateway:
  enabled: false
  replicas: 2
  # Keys of the gateway's file. It needs `services`, and `callers` or `anonymous`.
  config: {}
  # Whether callers may register instances of these services.
  register: false
  service:
    type: ClusterIP
    annotations: {}
    loadBalancerSourceRanges: []
    externalTrafficPolicy: ""
    # Such as { calls: 30744 }.
    nodePorts: {}
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 512Mi }
  secrets: []
  env: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  initContainers: []

sync:
  enabled: false
  replicas: 2
  # As in the sync's file.
  registries: {}
  # Set this for one upgrade after a restore: `rollcall sync --take-over`.
  takeOver: false
  serviceAccountAnnotations: {}
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { memory: 512Mi }
  secrets: []
  env: []
  podLabels: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
  extraVolumes: []
  extraVolumeMounts: []
  extraContainers: []
  initContainers: []

# One `rollcall notify` for each entry. It needs a name and a target:
#   - name: shop
#     # The Secrets with the URLs. The default key is "url".
#     slack: [{ secret: shop-slack }]
#     alertmanager: [{ secret: alertmanager, key: first }]
#     # Without these two: all services, and the members.
#     namespace: shop
#     services: ["pay*"]
#     severity: warning
#     args: [--repeat=12h]
#     # Keeps the record of what was sent when the pod is replaced.
#     existingClaim: notify-shop
# As for the sync, an entry may also have resources, secrets, env, podLabels, podAnnotations, nodeSelector, tolerations,
# affinity and priorityClassName. Without an affinity, it prefers a node that has no member.
notifiers: []

# The hooks that check an upgrade and replace the pods.
jobs:
  # How long they wait for one member.
  waitSeconds: 600
  resources:
    requests: { cpu: 50m, memory: 128Mi }
    limits: { memory: 256Mi }
  # A sidecar would keep a Job from ending.
  podLabels:
    sidecar.istio.io/inject: "false"
  podAnnotations:
    linkerd.io/inject: disabled
  # Empty: those of the members.
  nodeSelector: {}
  tolerations: []

repair:
  # The id of a voter. STOPS ALL MEMBERS, and starts a pod with the volumes of this one.
  member: ""
  # Needs glibc, libstdc++ and tar.
  image: debian:stable-slim
