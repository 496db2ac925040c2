# A cluster of one member on this machine: rollcall serve --config cluster-configs/single.yaml
# Required keys are marked; every other key may be left out and then has its default. Unknown keys are refused.

# Required. This member's name: 1 to 64 of a-z, 0-9 and "-". Never reused for another machine or an emptied directory.
memberId: single

# Required. Log, state and identity of this member, and of no other. Relative to the working directory. "~" and
# variables of the environment such as ${HOME} are replaced.
dataDirectory: .rollcall/single

# Required. The members that form the cluster, 1 to 9, the same list in every member's file. It counts until the cluster
# is formed; afterwards the cluster itself knows its members. Use an odd number: 3 survive the loss of one, 5 of two.
initialMembers:
  # Required. The member's memberId.
  - id: single
    # Required. host:port under which the other members reach it.
    peer: 127.0.0.1:7401
    # Required. host:port under which clients reach it.
    client: 127.0.0.1:7400

# Addresses that this member listens on, host:port; an IPv6 address in quotes: "[::1]:7400".
listen:
  # Required. gRPC for clients.
  client: 127.0.0.1:7400
  # Required. The other members.
  peer: 127.0.0.1:7401
  # Required. Metrics of this member (/metrics) and its health (/healthz).
  http: 127.0.0.1:7402
  # Metrics of services (/metrics/services), for callers that may read them. Empty: this port is off. Default: ""
  web: ""
  # Further host names by which clients call listen.web, such as ["registry.example.com"]. The member knows those in
  # initialMembers and in its certificate. Default: []
  webNames: []
  # Load balancers in front of listen.web, such as ["10.0.0.10"]. Consul's API takes the caller's node from their
  # X-Forwarded-For. Default: []
  trustedProxies: []
  # DNS over UDP and TCP, such as 127.0.0.1:7453: see dns below. Empty: none. Default: ""
  dns: ""
  # What speaks HTTP/2 on listen.client: rollcall, or grpc-js, the slower server of version 0.1. Write grpc-js only if a
  # client has trouble, and report that. Default: rollcall
  wire: rollcall

# The name of the cluster, the same in every member's file. Consul's clients see it as their datacenter. Default: dc1
clusterName: dc1

# The directory with a file NAME.token for each other cluster that wants a token, relative to this file: see
# docs/operating/several-clusters.md. Default: remote-tokens
remoteTokens: remote-tokens

# Instead of forming a cluster, join one that runs: addresses under which clients reach members of it, such as
# ["127.0.0.1:7410"]. They take this member in when its directory is empty; afterwards the list changes nothing. Of
# initialMembers only this member's own addresses count then. The command line says the same by --join. Default: []
join: []

# With join: stay a learner, which is fed with the log and counts in no majority, until an operator makes it a voter.
# Otherwise it becomes one by itself once it has caught up. true or false. Default: false
learner: false

# For machines that may lose their disks, such as pods in Kubernetes. A member whose directory is empty although its
# cluster knows it joins that cluster again, under a new id such as a.4f09c2d1, and takes the place of the old one. false:
# it ends, so that an operator sees the loss. true or false. Default: false
rejoin: false

# TLS on all ports. `rollcall init` makes the files. They are PEM, relative to this file, and may be renewed while the
# member runs. Default: no TLS
tls:
  # The certificate of this member. It names rollcall://member/ID and the addresses in initialMembers. Default: ""
  certificate: ""
  # Its key. Default: ""
  key: ""
  # The authority that signs the certificates of members, and of nobody else. Default: ""
  memberCa: ""
  # The authority that signs the certificates of clients. Default: ""
  clientCa: ""
  # Clients need no certificate. true or false. Default: false
  anonymousClients: false
  # Programs on this machine may use plaintext, without a certificate. Write false if a proxy or a sidecar passes
  # connections on to this member: these come from this machine too. true or false. Default: true
  localPlaintext: true

# true: a member without TLS also listens on other addresses than loopback. Anyone who reaches its ports can then read
# and change everything. A member with TLS also accepts plaintext, which a cluster needs while it moves to TLS. true or
# false. Default: false
insecure: false

# Who may do what. The rules themselves are in the cluster: see docs/operating/access.md.
auth:
  # Identities that may do everything, whatever the rules are: cert:NAME, token:NAME, jwt:ISSUER:SUBJECT or anonymous.
  # Default: []
  administrators: []
  # Others whose tokens (JWT) name a caller, such as Kubernetes. Each has issuer, audience, algorithms and keys (an https
  # address, or a file); ca and tokenFile are for the request to that address. Default: []
  jwt: []

# Health checks of instances: see docs/guides/health-checks.md.
checks:
  # This member checks its share of the instances. true or false. Default: true
  enabled: true
  # The networks in which it connects to instances, such as ["10.0.0.0/8", "fd00::/8"]. An instance elsewhere counts as
  # working. Empty: any. Default: []
  networks: []

# What listen.dns answers: see docs/guides/dns.md.
dns:
  # The domains of the services, as in web.service.consul. Default: [rollcall, consul, cluster.local]
  domains: [rollcall, consul, cluster.local]
  # They resolve registered host names for DNS and xDS, such as ["10.0.0.2:53"]. Empty: as /etc/hosts and
  # /etc/resolv.conf say. Default: []
  nameServers: []
  # Only these networks get answers. Default: [127.0.0.0/8, "::1"]
  networks: [127.0.0.0/8, "::1"]
  # Of each of these networks. A query for a large service counts as several. 1 to 1000000. Default: 2000
  queriesPerSecondMax: 2000
  # How long resolvers may keep an answer. A drain waits for so long. 0 to 3600. Default: 5
  ttlSeconds: 5

# A log of changes and refused calls, as JSON lines.
audit:
  # Relative to this file, or to dataDirectory if this member cannot write here. Empty: no audit log. Default: ""
  file: ""
  # At this size the file becomes FILE.previous, in place of the last one. Bytes, 64 KiB to 16 GiB. Default: 64 MiB
  maxBytes: 64 MiB

# Backups that this member writes by itself: see docs/operating/backup.md.
backup:
  # Where to; preferably on another disk. Relative to this file, or to dataDirectory if this member cannot write here.
  # Empty: it writes none. Default: ""
  directory: ""
  # From one backup to the next, such as 6h. 1m to 7d. Default: 1d
  every: 1d
  # How many to keep; older ones are deleted. 1 to 1000. Default: 7
  keep: 7

# Sends the spans of traced calls to a collector of OpenTelemetry. See docs/guides/tracing.md.
tracing:
  # Where the collector takes OTLP over HTTP, such as "http://127.0.0.1:4318". "": no tracing. Default: ""
  endpoint: ""
  # The share of traced calls that is recorded if their callers have no credential. 0 to 100. Default: 100
  samplePercent: 100
  # Calls that are recorded in a second, of callers with a credential, and as many of others. 1 to 100000. Default: 100
  callsPerSecondMax: 100

# Times are whole milliseconds (keys that end in Ms) or ticks; bytes are a number, or one with a unit such as "64 MiB".

# How long calls and watches may take to end when the member is stopped, before they are cut. Milliseconds, 0 to
# 3600000. Default: 5000
stopGraceMs: 5000

# Raft, its log and the connections to the other members run on a thread of their own, so that many calls at once, or a
# pause for garbage collection, do not hold up heartbeats. false: everything runs on one thread, which needs a little
# less processor time where there is little to do. true or false. Default: true
consensusThread: true

# The Raft core. The same on every member of a cluster.
raft:
  # One step of the core's clock. Milliseconds, 5 to 1000. Default: 50
  tickMs: 50
  # A leader shows that it lives this often. Ticks, 1 to 100. Default: 2
  heartbeatTicks: 2
  # A member that hears no leader for a random time between these two asks for votes. Ticks, 2 to 1000, at least two
  # heartbeats. Default: 10
  electionTicksMin: 10
  # Ticks, above electionTicksMin. Calls that need a leader fail after twice this time without one. Default: 20
  electionTicksMax: 20

# What clients may make this member hold. Beyond, they are refused with RESOURCE_EXHAUSTED, or not accepted.
limits:
  # The memory budget. It sizes caches and heaps; near it, new data is rejected. Bytes, at least 256 MiB; auto for the
  # limit of the container, if there is one; or off. See docs/operating/capacity.md. Default: auto
  memoryBytes: auto
  # Calls in progress. Writes may exceed it by 10 %, renewals by 25 %. 1 to 1000000. Default: 2048
  callsInFlightMax: 2048
  # Those of one identity, such as cert:web. 1 to 1000000. Default: 1024
  callsPerIdentityMax: 1024
  # Connections of clients in all. 1 to 1000000. Default: 5000
  connectionsMax: 5000
  # Connections from one IP address; all clients behind a proxy share one. 1 to 1000000. Default: 1000
  connectionsPerAddressMax: 1000
  # Calls and streams open at once on one connection. 1 to 100000. Default: 128
  streamsPerConnectionMax: 128
  # Watches on one connection, over all its streams. 1 to 100000. Default: 1000
  watchesPerConnectionMax: 1000
  # What waits for a watcher that reads slowly; beyond, it gets a fresh snapshot instead. Bytes, 64 KiB to 1 GiB.
  # Default: 4 MiB
  watchBacklogBytesMax: 4 MiB

log:
  # debug, info, warn or error. Default: info
  level: info
  # json: one object a line; pretty: for people; auto: pretty on a terminal, otherwise json. Default: auto
  format: auto
  # Calls and disk operations that take longer are logged. Milliseconds, 1 to 3600000. Default: 500
  slowMs: 500

storage:
  # Size of one file of the log, for those made from now on. Bytes, 4 MiB to 256 MiB, a multiple of 4096.
  # Default: 4 MiB
  segmentBytes: 4 MiB
  # Log kept for members that fell behind; one that needs more is sent a snapshot. Bytes, 1 MiB to 64 GiB.
  # Default: 64 MiB
  logKeepBytes: 64 MiB
  # Changed state goes to the state store this often; the log alone makes a write durable. Milliseconds, 10 to 60000.
  # Default: 100
  flushIntervalMs: 100
  # Changes that the state store does not hold yet; at this bound writes wait. Bytes, 16 MiB to 16 GiB. Default: 256 MiB
  unflushedBytesMax: 256 MiB
  # The registry as a whole; above this a member refuses what would add to it. Give all members the same value. Bytes,
  # 1 MiB to 64 GiB. Default: 2 GiB
  stateBytesMax: 2 GiB
  # Entries of the log that no member can apply, as INDEX:HASH: the same on all members. The fatal line in the log of a
  # member says what to write, and docs/operating/troubleshooting.md what to do first. Default: []
  skipEntries: []
