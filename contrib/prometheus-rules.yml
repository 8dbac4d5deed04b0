# Alerts for Prometheus: rule_files: [prometheus-rules.yml]. They need the server's /metrics as job "afloat":
#
#   scrape_configs:
#     - job_name: afloat
#       scheme: https
#       tls_config: {insecure_skip_verify: true}   # or ca_file: the server's CA certificate
#       static_configs: [{targets: ['afloat.example.org:7443']}]
groups:
  - name: afloat
    rules:
      - alert: AfloatDown
        expr: up{job="afloat"} == 0 or afloat_responsive == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The afloat server is not responding. Hosts keep their patches, but the server cannot hold or revert a bad rollout. Run `afloat server doctor`.
      - alert: AfloatDecidesNothing
        expr: afloat_held == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The afloat server cannot record decisions, so all rollouts are held. Run `afloat status` to see why.
      - alert: AfloatWritesFailing
        expr: afloat_writes_failing > 0 and afloat_held == 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: The afloat server cannot write some of its data. Run `afloat server doctor`.
      - alert: AfloatCountFailing
        expr: afloat_count_failed == 1
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: The server is too busy to count the fleet, so the alerts on hosts and rollouts are out of date. Run `afloat status`.
      - alert: AfloatStopped
        expr: afloat_stopped == 1
        for: 4h
        labels: {severity: ticket}
        annotations:
          summary: The emergency stop has been in effect for 4 hours. Run `afloat resume --all` to lift it.
      - alert: AfloatRolloutWaits
        expr: afloat_rollout_held == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Rollout {{ $labels.rollout }} ({{ $labels.name }}) needs an operator. Run `afloat rollout status {{ $labels.rollout }}` to see why.'
      - alert: AfloatHostsSilent
        expr: afloat_hosts_silent > 0.05 * afloat_hosts
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'More than 5% of the hosts are offline ({{ $value }}). Run `afloat status` to list them.'
      - alert: AfloatRebootsOverdue
        expr: afloat_reboots_overdue > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Hosts have missed their reboot deadline ({{ $value }}). Run `afloat host debt` to list them.'
      - alert: AfloatExploitedCVE
        expr: afloat_hosts_exploitable > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'Nothing is fixing a known-exploited CVE on some hosts ({{ $value }}). Run `afloat status` to see which.'
      - alert: AfloatSecurityUpdatesOverdue
        expr: afloat_hosts_overdue > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Hosts lack a fix past its deadline ({{ $value }}). Run `afloat need list` to see why.'
      - alert: AfloatNeedsBlocked
        expr: afloat_needs{state="blocked"} > 0
        for: 24h
        labels: {severity: ticket}
        annotations:
          summary: 'Fixes have needed an operator for a day ({{ $value }}). Run `afloat need list --state blocked` to see why.'
      - alert: AfloatHostsUnknown
        expr: afloat_hosts_condition{condition="unknown"} > 0
        for: 24h
        labels: {severity: ticket}
        annotations:
          summary: 'For a day, afloat has not known whether some hosts are patched ({{ $value }}). Run `afloat host list --condition unknown` to list them.'
      - alert: AfloatSecurityUpdatesBlocked
        expr: afloat_security_updates_blocked > 0
        for: 4h
        labels: {severity: ticket}
        annotations:
          summary: 'Security updates are blocked, or hosts cannot install them ({{ $value }}). Run `afloat status` to see why.'
      - alert: AfloatUpdateListsFailing
        expr: afloat_hosts_update_lists_failing > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: 'Hosts have stale or empty package lists, so their pending updates are unknown ({{ $value }}). Run `afloat status` to list them.'
      - alert: AfloatHostsSetAside
        expr: afloat_hosts_set_aside > 0
        for: 6h
        labels: {severity: ticket}
        annotations:
          summary: 'Package rollouts go on without hosts that have a fault ({{ $value }}). Run `afloat status` to list them.'
      - alert: AfloatRolloutStalled
        expr: afloat_rollout_stalled == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'Rollout {{ $labels.rollout }} ({{ $labels.name }}) cannot start any host. Run `afloat rollout status {{ $labels.rollout }}` to see why.'
      - alert: AfloatPolicyNotRunning
        expr: afloat_policy_stuck == 1
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'Policy {{ $labels.policy }} is stuck. Run `afloat policy show {{ $labels.policy }}` to see why.'
      - alert: AfloatPolicySuspended
        expr: afloat_policy_suspended == 1
        for: 7d
        labels: {severity: ticket}
        annotations:
          summary: 'Policy {{ $labels.policy }} has been suspended for a week. Run `afloat policy resume {{ $labels.policy }}` to resume it.'
      - alert: AfloatFeedUnhealthy
        expr: afloat_feed_healthy == 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Feed {{ $labels.feed }} is unreachable, refused or expired, or its publisher is failing. Run `afloat feed list` to see why.'
      - alert: AfloatFeedExpiring
        expr: afloat_feed_expiry_timestamp_seconds - time() < (afloat_feed_expiry_timestamp_seconds - afloat_feed_published_timestamp_seconds) / 3
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: 'The index of feed {{ $labels.feed }} has not been renewed. Run `afloat publish status` on the build machine.'
      - alert: AfloatCredentialExpiring
        expr: afloat_credentials_expiring > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'A credential of kind {{ $labels.kind }} expires soon, or has expired. Run `afloat status` to see which.'
      - alert: AfloatShardUnheard
        expr: afloat_shards_unheard > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: 'A shard is offline, and rollouts are waiting for it. Run `afloat status` to see which.'
      - alert: AfloatClusterDegraded
        expr: afloat_cluster_degraded > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: 'A server or a NATS node is offline or lagging. Run `afloat status` to see which.'
      - alert: AfloatHostsOverdue
        # Reports count accepted needs too.
        expr: afloat_report_hosts_overdue{severity=~"critical|high"} > 0 unless ignoring (severity) afloat_hosts_overdue == 0
        for: 1h
        # The alert's severity replaces the fix's, which is kept as "fix".
        labels: {severity: ticket, fix: '{{ $labels.severity }}'}
        annotations:
          summary: 'Hosts are past the deadline for a {{ $labels.severity }} fix ({{ $value }}). Run `afloat report` to list them.'
      - alert: AfloatCausedOutage
        expr: time() - afloat_report_last_caused_outage_timestamp_seconds < 3600
        labels: {severity: ticket}
        annotations:
          summary: 'afloat caused an outage of budget {{ $labels.budget }} in the last hour. Run `afloat report --since 1d` to see which group.'
      - alert: AfloatErrorBudgetWait
        expr: afloat_rollout_waiting_for_error_budget == 1
        for: 24h
        labels: {severity: ticket}
        annotations:
          summary: 'Rollout {{ $labels.rollout }} ({{ $labels.name }}) has waited a day for its error budget. Run `afloat rollout status {{ $labels.rollout }}` to see why.'
      # These two cover the items of `afloat status` that have no rule above.
      - alert: AfloatHostNeedsRepair
        expr: afloat_attention_items{kind=~"revert-failed|out-of-rotation"} > 0
        for: 5m
        labels: {severity: page}
        annotations:
          summary: 'A change has left hosts broken or out of service ({{ $labels.kind }}). Run `afloat status` to see which.'
      - alert: AfloatAttentionItem
        expr: afloat_attention_items{kind=~"silence-failed|keys-not-retired|advisory-refresh-failed|stale-advisory-data|identity-shared|quarantined|kernel-oops|host-unknown|hosts-cut-off|order-key-unknown|join-refused|rollout-paused|rollout-reverted|agent-blocked|host-no-crash-detection|incomplete|target-blocked|approval-requested|unconfirmed-change|awaiting-bundle|cve-overdue|host-concern"} > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'Something needs an operator ({{ $labels.kind }}). Run `afloat status` to see what.'
