# As envoy-edge.yaml, with TLS from visitors, to the members and to the services that `rollcall secure` names.
node:
  id: edge-1
  cluster: edge
  # Instances of this zone get the calls first.
  locality: { zone: "" }
  metadata:
    rollcall:
      services: [web, cart.shop.svc]
dynamic_resources:
  ads_config:
    api_type: DELTA_GRPC
    transport_api_version: V3
    set_node_on_first_message_only: true
    grpc_services: [{ envoy_grpc: { cluster_name: rollcall } }]
  cds_config: { ads: {}, resource_api_version: V3 }
static_resources:
  listeners:
    - name: public
      # Write 0.0.0.0 to let other machines in.
      address: { socket_address: { address: 127.0.0.1, port_value: 8443 } }
      filter_chains:
        - filters:
            - name: envoy.filters.network.http_connection_manager
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: public
                use_remote_address: true
                normalize_path: true
                upgrade_configs: [{ upgrade_type: websocket }]
                http_protocol_options: { accept_http_10: true, ignore_http_11_upgrade: [{ prefix: TLS/ }] }
                # Quiet streams may stay open, but not forever: visitors can vanish without closing them.
                stream_idle_timeout: 3600s
                request_headers_timeout: 60s
                route_config:
                  virtual_hosts:
                    - name: public
                      domains: ["*"]
                      # Retries calls that no instance has seen: first in this zone, then in the others.
                      retry_policy:
                        retry_on: connect-failure,refused-stream,reset-before-request
                        num_retries: 3
                        host_selection_retry_max_attempts: 10
                        retry_host_predicate: &other-instance
                          - name: envoy.retry_host_predicates.previous_hosts
                            typed_config:
                              "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
                        retry_priority: &other-zone
                          name: envoy.retry_priorities.previous_priorities
                          typed_config:
                            "@type": type.googleapis.com/envoy.extensions.retry.priority.previous_priorities.v3.PreviousPrioritiesConfig
                            update_frequency: 2
                      # Without `timeout: 0s`, Envoy ends each call after 15 s.
                      routes:
                        - match:
                            prefix: /cart/
                            headers: &idempotent
                              - name: ":method"
                                string_match: { safe_regex: { regex: GET|HEAD|OPTIONS|TRACE|PUT|DELETE } }
                          route:
                            cluster: cart.shop.svc@http
                            timeout: 0s
                            # Idempotent calls are also retried if the connection closes before the response.
                            retry_policy: &after-reset
                              retry_on: connect-failure,refused-stream,reset
                              num_retries: 3
                              host_selection_retry_max_attempts: 10
                              retry_host_predicate: *other-instance
                              retry_priority: *other-zone
                        - { match: { prefix: /cart/ }, route: { cluster: cart.shop.svc@http, timeout: 0s } }
                        - { match: { prefix: /, grpc: {} }, route: { cluster: web@grpc, timeout: 0s } }
                        - match: { prefix: /, headers: *idempotent }
                          route: { cluster: web@http, timeout: 0s, retry_policy: *after-reset }
                        - { match: { prefix: / }, route: { cluster: web@http, timeout: 0s } }
                  # The clusters come later, from Rollcall.
                  validate_clusters: false
                http_filters:
                  - name: envoy.filters.http.router
                    typed_config: { "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router }
          transport_socket:
            name: envoy.transport_sockets.tls
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
              common_tls_context:
                alpn_protocols: [h2, http/1.1]
                tls_certificates: [{ certificate_chain: { filename: public.crt }, private_key: { filename: public.key } }]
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
