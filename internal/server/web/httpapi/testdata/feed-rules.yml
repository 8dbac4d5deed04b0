# promtool's test of the alerts on feeds. Both indexes are valid for 3 hours; only one is renewed.
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'afloat_feed_healthy{feed="renewed"}', values: 1x300}
      - {series: 'afloat_feed_published_timestamp_seconds{feed="renewed"}', values: 0+60x300}
      - {series: 'afloat_feed_expiry_timestamp_seconds{feed="renewed"}', values: 10800+60x300}
      - {series: 'afloat_feed_healthy{feed="stopped"}', values: 1x179 0x120}
      - {series: 'afloat_feed_published_timestamp_seconds{feed="stopped"}', values: 0x300}
      - {series: 'afloat_feed_expiry_timestamp_seconds{feed="stopped"}', values: 10800x300}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 2h, exp_samples: []}
      - expr: count by (alertname, feed) (ALERTS{alertstate="firing"})
        eval_time: 150m
        exp_samples:
          - {labels: '{alertname="AfloatFeedExpiring", feed="stopped"}', value: 1}
      - expr: count by (alertname, feed) (ALERTS{alertstate="firing"})
        eval_time: 250m
        exp_samples:
          - {labels: '{alertname="AfloatFeedExpiring", feed="stopped"}', value: 1}
          - {labels: '{alertname="AfloatFeedUnhealthy", feed="stopped"}', value: 1}
