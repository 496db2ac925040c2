# Copies instances between Rollcall and other registries: rollcall sync --config cluster-configs/sync.yaml
# Options such as --server and --token-file say where Rollcall is. docs/guides/sync.md explains the sync.

# host:port for metrics (/metrics) and health (/healthz). Empty: this port is off. Default: ""
metrics: ""

# Required. The other registries, by names of your choice. A name marks the copies, such as web-1@consul: keep it.
registries:
  consul:
    # Required. consul, kubernetes, eureka, nacos, zookeeper, dubbo or etcd.
    kind: consul
    # Where it is. Several servers have commas between them. For Kubernetes, empty means that of the kubeconfig
    # or of this pod.
    url: http://127.0.0.1:8500
    # The part of the registry: a datacenter of Consul, a namespace of Kubernetes, NAMESPACE/GROUP of Nacos, the path
    # above the services in ZooKeeper, the prefix of the keys in etcd. Default: "", the usual one
    scope: ""
    # The namespace of the services in Rollcall. Default: default
    namespace: default

    # Services to copy from there to Rollcall, by their names there. A name may end in "*". Default: []
    import: ["*"]
    # Services to copy from Rollcall to there, by their names in Rollcall. Default: []
    export: ["*"]
    # Services that are copied in neither direction. Default: []
    except: []
    # Services whose names differ: the name there, and the name in Rollcall, such as `Billing_API: billing`. Default: {}
    rename: {}

    # How long a copy stays if a fault of the source may be the reason why its original is missing. Default: 85s
    removalWait: 85s
    # How often Eureka and Nacos are asked. Default: 2s
    pollEvery: 2s
    # How long `rollcall drain --wait` waits after an exported copy was withdrawn, for callers that poll or cache.
    # Default: depends on the kind
    # drainDelay: 30s

    # Files are relative to this one. A token for Consul, Kubernetes or Eureka. Default: ""
    tokenFile: ""
    # A user and the file with the password, for all but Kubernetes. Default: ""
    user: ""
    passwordFile: ""
    # For https: the authority of the registry, and the certificate and key of the sync. Default: ""
    ca: ""
    certificate: ""
    key: ""
    # The name in the registry's certificate, such as server.dc1.consul. Default: "", the host of `url`
    serverName: ""
    # The URL of an HTTP proxy, or "none". Default: "", as HTTPS_PROXY, HTTP_PROXY and NO_PROXY say
    proxy: ""

    # Only for Consul Enterprise: the namespace and the admin partition. Default: "", those of the token
    consulNamespace: ""
    partition: ""

    # Only for Kubernetes: the kubeconfig file and its context. Default: "", as for kubectl
    kubeconfig: ""
    context: ""
    # The addresses to import: IPv4, IPv6, or both, which makes two instances of a dual-stack pod. Default: both
    ipFamily: both
    # The first port of each Service that the sync creates, such as `web: 80`, or `"*": 80` for all others.
    # Default: {}, the port of the first instance
    ports: {}

    # What the callers read; required for an export to etcd (grpc, kratos or go-zero) and to zookeeper (spring,
    # curator or kratos). Default: ""
    format: ""
    # Only for Eureka: the address to import: hostname, ip, or auto, which takes the host name if it leads to another
    # address or the instance has TLS. Default: auto
    address: auto
