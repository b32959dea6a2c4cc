# promtool test rules deploy/monitoring/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: a healthy cell raises no alarm
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="3"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="3"}', values: '0x200'}
      - {series: 'chubby_healthy{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="3"}', values: '0x200'}
      - {series: 'chubby_peer_up{job="chubby",cell="c",instance="1",peer="2"}', values: '1x200'}
      - {series: 'chubby_peer_lag_slots{job="chubby",cell="c",instance="1",peer="2"}', values: '3x200'}
      - {series: 'chubby_elections_total{job="chubby",cell="c",instance="1"}', values: '7x200'}
      - {series: 'chubby_loop_longest_seconds{job="chubby",cell="c",instance="1"}', values: '0.03x200'}
      - {series: 'chubby_lease_seconds{job="chubby",cell="c",instance="1"}', values: '0.4x200'}
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="1",le="0.01"}', values: '0+100x200'}
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="1",le="+Inf"}', values: '0+100x200'}
      - {series: 'chubby_disk_free_bytes{job="chubby",cell="c",instance="1"}', values: '50e9x200'}
      - {series: 'chubby_disk_size_bytes{job="chubby",cell="c",instance="1"}', values: '100e9x200'}
      - {series: 'chubby_damage_set_aside{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_log_damaged{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_states_differ{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_wall_clock_seconds{job="chubby",cell="c",instance="1"}', values: '0+30x200'}
      - {series: 'chubby_clock_rate_ppm{job="chubby",cell="c",instance="1"}', values: '-40x200'}
      - {series: 'chubby_certificate_expires_seconds{job="chubby",cell="c",instance="1",port="peers"}', values: '5e6x200'}
      - {series: 'chubby_backup_failures_total{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_backup_last_success_timestamp_seconds{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_locks_lost_total{job="chubby",cell="c",instance="1"}', values: '2x200'}
      - {series: 'chubby_refusals_total{job="chubby",cell="c",instance="1",reason="RESOURCE_EXHAUSTED"}', values: '1x200'}
      - {series: 'chubby_open_files{job="chubby",cell="c",instance="1"}', values: '100x200'}
      - {series: 'chubby_open_files_limit{job="chubby",cell="c",instance="1"}', values: '1000x200'}
      - {series: 'up{job="chubby-gateway",cell="c",instance="g"}', values: '1x200'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="c",instance="g"}', values: '1x200'}
      - {series: 'chubby_gateway_certificate_expires_seconds{job="chubby-gateway",cell="c",instance="g"}', values: '5e6x200'}
      - {series: 'chubby_gateway_refused_connections_total{job="chubby-gateway",cell="c",instance="g",reason="limit"}', values: '3x200'}
      - {series: 'chubby_gateway_refused_connections_total{job="chubby-gateway",cell="c",instance="g",reason="tls"}', values: '0+1x200'}
    promql_expr_test:
      - {expr: 'count(ALERTS) or vector(0)', eval_time: 60m, exp_samples: [{labels: '{}', value: 0}]}

  # From here on: what is seen of one trouble, and that it raises its own alarm and no other.
  - name: nobody is master
    interval: 30s
    input_series:
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="3"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyNoMaster"}', value: 1}]
  - name: a master that cannot commit, and the alert names the cause
    interval: 30s
    input_series:
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_commit_stalled{job="chubby",cell="c",instance="1",cause="disk_hung",suspect="2"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyNotCommitting"}', value: 1}]
    alert_rule_test:
      - alertname: ChubbyNotCommitting
        eval_time: 2m
        exp_alerts:
          - exp_labels: {cell: c, severity: page}
            exp_annotations:
              summary: "Cell c is not committing. Likely cause: disk_hung at replica 2."
              action: "Run `chubby doctor`, and check the disk or the link that it names."
              runbook: docs/alerts.md#chubbynotcommitting
  - name: one master after the other stalls
    interval: 30s
    input_series:
      - {series: 'chubby_commit_stalled{job="chubby",cell="c",instance="1",cause="large_messages",suspect="1"}', values: '1 stale _ _ 1 stale'}
      - {series: 'chubby_commit_stalled{job="chubby",cell="c",instance="2",cause="large_messages",suspect="2"}', values: '_ _ 1 stale _ _ 1'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 3m
        exp_samples: [{labels: '{alertname="ChubbyNotCommitting"}', value: 1}]
  - name: one short stall wakes nobody
    interval: 30s
    input_series:
      - {series: 'chubby_commit_stalled{job="chubby",cell="c",instance="1",cause="large_messages",suspect="1"}', values: '_ 1 stale'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[10m])', eval_time: 10m, exp_samples: []}
  - name: voter 2 is partitioned from a cell that commits, and replica 3 does not vote
    interval: 30s
    input_series:
      - {series: 'chubby_ready{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_commit_stalled{job="chubby",cell="c",instance="2",cause="no_quorum",suspect="1"}', values: '1x200'}
      - {series: 'chubby_ready{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_healthy{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'chubby_info{job="chubby",cell="c",instance="2",replica="2"}', values: '1x200'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="2"}', values: '1x200'}
      - {series: 'chubby_ready{job="chubby",cell="c",instance="3"}', values: '0x200'}
      - {series: 'chubby_healthy{job="chubby",cell="c",instance="3"}', values: '1x200'}
      - {series: 'chubby_info{job="chubby",cell="c",instance="3",replica="3"}', values: '1x200'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="3"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyReplicaNotReady"}', value: 1}]
  - name: the master's web port is silent, and the others know that it is master
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="3"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="3"}', values: '0x200'}
      - {series: 'chubby_known_master{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'chubby_known_master{job="chubby",cell="c",instance="3"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyReplicaDown"}', value: 1}]
  - name: nobody is master, and all say so
    interval: 30s
    input_series:
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_known_master{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_known_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyNoMaster"}', value: 1}]
  - name: one more failure would stop the cell
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="3"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="1"}', values: '0x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="2"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyNoRedundancy"}', value: 1}]
  - name: a replica does not answer
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyReplicaDown"}', value: 1}]
  - name: a replica has hardly any time to work
    interval: 30s
    input_series:
      - {series: 'chubby_loop_longest_seconds{job="chubby",cell="c",instance="1"}', values: '0.03x200'}
      - {series: 'chubby_loop_longest_seconds{job="chubby",cell="c",instance="2"}', values: '0.13 0.13 0.03x6 0.13 0.13 0.03x6 0.13 0.13 0.03x6 0.13 0.13 0.03x6 0.13 0.13 0.03x6 0.13 0.13 0.03x6 0.13 0.13 0.03x6 0.13 0.13 0.03x6'}
      - {series: 'chubby_lease_seconds{job="chubby",cell="c",instance="1"}', values: '0.4x200'}
      - {series: 'chubby_lease_seconds{job="chubby",cell="c",instance="2"}', values: '0.4x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyBusyMachine"}', value: 1}]
  - name: a replica takes no part
    interval: 30s
    input_series:
      - {series: 'chubby_healthy{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_healthy{job="chubby",cell="c",instance="2"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyReplicaAiling"}', value: 1}]
  - name: a replica is behind, as the master sees it
    interval: 30s
    input_series:
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_peer_up{job="chubby",cell="c",instance="1",peer="3"}', values: '1x200'}
      - {series: 'chubby_peer_lag_slots{job="chubby",cell="c",instance="1",peer="3"}', values: '9000x200'}
      - {series: 'chubby_peer_up{job="chubby",cell="c",instance="1",peer="4"}', values: '0x200'}
      - {series: 'chubby_peer_lag_slots{job="chubby",cell="c",instance="1",peer="4"}', values: '9000x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyReplicaBehind"}', value: 1}]
  - name: mastership goes round
    interval: 30s
    input_series:
      - {series: 'chubby_elections_total{job="chubby",cell="c",instance="1"}', values: '1+1x200'}
      - {series: 'chubby_elections_total{job="chubby",cell="c",instance="2"}', values: '1+1x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyMasterChanges"}', value: 1}]
  - name: a disk takes a fifth of a second
    interval: 30s
    input_series:
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="1",le="0.1"}', values: '0x200'}
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="1",le="0.2"}', values: '0+100x200'}
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="1",le="+Inf"}', values: '0+100x200'}
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="2",le="0.1"}', values: '0+100x200'}
      - {series: 'chubby_log_sync_seconds_bucket{job="chubby",cell="c",instance="2",le="+Inf"}', values: '0+100x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbySlowDisk"}', value: 1}]
  - name: a disk is nearly full
    interval: 30s
    input_series:
      - {series: 'chubby_disk_free_bytes{job="chubby",cell="c",instance="1"}', values: '4e9x200'}
      - {series: 'chubby_disk_size_bytes{job="chubby",cell="c",instance="1"}', values: '100e9x200'}
      - {series: 'chubby_disk_free_bytes{job="chubby",cell="c",instance="2"}', values: '40e9x200'}
      - {series: 'chubby_disk_size_bytes{job="chubby",cell="c",instance="2"}', values: '100e9x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyDiskFull"}', value: 1}]
  - name: one cell is at 80% of its capacity, one is below, and one has no capacity
    interval: 30s
    input_series:
      - {series: 'chubby_usage_bytes{job="chubby",cell="c",instance="1"}', values: '80x200'}
      - {series: 'chubby_capacity_bytes{job="chubby",cell="c",instance="1"}', values: '100x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_usage_bytes{job="chubby",cell="d",instance="1"}', values: '79x200'}
      - {series: 'chubby_capacity_bytes{job="chubby",cell="d",instance="1"}', values: '100x200'}
      - {series: 'chubby_is_master{job="chubby",cell="d",instance="1"}', values: '1x200'}
      - {series: 'chubby_usage_bytes{job="chubby",cell="e",instance="1"}', values: '80x200'}
      - {series: 'chubby_capacity_bytes{job="chubby",cell="e",instance="1"}', values: '0x200'}
      - {series: 'chubby_is_master{job="chubby",cell="e",instance="1"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyCellNearlyFull"}', value: 1}]
  - name: one directory is at 80% of its quota; a follower's view and another cell are ignored
    interval: 30s
    input_series:
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_quota_usage_ratio{job="chubby",cell="c",instance="1",directory="/shop"}', values: '0.8x200'}
      - {series: 'chubby_quota_usage_ratio{job="chubby",cell="c",instance="2",directory="/old"}', values: '1x200'}
      - {series: 'chubby_is_master{job="chubby",cell="d",instance="1"}', values: '1x200'}
      - {series: 'chubby_quota_usage_ratio{job="chubby",cell="d",instance="1"}', values: '0.79x200'}
    promql_expr_test:
      - expr: 'count by (alertname, directory) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyQuotaNearlyFull",directory="/shop"}', value: 1}]
  - name: two replicas name an expiring client, and the third has a shorter threshold
    interval: 30s
    input_series:
      - {series: 'chubby_client_certificate_expires_seconds{job="chubby",cell="c",instance="1",principal="app"}', values: '86400-30x200'}
      - {series: 'chubby_client_certificate_expires_seconds{job="chubby",cell="c",instance="2",principal="app"}', values: '86400-30x200'}
      - {series: 'chubby_client_certificate_expires_seconds{job="chubby",cell="c",instance="3"}', values: '3600x200'}
    promql_expr_test:
      - expr: 'count by (alertname, principal) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyClientCertificateExpires",principal="app"}', value: 1}]
  - name: clients are refused with and without a name, and in one burst
    interval: 30s
    input_series:
      - {series: 'chubby_principal_refused{job="chubby",cell="c",instance="1",principal="app"}', values: '1x200'}
      - {series: 'chubby_principals_refused{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_principals_refused{job="chubby",cell="d",instance="1"}', values: '1x200'}
      - {series: 'chubby_principals_refused{job="chubby",cell="e",instance="1"}', values: '1x31 0x169'}
    promql_expr_test:
      - expr: 'count by (alertname, cell, principal) (count_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ChubbyClientRefused",cell="c",principal="app"}', value: 1}
          - {labels: '{alertname="ChubbyClientRefused",cell="d"}', value: 1}
  - name: certificates of short jobs expire, with and without a name
    interval: 30s
    input_series:
      - {series: 'chubby_principal_expiring_seconds{job="chubby",cell="c",instance="1",principal="app"}', values: '86400-30x200'}
      - {series: 'chubby_principal_expiring_seconds{job="chubby",cell="c",instance="1",principal="b"}', values: '+Inf'}
      - {series: 'chubby_principals_expiring{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_principals_expiring{job="chubby",cell="d",instance="1"}', values: '2x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell, principal) (count_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ChubbyClientCertificateExpires",cell="c",principal="app"}', value: 1}
          - {labels: '{alertname="ChubbyClientCertificateExpires",cell="d"}', value: 1}
  - name: one cell keeps rejecting certificates, and another did so once
    interval: 30s
    input_series:
      - {series: 'chubby_tls_certificates_rejected_total{job="chubby",cell="c",instance="1"}', values: '0+1x200'}
      - {series: 'chubby_tls_certificates_rejected_total{job="chubby",cell="d",instance="1"}', values: '0x10 50x190'}
    promql_expr_test:
      - expr: 'count by (alertname, cell, principal) (count_over_time(ALERTS{alertstate="firing"}[1h]))'
        eval_time: 1h
        exp_samples:
          - {labels: '{alertname="ChubbyCertificatesRejected",cell="c"}', value: 1}
  - name: one cell has a lasting deadlock, and another has only brief ones
    interval: 30s
    input_series:
      - {series: 'chubby_deadlock_oldest_seconds{job="chubby",cell="c",instance="1"}', values: '0+30x200'}
      - {series: 'chubby_deadlock_oldest_seconds{job="chubby",cell="d",instance="1"}', values: '20x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyDeadlock"}', value: 1}]
  - name: one restored cell waits for hours, and another for two minutes with a lagging replica
    interval: 30s
    input_series:
      - {series: 'chubby_restore_wait_seconds{job="chubby",cell="c",instance="1"}', values: '21600-30x200'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_restore_wait_seconds{job="chubby",cell="d",instance="1"}', values: '120-30x4 0x195'}
      - {series: 'chubby_is_master{job="chubby",cell="d",instance="1"}', values: '1x200'}
      - {series: 'chubby_restore_wait_seconds{job="chubby",cell="d",instance="2"}', values: '120x200'}
      - {series: 'chubby_is_master{job="chubby",cell="d",instance="2"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (count_over_time(ALERTS{alertstate="firing"}[30m]))'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyRestoreWait",cell="c"}', value: 1}]
  - name: a client starves in one named directory, while another has only short waits
    interval: 30s
    input_series:
      - {series: 'chubby_directory_longest_wait_seconds{job="chubby",cell="c",instance="1",directory="/billing"}', values: '0+30x200'}
      - {series: 'chubby_directory_longest_wait_seconds{job="chubby",cell="c",instance="2",directory="/billing"}', values: '0x200'}
      - {series: 'chubby_directory_longest_wait_seconds{job="chubby",cell="c",instance="1",directory="/orders"}', values: '290x200'}
    promql_expr_test:
      - expr: 'count by (alertname, directory) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: [{labels: '{alertname="ChubbyLongWait",directory="/billing"}', value: 1}]
  - name: a job hangs in one named directory, while the jobs of another end in time
    interval: 30s
    input_series:
      - {series: 'chubby_directory_longest_hold_seconds{job="chubby",cell="c",instance="1",directory="/cron"}', values: '3500+30x200'}
      - {series: 'chubby_directory_longest_hold_seconds{job="chubby",cell="c",instance="1",directory="/orders"}', values: '3000x14 86400x2 0x180'}
    promql_expr_test:
      - expr: 'count by (alertname, directory) (ALERTS{alertstate="firing"})'
        eval_time: 8m
        exp_samples: [{labels: '{alertname="ChubbyLongHold",directory="/cron"}', value: 1}]
  - name: clients wait outside the named directories, and an election is briefly without a leader
    interval: 30s
    input_series:
      - {series: 'chubby_longest_wait_seconds{job="chubby",cell="c",instance="1"}', values: '86400+30x200'}
      - {series: 'chubby_queue_waiters{job="chubby",cell="c",instance="1"}', values: '50x200'}
      - {series: 'chubby_directory_longest_wait_seconds{job="chubby",cell="c",instance="2"}', values: '0x200'}
      - {series: 'chubby_directory_longest_wait_seconds{job="chubby",cell="c",instance="1",directory="/db"}', values: '0x10 86400x2 0x180'}
    promql_expr_test:
      - expr: 'count_over_time(ALERTS{alertstate="firing"}[30m])'
        eval_time: 30m
        exp_samples: []
  - name: files were damaged
    interval: 30s
    input_series:
      - {series: 'chubby_damage_set_aside{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_log_damaged{job="chubby",cell="c",instance="1"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyDamagedFiles"}', value: 1}]
  - name: two states differ while the third replica is down
    interval: 30s
    input_series:
      - {series: 'chubby_states_differ{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_states_differ{job="chubby",cell="c",instance="2"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyStatesDiffer"}', value: 1}]
  - name: a clock is half a minute late
    interval: 30s
    input_series:
      - {series: 'chubby_wall_clock_seconds{job="chubby",cell="c",instance="1"}', values: '-30+30x200'}
      - {series: 'chubby_wall_clock_seconds{job="chubby",cell="c",instance="2"}', values: '0+30x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyClockWrong"}', value: 1}]
  - name: a counter runs away
    interval: 30s
    input_series:
      - {series: 'chubby_clock_rate_ppm{job="chubby",cell="c",instance="1"}', values: '-20000x200'}
      - {series: 'chubby_clock_rate_ppm{job="chubby",cell="c",instance="2"}', values: '900x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyClockRunsAway"}', value: 1}]
  - name: a certificate ends soon
    interval: 30s
    input_series:
      - {series: 'chubby_certificate_expires_seconds{job="chubby",cell="c",instance="1",port="peers"}', values: '600000x200'}
      - {series: 'chubby_certificate_expires_seconds{job="chubby",cell="c",instance="1",port="clients"}', values: '700000x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyCertificateEnds"}', value: 1}]
  - name: of two certificates for a day, one was not renewed, and one was renewed wrongly
    interval: 30s
    input_series:
      - {series: 'chubby_certificate_expires_seconds{job="chubby",cell="c",instance="1",port="peers"}', values: '30000x20'}
      - {series: 'chubby_certificate_warning_seconds{job="chubby",cell="c",instance="1",port="peers"}', values: '7200x20'}
      - {series: 'chubby_certificate_unusable{job="chubby",cell="c",instance="1",port="peers"}', values: '1x20'}
      - {series: 'chubby_certificate_expires_seconds{job="chubby",cell="c",instance="1",port="clients"}', values: '7000x20'}
      - {series: 'chubby_certificate_warning_seconds{job="chubby",cell="c",instance="1",port="clients"}', values: '7200x20'}
      - {series: 'chubby_gateway_certificate_expires_seconds{job="chubby-gateway",cell="c",instance="g"}', values: '30000x20'}
      - {series: 'chubby_gateway_certificate_warning_seconds{job="chubby-gateway",cell="c",instance="g"}', values: '7200x20'}
    promql_expr_test:
      - expr: 'count by (alertname, port) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="ChubbyCertificateEnds",port="clients"}', value: 1}
          - {labels: '{alertname="ChubbyCertificateUnusable",port="peers"}', value: 1}
  - name: a certificate authority was replaced
    interval: 30s
    input_series:
      - {series: 'chubby_issuer_broken{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_issuer_broken{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'chubby_issuer_broken{job="chubby",cell="d",instance="3"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyIssuerBroken"}', value: 1}]
  - name: a backup failed
    interval: 30s
    input_series:
      - {series: 'chubby_backup_failures_total{job="chubby",cell="c",instance="1"}', values: '0x20 1x200'}
      - {series: 'chubby_backup_last_success_timestamp_seconds{job="chubby",cell="c",instance="1"}', values: '0x250'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyBackupFails"}', value: 1}]
  - name: locks were lost
    interval: 30s
    input_series:
      - {series: 'chubby_locks_lost_total{job="chubby",cell="c",instance="1"}', values: '0x40 20x200'}
      - {series: 'chubby_locks_lost_total{job="chubby",cell="c",instance="2"}', values: '0x40 20x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples: [{labels: '{alertname="ChubbyLocksLost"}', value: 1}]
  - name: clients want too much
    interval: 30s
    input_series:
      - {series: 'chubby_refusals_total{job="chubby",cell="c",instance="1",reason="RESOURCE_EXHAUSTED"}', values: '0+2x200'}
      - {series: 'chubby_refusals_total{job="chubby",cell="c",instance="1",reason="BUSY"}', values: '0+50x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyClientsLimited"}', value: 1}]
  - name: descriptors run out
    interval: 30s
    input_series:
      - {series: 'chubby_open_files{job="chubby",cell="c",instance="1"}', values: '900x200'}
      - {series: 'chubby_open_files_limit{job="chubby",cell="c",instance="1"}', values: '1000x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyFewDescriptors"}', value: 1}]
  - name: active connections reach their limit while the reserve is free
    interval: 30s
    input_series:
      - {series: 'chubby_active_connections{job="chubby",cell="c",instance="1"}', values: '250x200'}
      - {series: 'chubby_active_connections_limit{job="chubby",cell="c",instance="1"}', values: '270x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="ChubbyFewDescriptors"}', value: 1}]
  - name: of three gateways one is down, and one is not ready
    interval: 30s
    input_series:
      - {series: 'up{job="chubby-gateway",cell="c",instance="g"}', values: '0x200'}
      - {series: 'up{job="chubby-gateway",cell="c",instance="h"}', values: '1x200'}
      - {series: 'up{job="chubby-gateway",cell="c",instance="i"}', values: '1x200'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="c",instance="h"}', values: '0x200'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="c",instance="i"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{labels: '{alertname="ChubbyGatewayDown"}', value: 2}]
  - name: no gateway serves, in a cell with a master and in one without
    interval: 30s
    input_series:
      - {series: 'up{job="chubby-gateway",cell="c",instance="g"}', values: '0x200'}
      - {series: 'up{job="chubby-gateway",cell="c",instance="h"}', values: '1x200'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="c",instance="h"}', values: '0x200'}
      - {series: 'chubby_known_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby-gateway",cell="d",instance="i"}', values: '1x200'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="d",instance="i"}', values: '0x200'}
      - {series: 'chubby_known_master{job="chubby",cell="d",instance="2"}', values: '0x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{labels: '{alertname="ChubbyNoGateway",cell="c"}', value: 1}]
  - name: a gateway refuses connections
    interval: 30s
    input_series:
      - {series: 'chubby_gateway_refused_connections_total{job="chubby-gateway",cell="c",instance="g",reason="files"}', values: '0x20 4x200'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{labels: '{alertname="ChubbyGatewayFull"}', value: 1}]
  - name: one gateway cannot load its secrets, and another recovers quickly
    interval: 30s
    input_series:
      - {series: 'chubby_gateway_http_secrets_load_failed{job="chubby-gateway",cell="c",instance="g"}', values: '0x10 1x200'}
      - {series: 'chubby_gateway_http_secrets_load_failed{job="chubby-gateway",cell="c",instance="h"}', values: '0x20 1x4 0x200'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 12m
        exp_samples: [{labels: '{alertname="ChubbyGatewaySecretsInvalid",instance="g"}', value: 1}]
  - name: the certificate of a gateway expires
    interval: 30s
    input_series:
      - {series: 'chubby_gateway_certificate_expires_seconds{job="chubby-gateway",cell="c",instance="g"}', values: '86400x200'}
    promql_expr_test:
      - expr: 'count by (alertname, port) (ALERTS{alertstate="firing"})'
        eval_time: 5m
        exp_samples: [{labels: '{alertname="ChubbyCertificateEnds",port="zookeeper"}', value: 1}]

  # With service discovery, a lost target has no series at all.
  - name: one pod of three stays Pending
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="3"}', values: '1x10 stale'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="1"}', values: '1x10 0x190'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="2"}', values: '1x200'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="3"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChubbyNoRedundancy",cell="c"}', value: 1}
          - {labels: '{alertname="ChubbyTargetsMissing",cell="c"}', value: 1}
  - name: a pod is replaced within a minute
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="3"}', values: '1x10 stale _ 1x20'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="1"}', values: '1x10 0 0 1x20'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="2"}', values: '1x200'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="3"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
  - name: a replica was removed from the cell
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="2"}', values: '1x200'}
      - {series: 'up{job="chubby",cell="c",instance="3"}', values: '1x10 stale'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x200'}
      - {series: 'chubby_failures_tolerated{job="chubby",cell="c",instance="1"}', values: '1x10 0x190'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="2"}', values: '1x200'}
      - {series: 'chubby_peer_voting{job="chubby",cell="c",instance="1",peer="3"}', values: '1x10 stale'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: []
  - name: all pods of one cell disappear, and another cell works
    interval: 30s
    input_series:
      - {series: 'up{job="chubby",cell="c",instance="1"}', values: '1x10 stale'}
      - {series: 'chubby_is_master{job="chubby",cell="c",instance="1"}', values: '1x10 stale'}
      - {series: 'up{job="chubby",cell="d",instance="9"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="ChubbyNoMaster",cell="c"}', value: 1}
  - name: a cell whose pods were never seen
    interval: 30s
    input_series:
      - {series: 'chubby:targets:expected{job="chubby",cell="c"}', values: '3x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ChubbyNoMaster",cell="c"}', value: 1}
  - name: one gateway of two is absent
    interval: 30s
    input_series:
      - {series: 'chubby:targets:expected{job="chubby-gateway",cell="c"}', values: '2x200'}
      - {series: 'up{job="chubby-gateway",cell="c",instance="g"}', values: '1x200'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="c",instance="g"}', values: '1x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChubbyTargetsMissing",cell="c"}', value: 1}
  - name: all gateways disappear
    interval: 30s
    input_series:
      - {series: 'up{job="chubby-gateway",cell="c",instance="g"}', values: '1x10 stale'}
      - {series: 'chubby_gateway_ready{job="chubby-gateway",cell="c",instance="g"}', values: '1x10 stale'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 7m
        exp_samples:
          - {labels: '{alertname="ChubbyNoGateway",cell="c"}', value: 1}
  - name: gateways that were never seen
    interval: 30s
    input_series:
      - {series: 'chubby:targets:expected{job="chubby-gateway",cell="c"}', values: '2x200'}
    promql_expr_test:
      - expr: 'count by (alertname, cell) (ALERTS{alertstate="firing"})'
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="ChubbyNoGateway",cell="c"}', value: 1}
