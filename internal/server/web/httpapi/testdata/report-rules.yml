# For "promtool test rules". TestReportRulesAndPanels writes the rule files: panel:12A is query A of panel 12.
rule_files: [rules.yml, panels.yml]
evaluation_interval: 30m
tests:
  - interval: 30m
    input_series:
      - {series: 'afloat_report_hosts_overdue{severity="critical"}', values: 1+0x60}
      - {series: 'afloat_report_hosts_overdue{severity="high"}', values: 2+0x60}
      - {series: 'afloat_report_hosts_overdue{severity="low"}', values: 3+0x60}
      # At 2h, web's sum falls because an older outage leaves the window, and the budget "new" has just appeared.
      - {series: 'afloat_report_service_outage_seconds{budget="web",cause="afloat"}', values: 50 50 50 50 9+0x60}
      - {series: 'afloat_report_last_caused_outage_timestamp_seconds{budget="web"}', values: 0 0 0 0 7000+0x60}
      - {series: 'afloat_report_service_outage_seconds{budget="new",cause="afloat"}', values: _x4 9+0x60}
      - {series: 'afloat_report_last_caused_outage_timestamp_seconds{budget="new"}', values: _x4 7100+0x60}
      - {series: 'afloat_report_last_caused_outage_timestamp_seconds{budget="db"}', values: 0+0x60}
      - {series: 'afloat_report_service_outage_seconds{budget="db",cause="other"}', values: 0+9x60}
      - {series: 'afloat_rollout_waiting_for_error_budget{rollout="r1",name="weekly"}', values: 1+0x60}
      - {series: 'afloat_report_service_availability_ratio{budget="web"}', values: 0.998999+0x60}
      - {series: 'afloat_report_service_availability_ratio{budget="db"}', values: 1+0x60}
    promql_expr_test:
      - expr: count by (alertname, fix, budget) (ALERTS{alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="AfloatHostsOverdue",fix="critical"}', value: 1}
          - {labels: '{alertname="AfloatHostsOverdue",fix="high"}', value: 1}
          - {labels: '{alertname="AfloatCausedOutage",budget="web"}', value: 1}
          - {labels: '{alertname="AfloatCausedOutage",budget="new"}', value: 1}
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{alertname="AfloatHostsOverdue"}', value: 2}
          - {labels: '{alertname="AfloatErrorBudgetWait"}', value: 1}
      # Percentages and nines are rounded down, and no downtime gives no infinite nines.
      - expr: panel:9A
        eval_time: 2h
        exp_samples:
          - {labels: 'panel:9A{budget="web"}', value: 99.899}
          - {labels: 'panel:9A{budget="db"}', value: 100}
      - expr: panel:12A
        eval_time: 2h
        exp_samples:
          - {labels: 'panel:12A{budget="web"}', value: 2.99}
