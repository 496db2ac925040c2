# Member c of three on this machine: rollcall serve --config cluster-configs/three-members/c.yaml
# Required keys are marked; every other key may be left out and then has its default. Unknown keys are rejected.
# docs/reference/configuration.md adds the type and range of each key.

# Required. This member's name: 1 to 64 of a-z, 0-9 and "-". Never reuse it for another machine or an emptied directory.
memberId: c

# Required. Where this member keeps its log, state and identity. Relative to this file, or to /var/lib/rollcall if that
# is in /etc/rollcall. "~" and environment variables such as ${HOME} are expanded.
dataDirectory: .rollcall/c

# Required. The members that form the cluster, the same in every member's file. Once formed, the cluster keeps its own
# list. Use an odd number: 3 survive the loss of one, 5 of two.
initialMembers:
  # Required. The member's memberId.
  - id: a
    # Required. The address at which the other members reach it.
    peer: 127.0.0.1:7411
    # Required. The address at which clients reach it.
    client: 127.0.0.1:7410
  - id: b
    peer: 127.0.0.1:7421
    client: 127.0.0.1:7420
  - id: c
    peer: 127.0.0.1:7431
    client: 127.0.0.1:7430

# Addresses that this member listens on, host:port; an IPv6 address in quotes: "[::1]:7400".
listen:
  # Required. gRPC for the libraries, the command line and xDS.
  client: 127.0.0.1:7430
  # Required. Connections from the other members.
  peer: 127.0.0.1:7431
  # Required. Metrics of this member (/metrics) and its health (/healthz).
  http: 127.0.0.1:7432
  # The web UI, the HTTP API, Consul's API (also for agents) and the metrics of services (/metrics/services), usually on
  # port 7403. Empty: this port is off. Default: ""
  web: 127.0.0.1:7433
  # Further host names by which clients call listen.web, such as ["registry.example.com"]. The member knows those in
  # initialMembers and in its certificate. Default: []
  webNames: []
  # Load balancers in front of listen.web, such as ["10.0.0.10"]. Consul's API takes the caller's node from their
  # X-Forwarded-For. Default: []
  trustedProxies: []
  # DNS over UDP and TCP, such as 127.0.0.1:7453. Empty: this port is off. Default: ""
  dns: ""
  # The HTTP/2 server on listen.client. Use grpc-js, the slower server of version 0.1, only if a client has trouble, and
  # report that. Default: rollcall
  wire: rollcall

# The name of the cluster, the same in every member's file: 1 to 64 of a-z, 0-9, "_" and "-". Consul's clients see it as
# their datacenter. Default: dc1
clusterName: dc1

# The directory with a file NAME.token for each other cluster that wants a token, relative to this file: see
# docs/operating/several-clusters.md. Default: remote-tokens
remoteTokens: remote-tokens

# Client addresses of a running cluster, such as ["127.0.0.1:7410"]. A member with an empty directory then joins that
# cluster instead of forming one, and takes only its own addresses from initialMembers. The same as --join. Default: []
join: []

# With join: stay a learner (a read replica), which receives the log but does not vote, until an operator promotes it.
# Otherwise the member becomes a voter once it has caught up. Default: false
learner: false

# For machines that may lose their disks, such as pods in Kubernetes. A known member whose directory is empty joins
# again under a new id, such as a.4f09c2d1, and replaces the old one. Otherwise it exits, so that an operator sees the
# loss. Default: false
rejoin: false

# TLS on all ports, off by default: see docs/operating/tls.md. `rollcall init` creates the files. They are PEM, relative
# to this file, and may be renewed while the member runs.
tls:
  # The certificate of this member. It names rollcall://member/ID and the addresses in initialMembers. Default: ""
  certificate: ""
  # The private key of that certificate. Default: ""
  key: ""
  # The authority that signs the certificates of members, and of nobody else. Default: ""
  memberCa: ""
  # The authority that signs the certificates of clients. Default: ""
  clientCa: ""
  # Accept clients that have neither a certificate nor a token. Default: false
  anonymousClients: false
  # Programs on this machine may use plaintext, without a certificate. Turn it off if a proxy or a sidecar forwards
  # connections to this member: these come from this machine too. Default: true
  localPlaintext: true

# Lets a member without TLS listen on addresses other than loopback. Anyone who reaches its ports can then read and
# change everything. A member with TLS also accepts plaintext, which a cluster needs while it moves to TLS.
# Default: false
insecure: false

# Who may do what. The rules themselves are in the cluster: see docs/operating/access.md.
auth:
  # Identities that may do everything, whatever the rules are: cert:NAME, token:NAME, user:NAME, group:NAME,
  # jwt:ISSUER:SUBJECT or anonymous. Default: []
  administrators: []
  # Always enforce permissions, also after a loss of all data. Needs an administrator with a certificate or JWT.
  # Default: false
  enforce: false
  # Issuers whose tokens (JWT) identify callers, such as Kubernetes. Default: []
  jwt: []
#    # Required. The claim `iss` of its tokens.
#    - issuer: https://issuer.example
#      # Required. The claim `aud` that a token for this cluster has.
#      audience: rollcall
#      # Required. The algorithms that may sign its tokens.
#      algorithms: [RS256]
#      # Required. The https URL or the file of its public keys, as a JWK set.
#      keys: https://issuer.example/keys
#      # The certificate authority of that URL. Empty: the public authorities. Default: ""
#      ca: ""
#      # A file with a token for the request to that URL. Default: ""
#      tokenFile: ""
#  # The company login by OpenID Connect: see docs/operating/company-login.md. Default: none
#  oidc:
#    # Required. The https URL of the provider, exactly as it names itself.
#    issuer: https://login.example.com
#    # Required. The id of the client that you registered there.
#    clientId: rollcall
#    # A file with the secret of that client. Empty: the client is public. Default: ""
#    clientSecretFile: ""
#    # Required. A file with at least 32 random characters, the same on all members. It protects the logins.
#    keyFile: login.key
#    # The certificate authority of the provider. Empty: the public authorities. Default: ""
#    ca: ""
#    # The scopes to request. Empty: those of email, profile, groups and offline_access that the provider lists.
#    # Default: []
#    scopes: []
#    # The claim that names a person, who becomes user:NAME. Default: their email address, if it is verified
#    nameClaim: preferred_username
#    # The claim with a person's groups, or its path, such as realm_access.roles. Default: groups
#    groupsClaim: groups
#    # Claims that a person needs, each with its accepted values, such as `hd: [example.com]` for Google. Default: {}
#    requiredClaims: {}
#    # Further parameters of the request to the provider, such as `prompt: consent`. Default: {}
#    parameters: {}
#    # After this time, a person must log in again. Default: 12
#    hours: 12

# Health checks of instances: see docs/guides/health-checks.md.
checks:
  # This member checks its share of the instances. Default: true
  enabled: true
  # The networks in which it connects to instances, such as ["10.0.0.0/8", "fd00::/8"]. An instance elsewhere counts as
  # working. Empty: any. Default: []
  networks: []

# What listen.dns answers: see docs/guides/dns.md.
dns:
  # The domains of the services, as in web.service.consul. Default: [rollcall, consul, cluster.local]
  domains: [rollcall, consul, cluster.local]
  # The name servers that resolve registered host names for DNS and xDS, by IP address, such as ["10.0.0.2:53"]. Empty:
  # use /etc/hosts and /etc/resolv.conf. Default: []
  nameServers: []
  # Pass queries for other domains to those name servers, instead of rejecting them. Only for queries to listen.dns
  # from private addresses. Default: false
  forward: false
  # Only these networks get answers. Default: [127.0.0.0/8, "::1"]
  networks: [127.0.0.0/8, "::1"]
  # The rate limit for each of these networks. A query for a large service counts as several. Default: 2000
  queriesPerSecondMax: 2000
  # How long resolvers may cache a response. A drain waits for this time. Default: 5
  ttlSeconds: 5

# A log of changes and refused calls, as JSON lines.
audit:
  # The log file. Relative to this file, or to dataDirectory if this member cannot write here. Empty: no audit log.
  # Default: ""
  file: ""
  # At this size the file is renamed to FILE.previous, which replaces the last one. Default: 64 MiB
  maxBytes: 64 MiB

# Backups that this member writes by itself: see docs/operating/backup.md.
backup:
  # The directory for backups, preferably on another disk. Relative to this file, or to dataDirectory if this member
  # cannot write here. Empty: no backups. Default: ""
  directory: ""
  # The time between two backups, such as 6h. Default: 1d
  every: 1d
  # How many backups to keep. Older ones are deleted. Default: 7
  keep: 7

# Sends the spans of traced calls to a collector of OpenTelemetry. See docs/guides/tracing.md.
tracing:
  # The collector's URL for OTLP over HTTP, such as http://127.0.0.1:4318. Empty: no tracing. Default: ""
  endpoint: ""
  # The percentage of traced calls that is recorded if their callers have no credentials. Default: 100
  samplePercent: 100
  # The most calls that are recorded in a second. Callers with and without credentials each have this limit.
  # Default: 100
  callsPerSecondMax: 100

# Times are whole milliseconds (keys that end in Ms) or ticks; bytes are a number, or one with a unit such as "64 MiB".

# How long a stopping member lets calls and watches finish before it closes them. Default: 5000
stopGraceMs: 5000

# Run Raft, its log and the connections to other members on their own thread, so that load or garbage collection does
# not delay heartbeats. Without it, a quiet member needs slightly less processor time. Default: true
consensusThread: true

# The timing of heartbeats and elections. Use the same values on every member.
raft:
  # The length of a tick, which is the unit of the other keys. Default: 50
  tickMs: 50
  # The interval between the leader's heartbeats. Default: 2
  heartbeatTicks: 2
  # The shortest election timeout, at least two heartbeats. A member starts an election after a random time between this
  # and electionTicksMax without a leader. Default: 10
  electionTicksMin: 10
  # The longest election timeout, above electionTicksMin. Calls that need a leader fail after twice this time without
  # one. Default: 20
  electionTicksMax: 20

# Limits on the clients of this member. Beyond them, calls fail with RESOURCE_EXHAUSTED and connections are not
# accepted. See docs/operating/limits.md.
limits:
  # The memory budget. It sizes caches and heaps; near it, new data is rejected. auto takes the limit of the container,
  # if there is one. See docs/operating/capacity.md. Default: auto
  memoryBytes: auto
  # Calls in progress. Writes may exceed it by 10 %, renewals by 25 %. Default: 2048
  callsInFlightMax: 2048
  # Calls in progress of one identity, such as cert:web. Default: 1024
  callsPerIdentityMax: 1024
  # Client connections in total. Default: 5000
  connectionsMax: 5000
  # Connections from one IP address. All clients behind a proxy share one. Default: 1000
  connectionsPerAddressMax: 1000
  # Calls and streams open at once on one connection. Default: 128
  streamsPerConnectionMax: 128
  # Watches on one connection, over all its streams. Default: 1000
  watchesPerConnectionMax: 1000
  # Events buffered for a slow watcher. Beyond this, it gets only each instance's latest state. Default: 4 MiB
  watchBacklogBytesMax: 4 MiB

# The member's log messages.
log:
  # The lowest level that is logged. Default: info
  level: info
  # json: one object a line; pretty: for people; auto: pretty on a terminal, otherwise json. Default: auto
  format: auto
  # Calls and disk operations that take longer are logged. Default: 500
  slowMs: 500

# The Raft log and the state store in dataDirectory.
storage:
  # The size of each new file of the log. Default: 4 MiB
  segmentBytes: 4 MiB
  # The log that is kept for members that fall behind. One that needs more gets a snapshot. Default: 64 MiB
  logKeepBytes: 64 MiB
  # How often changes are written to the state store. The log alone makes a write durable. Default: 100
  flushIntervalMs: 100
  # Changes that are not yet in the state store. At this limit, or at 1/64 of the memory budget, writes wait.
  # Default: 256 MiB
  unflushedBytesMax: 256 MiB
  # The size of the whole registry. Above it, a member rejects writes that add data. Give all members the same value.
  # Default: 2 GiB
  stateBytesMax: 2 GiB
  # Log entries to skip because no member can apply them, the same on all members. The member's fatal log message has
  # the value. First read docs/operating/troubleshooting.md. Default: []
  skipEntries: []
