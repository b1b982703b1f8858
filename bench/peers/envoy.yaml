static_resources:
  listeners:
    - address: { socket_address: { address: 127.0.0.1, port_value: @PORT@ } }
      filter_chains:
        - filters: &gateway
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: gateway
                generate_request_id: false
                route_config:
                  virtual_hosts:
                    - name: all
                      domains: ["*"]
                      routes:
                        - { match: { path: @PATH@ }, route: { cluster: upstream, prefix_rewrite: / } }
                        - match: { path: @LARGE@ }
                          route: { cluster: upstream, prefix_rewrite: /large }
                        - match: { path: @KEYED@ }
                          route: { cluster: upstream, prefix_rewrite: / }
                          typed_per_filter_config:
                            keys: &enabled
                              "@type": type.googleapis.com/envoy.config.route.v3.FilterConfig
                              config: {}
                            limit: *enabled
                        - match: { path: /text }
                          route: { cluster: upstream }
                          typed_per_filter_config: { gzip: *enabled }
                http_filters:
                  - name: gzip
                    disabled: true
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.compressor.v3.Compressor
                      compressor_library:
                        name: gzip
                        typed_config:
                          "@type": type.googleapis.com/envoy.extensions.compression.gzip.compressor.v3.Gzip
                          compression_level: COMPRESSION_LEVEL_6
                          memory_level: 8
                          window_bits: 15
                  - name: keys
                    disabled: true
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.api_key_auth.v3.ApiKeyAuth
                      key_sources: [{ header: x-api-key }]
                      credentials:
                        - { key: "@KEY@", client: bench }
                  - name: limit
                    disabled: true
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.local_ratelimit.v3.LocalRateLimit
                      stat_prefix: limit
                      token_bucket: { max_tokens: 1000000, tokens_per_fill: 1000000, fill_interval: 1s }
                      filter_enabled: { default_value: { numerator: 100 } }
                      filter_enforced: { default_value: { numerator: 100 } }
                  - name: router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
                      dynamic_stats: false
    - address: { socket_address: { address: 127.0.0.1, port_value: @TLS_PORT@ } }
      filter_chains:
        - filters: *gateway
          transport_socket:
            name: tls
            typed_config:
              "@type": type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext
              common_tls_context:
                alpn_protocols: [h2, http/1.1]
                tls_certificates:
                  - certificate_chain: { filename: "@CERTIFICATE@" }
                    private_key: { filename: "@PRIVATE_KEY@" }
  clusters:
    - name: upstream
      circuit_breakers:
        thresholds: [{ max_connections: 10000, max_pending_requests: 10000, max_requests: 10000 }]
      load_assignment:
        cluster_name: upstream
        endpoints:
          - lb_endpoints:
              - endpoint:
                  address: { socket_address: { address: 127.0.0.1, port_value: @UPSTREAM@ } }
