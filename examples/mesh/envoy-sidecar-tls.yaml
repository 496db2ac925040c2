# As envoy-sidecar.yaml, with TLS to the members and to the services that `rollcall secure` names.
node:
  id: checkout-1
  cluster: checkout
  # Instances of this zone get the calls first.
  locality: { zone: "" }
  metadata:
    rollcall:
      services: [web, cart.shop.svc]
      listen: 127.0.0.1:15001
dynamic_resources:
  ads_config:
    api_type: DELTA_GRPC
    transport_api_version: V3
    set_node_on_first_message_only: true
    grpc_services: [{ envoy_grpc: { cluster_name: rollcall } }]
  cds_config: { ads: {}, resource_api_version: V3 }
  lds_config: { ads: {}, resource_api_version: V3 }
static_resources:
  clusters:
    - name: rollcall
      type: STRICT_DNS
      dns_lookup_family: V4_PREFERRED
      connect_timeout: 2s
      load_assignment:
        cluster_name: rollcall
        endpoints:
          # List every member.
          - lb_endpoints:
              - endpoint: { address: { socket_address: { address: 127.0.0.1, port_value: 7400 } } }
      typed_extension_protocol_options:
        envoy.extensions.upstreams.http.v3.HttpProtocolOptions:
          "@type": type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions
          explicit_http_config:
            # Finds out if a member has gone without a word.
            http2_protocol_options: { connection_keepalive: { interval: 30s, timeout: 10s } }
      transport_socket:
        name: envoy.transport_sockets.tls
        typed_config:
          "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext
          common_tls_context:
            alpn_protocols: [h2]
            validation_context:
              trusted_ca: { filename: registry-ca.crt }
              match_typed_subject_alt_names: [{ san_type: URI, matcher: { prefix: "rollcall://member/" } }]
            tls_certificates:
              - certificate_chain: { filename: registry-client.crt }
                private_key: { filename: registry-client.key }
  # `rollcall secure web --trust services-ca --client-certificate own` names these.
  secrets:
    - name: services-ca
      validation_context: { trusted_ca: { filename: services-ca.crt } }
    - name: own
      tls_certificate: { certificate_chain: { filename: own.crt }, private_key: { filename: own.key } }
