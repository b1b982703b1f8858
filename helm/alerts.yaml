# Prometheus rules. docs/alerts.md has a runbook for each alert.
groups:
  - name: turnpike-cluster
    rules:
      - alert: TurnpikeNoLeader
        expr: |
          max by (namespace, job) (turnpike_cluster_has_leader) == 0
          or group by (namespace, job) (last_over_time(turnpike_raft_term[1h]))
            unless group by (namespace, job) (turnpike_raft_term)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.job }} has no leader and is rejecting changes"
          runbook: docs/alerts.md#turnpikenoleader
      - alert: TurnpikeCommitsStalled
        expr: max by (namespace, job) (turnpike_cluster_stalled_seconds) > 30
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.job }}: no commit for {{ $value | printf \"%.0f\" }} seconds while changes are pending"
          runbook: docs/alerts.md#turnpikecommitsstalled
      - alert: TurnpikeQuorumAtRisk
        expr: |
          max by (namespace, job) (turnpike_cluster_live_members{kind="voter"})
            <= max by (namespace, job) (turnpike_cluster_members{kind="voter"}) / 2 + 1
          and max by (namespace, job) (turnpike_cluster_members{kind="voter"}) > 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.job }} will lose its quorum if one more voter fails"
          runbook: docs/alerts.md#turnpikequorumatrisk
      - alert: TurnpikeVoterLost
        expr: |
          max by (namespace, job) (turnpike_cluster_members{kind="voter"})
            - max by (namespace, job) (turnpike_cluster_live_members{kind="voter"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} voter(s) in {{ $labels.namespace }}/{{ $labels.job }} have been down for an hour and still count toward the quorum"
          runbook: docs/alerts.md#turnpikevoterlost
      - alert: TurnpikeBackendDown
        # The average keeps the alert on while a target fails most of the time.
        expr: |
          min by (namespace, job, pool, target) (avg_over_time(turnpike_backend_up[5m]) and turnpike_backend_up) < 0.5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Target {{ $labels.target }} in pool {{ $labels.pool }} is failing requests or health checks"
          runbook: docs/alerts.md#turnpikebackenddown
      - alert: TurnpikeCertificateExpires
        expr: |
          min by (namespace, job) (turnpike_client_certificate_expiry_timestamp_seconds) - time() < 14 * 24 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A client certificate in {{ $labels.namespace }}/{{ $labels.job }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#turnpikecertificateexpires
      - alert: TurnpikeListenerCertificateExpires
        expr: |
          turnpike_listener_certificate_expiry_timestamp_seconds - time() < 7 * 24 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A TLS certificate served by {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#turnpikelistenercertificateexpires
      - alert: TurnpikeApplyLag
        expr: |
          max by (namespace, job) (turnpike_raft_committed_index)
            - on (namespace, job) group_right () turnpike_raft_applied_index > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} changes behind the cluster and may be serving outdated APIs"
          runbook: docs/alerts.md#turnpikeapplylag
      - alert: TurnpikeDiskFillsUp
        expr: |
          predict_linear(turnpike_store_free_bytes[6h], 2 * 24 * 3600) < 0
          and turnpike_store_free_bytes < turnpike_store_free_bytes offset 6h
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The disk on {{ $labels.instance }} is predicted to fill up within two days"
          runbook: docs/alerts.md#turnpikediskfillsup
      - alert: TurnpikeDiskFull
        expr: |
          turnpike_store_free_bytes < 128 * 1024 * 1024
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has only {{ $value | humanize1024 }}B of free disk space and may reject changes"
          runbook: docs/alerts.md#turnpikediskfull
      - alert: TurnpikeQuotaLeasesStarve
        expr: |
          sum by (namespace, job, plan) (rate(turnpike_plan_requests_total{outcome="undecided"}[5m])) > 0
          or sum by (namespace, job) (turnpike_plans_cut_off) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Nodes in {{ $labels.namespace }}/{{ $labels.job }} cannot acquire quota leases and are rejecting requests that have a quota"
          runbook: docs/alerts.md#turnpikequotaleasesstarve

  - name: turnpike-rollouts
    rules:
      # A counter appears with the first decision, so `increase` alone would miss that decision.
      - record: turnpike:rollout_decisions:increase5m
        expr: |
          sum by (namespace, job, api, stage, action) (
            increase(turnpike_rollout_decisions_total[5m]) > 0
            or turnpike_rollout_decisions_total
              unless last_over_time(turnpike_rollout_decisions_total[1h] offset 5m)
          )
      # 1 after a decision to hold or pause a rollout, and 0 after any other decision. If two fall
      # within five minutes of each other, the later one stays in the window longer and wins. The series
      # ends when the canary's stage is gone.
      - record: turnpike:rollout_waits
        expr: |
          (
            0 * group by (namespace, job, api, stage)
              (turnpike:rollout_decisions:increase5m{action!~"held|paused"})
            or group by (namespace, job, api, stage) (turnpike:rollout_decisions:increase5m)
            or last_over_time(turnpike:rollout_waits[1h])
          )
          and on (namespace, job, api, stage) (
            turnpike_rollout_decisions_total
            or label_replace(
              {__name__=~"turnpike_requests_total|turnpike_websocket_events_total",stage=~".+/Canary"},
              "stage", "$1", "stage", "(.+)/Canary"
            )
          )
      - alert: TurnpikeCanaryRolledBack
        expr: |
          max_over_time(turnpike:rollout_decisions:increase5m{action="rolled-back"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The new deployment of {{ $labels.api }}/{{ $labels.stage }} was rolled back"
          runbook: docs/alerts.md#turnpikecanaryrolledback
      - alert: TurnpikeRolloutWaits
        expr: |
          turnpike:rollout_waits == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The rollout on {{ $labels.api }}/{{ $labels.stage }} has not advanced for an hour"
          runbook: docs/alerts.md#turnpikerolloutwaits

  # The objective: over 30 days, 99.9% of each stage's requests complete without a 5xx status.
  - name: turnpike-errors
    rules:
      - record: turnpike:errors:ratio_rate5m
        expr: |
          sum by (namespace, job, api, stage) (rate(turnpike_requests_total{status="5xx"}[5m]))
          / sum by (namespace, job, api, stage) (rate(turnpike_requests_total[5m]))
      - record: turnpike:errors:ratio_rate30m
        expr: |
          sum by (namespace, job, api, stage) (rate(turnpike_requests_total{status="5xx"}[30m]))
          / sum by (namespace, job, api, stage) (rate(turnpike_requests_total[30m]))
      - record: turnpike:errors:ratio_rate1h
        expr: |
          sum by (namespace, job, api, stage) (rate(turnpike_requests_total{status="5xx"}[1h]))
          / sum by (namespace, job, api, stage) (rate(turnpike_requests_total[1h]))
      - record: turnpike:errors:ratio_rate6h
        expr: |
          sum by (namespace, job, api, stage) (rate(turnpike_requests_total{status="5xx"}[6h]))
          / sum by (namespace, job, api, stage) (rate(turnpike_requests_total[6h]))
      - alert: TurnpikeErrorBudgetBurns
        expr: |
          turnpike:errors:ratio_rate1h > 14.4 * 0.001 and turnpike:errors:ratio_rate5m > 14.4 * 0.001
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.api }}/{{ $labels.stage }} is returning 5xx for {{ $value | humanizePercentage }} of requests"
          runbook: docs/alerts.md#turnpikeerrorbudgetburns
      - alert: TurnpikeErrorBudgetBurns
        expr: |
          turnpike:errors:ratio_rate6h > 6 * 0.001 and turnpike:errors:ratio_rate30m > 6 * 0.001
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.api }}/{{ $labels.stage }} is returning 5xx for {{ $value | humanizePercentage }} of requests"
          runbook: docs/alerts.md#turnpikeerrorbudgetburns
