# A gateway on this machine: rollcall gateway --config cluster-configs/gateway.yaml
# Required keys are marked; every other key may be left out and then has its default. Unknown keys are rejected.
# docs/reference/configuration.md adds the type and range of each key.

# Where callers reach the gateway, host:port. Default: 127.0.0.1:7404
listen: 127.0.0.1:7404

# Metrics of the gateway (/metrics) and its health (/healthz), host:port. Empty: this port is off. Default: ""
metrics: ""

# TLS for callers, off by default. The files are PEM, and relative to this one.
tls:
  # The certificate that the gateway shows to callers. Default: ""
  certificate: ""
  # The private key of that certificate. Default: ""
  key: ""

# The identity with which the gateway calls services that restrict their callers. The files are PEM, relative to this
# one, and read again when they change.
identity:
  # The gateway obtains and renews a certificate for this name, such as gateway or shop/gateway. That needs the
  # permission identify. Default: ""
  service: ""
  # Where it keeps that certificate, so that it can start while the members are down. Default: ""
  directory: ""
  # Instead: a certificate of another issuer, with its chain. Empty: ROLLCALL_IDENTITY, else none. Default: ""
  certificate: ""
  # The private key of that certificate. Empty: it is in the certificate's file. Default: ""
  key: ""
  # The roots that the certificates of services must chain to. Default: ""
  roots: ""

# Proxies in front of the gateway, as IP addresses or networks such as 10.0.0.0/8. What they say in X-Forwarded-Host,
# -Proto and -Prefix, or in Forwarded, reaches the instances. Default: []
trustedProxies: []

# Origins whose pages may call from a browser, such as https://shop.example.com. Default: []
allowedOrigins: []

# Whether other websites may call without a token, through a visitor's browser. `reject` admits only pages from localhost,
# allowedOrigins and the gateway's own HTTPS site; `auto` means the same. No page may use /register. Default: reject
otherSites: reject

# How the gateway reaches the registry. Files are relative to this one.
registry:
  # Client addresses of members. Default: ["127.0.0.1:7400"]
  servers: ["127.0.0.1:7400"]
  # Members to use while they work, such as the read replicas of this zone. Default: []
  preferredServers: []
  # For TLS: the certificate authority of the members. Default: ""
  ca: ""
  # The gateway's client certificate. Default: ""
  certificate: ""
  # The private key of that certificate. Default: ""
  key: ""
  # A file with the token of this gateway. Default: ""
  tokenFile: ""
  # A directory for the last known instances, so that the gateway can start while no member responds. Empty: that of
  # ROLLCALL_CACHE, or none. Default: ""
  cacheDirectory: ""

# Who may call, by name. Each sends its token in the header Rollcall-Token. Required without `anonymous`. Default: {}
callers: {}
#  shop:
#    # Required. A file with the token.
#    tokenFile: shop.token
#    # The rate limit of this caller. 0: no limit. Default: 0
#    callsPerSecond: 500

# The gateways of other clusters, by the name of `rollcall remote add --gateway`. Default: {}
remotes: {}
#  us:
#    # Required. A file with the token that this gateway has there.
#    tokenFile: us-gateway.token
#    # The authority of its certificate. Empty: the public authorities. Default: ""
#    ca: us-gateway-ca.crt

# Sends the spans of traced calls to a collector of OpenTelemetry. See docs/guides/tracing.md.
tracing:
  # The collector's URL for OTLP over HTTP, such as http://127.0.0.1:4318. Empty: no tracing. Default: ""
  endpoint: ""
  # The percentage of calls that is recorded, unless a caller with a token has decided. Default: 100
  samplePercent: 100
  # The most calls that are recorded in a second. Callers with and without credentials each have this limit.
  # Default: 100
  callsPerSecondMax: 100

# Accept callers without a token. Default: false
anonymous: true

# Required. The services that callers may reach, by name. No other can be called through this gateway.
# The name "*" stands for all other services of its namespace; /register then needs a token.
services:
  web:
    # The namespace of the service. Default: default
    namespace: default
    # How the gateway chooses an instance for each call. `auto` is `least-loaded` that also passes over a slow instance.
    # Default: auto
    policy: auto
    # The zone whose instances get the calls first. Default: ""
    zone: ""
    # How long an instance may take to begin its response. Default: 30000
    timeoutMs: 30000
    # The rate limit of this service, over all callers. 0: no limit. Default: 0
    callsPerSecond: 0
    # What instances get as `Host`. Empty: their address. Default: ""
    host: ""
    # With https: the name that is sent in the handshake, and that certificates must have. Empty: `host`, or else either
    # the instance's address or the service's name. Default: ""
    serverName: ""
    # For JSON to a gRPC service without server reflection: its proto files. Imports are looked for beside them, and in
    # the folders above. Default: []
    protoFiles: []
