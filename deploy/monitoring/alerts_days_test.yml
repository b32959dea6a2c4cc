# promtool test rules deploy/monitoring/alerts_days_test.yml
# What takes days. With the interval of alerts_test.yml, all rules would be evaluated 6,000 times.
rule_files: [alerts.yml]
evaluation_interval: 1h
tests:
  - name: there is no newer backup
    interval: 1h
    input_series:
      - {series: 'chubby_backup_last_success_timestamp_seconds{job="chubby",cell="c",instance="1"}', values: '100x50'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 49h
        exp_samples: [{labels: '{alertname="ChubbyBackupFails"}', value: 1}]
