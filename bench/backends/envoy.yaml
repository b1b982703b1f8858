node: { id: bench, cluster: bench }
admin:
  address: { socket_address: { address: 127.0.0.1, port_value: @ADMIN@ } }
static_resources:
  listeners:
    - address: { socket_address: { address: 127.0.0.1, port_value: @PORT@ } }
      filter_chains:
        - filters:
            - name: http
              typed_config:
                "@type": type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager
                stat_prefix: gateway
                route_config:
                  virtual_hosts:
                    - name: all
                      domains: ["*"]
                      routes:
                        - match:
                            prefix: /
                            headers: [{ name: ":method", string_match: { exact: GET } }]
                          route:
                            cluster: pool
                            timeout: 29s
                            retry_policy:
                              retry_on: connect-failure,reset
                              num_retries: 1
                              per_try_timeout: 5s
                              host_selection_retry_max_attempts: 5
                              retry_host_predicate: &another
                                - name: previous
                                  typed_config:
                                    "@type": type.googleapis.com/envoy.extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate
                        - match: { prefix: / }
                          route:
                            cluster: pool
                            timeout: 29s
                            retry_policy:
                              retry_on: connect-failure,reset-before-request
                              num_retries: 1
                              host_selection_retry_max_attempts: 5
                              retry_host_predicate: *another
                http_filters:
                  - name: router
                    typed_config:
                      "@type": type.googleapis.com/envoy.extensions.filters.http.router.v3.Router
  clusters:
    - name: pool
      type: EDS
      eds_cluster_config: { eds_config: { path_config_source: { path: ./endpoints.json } } }
      ignore_health_on_host_removal: true
      connect_timeout: 1s
      # The default of three concurrent retries would fail most requests of a target that hangs.
      circuit_breakers: { thresholds: [{ max_retries: 1024 }] }
      outlier_detection: { consecutive_5xx: 5, max_ejection_percent: 50 }
      health_checks:
        - http_health_check: { path: /health }
          interval: 1s
          no_traffic_interval: 1s
          timeout: 1s
          unhealthy_threshold: 2
          healthy_threshold: 2
