# Copies instances between Rollcall and other registries: rollcall sync --config cluster-configs/sync.yaml
# Options such as --server and --token-file say where Rollcall is. docs/guides/sync.md explains the sync.

# host:port for metrics (/metrics) and health (/healthz). Empty: this port is off. Default: ""
metrics: ""

# Required. 1 to 100 other registries, by names of your choice: 1 to 40 of a-z, 0-9 and "-". The name marks the copies,
# as in web-1@consul, so do not change it later.
registries:
  consul:
    # Required. The type of the registry.
    kind: consul
    # The registry's URL, or host:port for ZooKeeper and Dubbo. Separate several servers by commas, and list all
    # peers of Eureka. Kubernetes needs none: it uses the kubeconfig, or the cluster of this pod. Docker uses
    # DOCKER_HOST, or its usual socket. Default: ""
    url: http://127.0.0.1:8500
    # The part of the registry: a datacenter of Consul, a namespace of Kubernetes, NAMESPACE/GROUP of Nacos, the path
    # above the services in ZooKeeper, the prefix of the keys in etcd. Empty: the registry's usual one. Default: ""
    scope: ""
    # The namespace of the services in Rollcall. Required if another scope of this kind is imported into `default`.
    # Default: default
    namespace: default

    # Services to copy from there to Rollcall, by their names there. A name may end in "*". Default: []
    import: ["*"]
    # Services to copy from Rollcall to there, by their names in Rollcall. Default: []
    export: ["*"]
    # Services that are copied in neither direction. Default: []
    except: []
    # Services whose names differ: the name there, and the name in Rollcall, such as `Billing_API: billing`. Default: {}
    rename: {}

    # How long a copy stays if a fault of the source may be the reason why its original is missing. Not for
    # Docker. Default: 85s
    removalWait: 85s
    # How often Eureka and Nacos are polled. Default: 2s
    pollEvery: 2s
    # How long `rollcall drain --wait` waits after an exported copy was withdrawn, for callers that poll or cache.
    # See docs/guides/sync-registries.md. Default: depends on the kind
#    drainDelay: 30s

    # A file with a token for Consul, Kubernetes or Eureka. All files are relative to this one. Default: ""
    tokenFile: ""
    # The user name, for all kinds but Kubernetes and Docker. Default: ""
    user: ""
    # A file with the password of `user`. Default: ""
    passwordFile: ""
    # For https: the certificate authority of the registry. Default: ""
    ca: ""
    # For https: the sync's client certificate. Default: ""
    certificate: ""
    # The private key of that certificate. Default: ""
    key: ""
    # The name in the registry's certificate, such as server.dc1.consul. Empty: the host of `url`. Default: ""
    serverName: ""
    # The URL of an HTTP proxy, or "none". Empty: use HTTPS_PROXY, HTTP_PROXY and NO_PROXY. Default: ""
    proxy: ""

    # Only for Consul Enterprise: the namespace. Empty: that of the token. Default: ""
    consulNamespace: ""
    # Only for Consul Enterprise: the admin partition. Empty: that of the token. Default: ""
    partition: ""

    # Only for Kubernetes: the kubeconfig file. Empty: as for kubectl. Default: ""
    kubeconfig: ""
    # Only for Kubernetes: the context in the kubeconfig. Empty: the current one. Default: ""
    context: ""
    # Only for Kubernetes: the addresses to import. With both, a dual-stack pod becomes two instances. Default: both
    ipFamily: both
    # Only for Kubernetes: the first port of each Service that the sync creates, such as `web: 80`, or `"*": 80` for all
    # others. Without an entry, it is the port of the first instance. Default: {}
    ports: {}

    # What the callers read; required for an export to etcd (grpc, kratos or go-zero) and to zookeeper (spring,
    # curator or kratos). Default: ""
    format: ""
    # Only for Eureka: the address to import: hostname, ip, or auto, which takes the host name if it leads to another
    # address or the instance has TLS. Default: auto
    address: auto
    # Only for Nacos: clusters and their zones in Rollcall, such as `HZ: zone-a`, for both directions. Copies from other
    # zones are in the cluster DEFAULT. Default: {}
    clusters: {}
    # Only for Dubbo's providers, in ZooKeeper or Nacos: the values of `dubbo.tag` to import, or ["*"] for all. Their
    # copies get ordinary calls. Providers with another tag are left out. Default: []
    dubboTags: []

    # Only for Docker: the address at which other hosts reach this one. The sync then registers published ports.
    # Default: ""
    hostAddress: ""
    # Only for Docker: the callers' network. Empty: one that the sync's container shares. Default: ""
    network: ""
