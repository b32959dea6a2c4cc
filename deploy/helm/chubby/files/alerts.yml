# deploy/helm/render makes this file from deploy/monitoring/alerts.yml.
# Alerts for a cell, for Prometheus. Each says in a sentence what to do, and `runbook` names its part
# of the manual. They expect the job `chubby` as deploy/monitoring/prometheus.yml has it: all replicas
# of a cell have its name in the label `cell`. So have its gateways, in the job `chubby-gateway`.
# With service discovery, a lost target is absent rather than down. The optional recording rule
# chubby:targets:expected says how many there should be; see docs/monitoring.md.
# severity: page = wake somebody; ticket = somebody looks on the next day.
groups:
  - name: chubby
    rules:
      - alert: ChubbyNoMaster
        # The master's web port may be silent: the other replicas know whether there is one.
        expr: >-
          (max by (cell) (chubby_is_master) == 0 unless max by (cell) (chubby_known_master) > 0)
          or (count by (cell) (count_over_time(up{job="chubby"}[1h]) or chubby:targets:expected{job="chubby"})
              unless on (cell) up{job="chubby"} == 1)
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Cell {{ $labels.cell }} has no master: nobody gets a lock, and sessions cannot be renewed."
          action: "Start the replicas that are down. The cell works again when a majority runs."
          runbook: docs/alerts.md#chubbynomaster

      - alert: ChubbyNotCommitting
        # The window bridges the moments in which a new master commits before it stalls too. A replica
        # without a quorum may only be partitioned: see ChubbyNoMaster and ChubbyReplicaNotReady.
        expr: max by (cell) (max_over_time(chubby_commit_stalled{cause!="no_quorum"}[1m])) > 0
        for: 90s
        labels: {severity: page}
        annotations:
          summary: >-
            Cell {{ $labels.cell }} is not committing.
            {{- with printf "topk(1, sum by (cause, suspect) (sum_over_time(chubby_commit_stalled{cell=%q,cause!='no_quorum'}[1m])))" $labels.cell | query }}
            Likely cause: {{ . | first | label "cause" }}
            {{- if ne (. | first | label "suspect") "0" }} at replica {{ . | first | label "suspect" }}{{ end }}.{{ end }}
          action: "Run `chubby doctor`, and check the disk or the link that it names."
          runbook: docs/alerts.md#chubbynotcommitting

      - alert: ChubbyNoRedundancy
        expr: >-
          (max by (cell) (chubby_failures_tolerated and on (instance) chubby_is_master == 1) == 0)
          and on (cell) (count by (cell) (up{job="chubby"}) > 2 or sum by (cell, instance) (chubby_peer_voting) > 1)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "Cell {{ $labels.cell }} works, but stops if one more replica fails."
          action: "Bring back the replicas that `chubby status` shows as missing, before you restart anything else."
          runbook: docs/alerts.md#chubbynoredundancy

      - alert: ChubbyReplicaDown
        expr: up{job="chubby"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.instance }} of cell {{ $labels.cell }} does not answer."
          action: "Start its machine and `chubbyd`. If the machine is lost, replace it."
          runbook: docs/alerts.md#chubbyreplicadown

      - alert: ChubbyTargetsMissing
        # The master has one series for each of the other replicas.
        expr: >-
          max by (cell, job) (chubby:targets:expected
            or 1 + count by (cell, job, instance) (chubby_peer_voting and on (cell, instance) chubby_is_master == 1))
          - count by (cell, job) (up{job=~"chubby|chubby-gateway"}) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Job {{ $labels.job }} of cell {{ $labels.cell }} is missing {{ $value }} of its targets."
          action: "Look for a pod that is Pending or was deleted, or add the missing targets to Prometheus."
          runbook: docs/alerts.md#chubbytargetsmissing

      - alert: ChubbyReplicaAiling
        expr: chubby_healthy == 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.instance }} of cell {{ $labels.cell }} runs, but takes no part."
          action: "Read the reason in `chubby status`, and do what it says."
          runbook: docs/alerts.md#chubbyreplicaailing

      - alert: ChubbyReplicaNotReady
        # Only for a voter of a cell in which another replica is ready.
        expr: >-
          (chubby_ready == 0 and chubby_healthy == 1) * on (cell, instance) group_left (replica) chubby_info
          and on (cell, replica) label_replace(chubby_peer_voting == 1, "replica", "$1", "peer", "(.*)")
          and on (cell) chubby_ready == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.instance }} of cell {{ $labels.cell }} is partitioned or behind, or its disk hangs."
          action: "Read the reason at /readyz of that replica, and run `chubby doctor`."
          runbook: docs/alerts.md#chubbyreplicanotready

      - alert: ChubbyReplicaBehind
        expr: >-
          max by (cell, peer) (chubby_peer_lag_slots and on (instance) chubby_is_master == 1) > 5000
          and max by (cell, peer) (chubby_peer_up and on (instance) chubby_is_master == 1) == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.peer }} of cell {{ $labels.cell }} does not catch up with the others."
          action: "Compare its disk and its network with those of the others. Until it catches up, another failure can make the cell slow."
          runbook: docs/alerts.md#chubbyreplicabehind

      - alert: ChubbyMasterChanges
        expr: max by (cell) (increase(chubby_elections_total[15m])) > 3
        labels: {severity: ticket}
        annotations:
          summary: "Cell {{ $labels.cell }} has had several new masters within 15 minutes."
          action: "Look for a slow disk, a full processor or a bad network at the replicas that lose the mastership."
          runbook: docs/alerts.md#chubbymasterchanges

      - alert: ChubbyBusyMachine
        expr: max_over_time(chubby_loop_longest_seconds[5m]) > chubby_lease_seconds / 4
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.instance }} hears the others up to {{ $value | humanizeDuration }} late. A master that is later than its lease is replaced."
          action: "Move other programs away from that machine, or set a longer `lease-ms` on all replicas."
          runbook: docs/alerts.md#chubbybusymachine

      - alert: ChubbySlowDisk
        expr: histogram_quantile(0.9, rate(chubby_log_sync_seconds_bucket[5m])) > 0.1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Writes of replica {{ $labels.instance }} take {{ $value | humanizeDuration }} until they are durable."
          action: "Find out what else uses this disk, and move it elsewhere, or give the replica a faster one."
          runbook: docs/alerts.md#chubbyslowdisk

      - alert: ChubbyDiskFull
        expr: chubby_disk_free_bytes < 1e9 or chubby_disk_free_bytes / chubby_disk_size_bytes < 0.05
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Replica {{ $labels.instance }} has {{ $value | humanize }} left on its disk (bytes, or the share)."
          action: "Free some room on the file system of its data directory, but delete nothing in that directory."
          runbook: docs/alerts.md#chubbydiskfull

      - alert: ChubbyCellNearlyFull
        expr: max by (cell) (chubby_usage_bytes / (chubby_capacity_bytes > 0) and chubby_is_master == 1) >= 0.8
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "Cell {{ $labels.cell }} uses {{ $value | humanizePercentage }} of its capacity."
          action: "Find what uses the space with `chubby du` and delete it, or give the replicas more memory or disk space."
          runbook: docs/alerts.md#chubbycellnearlyfull

      - alert: ChubbyQuotaNearlyFull
        expr: max by (cell, directory) (chubby_quota_usage_ratio and on (cell, instance) chubby_is_master == 1) >= 0.8
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Directory {{ $labels.directory }} of cell {{ $labels.cell }} uses {{ $value | humanizePercentage }} of its quota."
          action: "Find what uses the space with `chubby du` and delete it, or raise the limit with `chubby quota`."
          runbook: docs/alerts.md#chubbyquotanearlyfull

      - alert: ChubbyDamagedFiles
        expr: chubby_damage_set_aside > 0 or chubby_log_damaged > 0
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.instance }} found damaged files on its disk."
          action: "Test the disk, and replace the machine while the other replicas are well."
          runbook: docs/alerts.md#chubbydamagedfiles

      - alert: ChubbyStatesDiffer
        expr: chubby_states_differ > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "The state of replica {{ $labels.instance }} differs from that of another one, and no majority has the same state."
          action: "Start the replicas that are down. When a majority has the same state, the others correct theirs."
          runbook: docs/alerts.md#chubbystatesdiffer

      - alert: ChubbyClockWrong
        expr: abs(chubby_wall_clock_seconds - timestamp(chubby_wall_clock_seconds)) > 10
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The time of day on {{ $labels.instance }} is wrong by {{ $value | humanizeDuration }}."
          action: "Set up NTP on that machine: locks are safe, but times in lists, logs and certificates are not."
          runbook: docs/alerts.md#chubbyclockwrong

      - alert: ChubbyClockRunsAway
        expr: abs(chubby_clock_rate_ppm) > 10000
        for: 15m
        labels: {severity: page}
        annotations:
          summary: "Two clocks of {{ $labels.instance }} differ in speed by {{ $value }} parts in a million."
          action: "Stop this replica, because leases may not be safe; unless NTP is correcting the clock after a long pause."
          runbook: docs/alerts.md#chubbyclockrunsaway

      - alert: ChubbyCertificateEnds
        # The daemon shortens the seven days for short-lived certificates, except in 0.7.0 and older.
        expr: >-
          (chubby_certificate_expires_seconds < 7 * 86400
           unless chubby_certificate_expires_seconds >= chubby_certificate_warning_seconds)
          or label_replace(chubby_gateway_certificate_expires_seconds < 7 * 86400
           unless chubby_gateway_certificate_expires_seconds >= chubby_gateway_certificate_warning_seconds,
           "port", "zookeeper", "", "")
        labels: {severity: page}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.port }} expires in {{ $value | humanizeDuration }}."
          action: "Replace it by a new one. No restart is needed."
          runbook: docs/alerts.md#chubbycertificateends

      - alert: ChubbyCertificateUnusable
        expr: chubby_certificate_unusable == 1
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "The certificate files of {{ $labels.instance }} for {{ $labels.port }} would fail on a new connection or after a restart."
          action: "Run `chubby doctor`, which names the file and the cause. Restart no replica before the repair."
          runbook: docs/alerts.md#chubbycertificateunusable

      - alert: ChubbyClientCertificateExpires
        # A replica names the client only within its setting `client-expiry-warning`. The window
        # keeps the alert firing while the client reconnects.
        expr: >-
          min by (cell, principal) (
            min_over_time(chubby_client_certificate_expires_seconds{principal!=""}[15m])
            or min_over_time(chubby_principal_expiring_seconds[15m]) < +Inf)
          or on (cell) max by (cell) (max_over_time(chubby_principals_expiring[15m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ if $labels.principal }}The certificate of client {{ $labels.principal }} of cell {{ $labels.cell }} expires in {{ $value | humanizeDuration }}.{{ else }}Client certificates of cell {{ $labels.cell }} expire soon.{{ end }}"
          action: "Renew it, or the client will lose its locks. `chubby doctor` lists all such clients and their addresses."
          runbook: docs/alerts.md#chubbyclientcertificateexpires

      - alert: ChubbyClientRefused
        # The second line covers ports that do not name principals. A single burst of refusals
        # sets these metrics for 15 minutes, so `for` must be longer.
        expr: >-
          max by (cell, principal) (chubby_principal_refused) > 0
          or on (cell) max by (cell) (chubby_principals_refused) > 0
        for: 20m
        labels: {severity: ticket}
        annotations:
          summary: "Cell {{ $labels.cell }} keeps refusing the requests of {{ or $labels.principal `a client` }}."
          action: "Run chubby doctor to see the client, then check its ACLs and its quota."
          runbook: docs/alerts.md#chubbyclientrefused

      - alert: ChubbyCertificatesRejected
        expr: sum by (cell) (increase(chubby_tls_certificates_rejected_total[15m])) > 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "Cell {{ $labels.cell }} keeps rejecting client certificates."
          action: "Search the replicas' logs for `refused a`, which gives the address and the reason."
          runbook: docs/alerts.md#chubbycertificatesrejected

      - alert: ChubbyIssuerBroken
        expr: max by (job, cell) (chubby_issuer_broken) == 1
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A certificate authority of cell {{ $labels.cell }} was replaced, or has stopped issuing certificates."
          action: "Run chubby doctor. Restore or rotate the CA before more certificates are renewed."
          runbook: docs/alerts.md#chubbyissuerbroken

      - alert: ChubbyBackupFails
        # With `backup-every` above a day, make the two days two of those intervals.
        expr: >-
          increase(chubby_backup_failures_total[1d]) > 0
          or (time() - chubby_backup_last_success_timestamp_seconds > 2 * 86400
              and chubby_backup_last_success_timestamp_seconds > 0)
        labels: {severity: ticket}
        annotations:
          summary: "Replica {{ $labels.instance }} makes no backups."
          action: "Read the reason in its log, and remove it. Make a backup by hand with `chubby backup`."
          runbook: docs/alerts.md#chubbybackupfails

      - alert: ChubbyLocksLost
        expr: max by (cell) (increase(chubby_locks_lost_total[10m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: "Clients of cell {{ $labels.cell }} lost about {{ $value | humanize }} locks within 10 minutes."
          action: "Run `chubby history --recursive --abnormal /ls/local`, and find out why these clients could not renew their leases."
          runbook: docs/alerts.md#chubbylockslost

      - alert: ChubbyDeadlock
        expr: max by (cell) (chubby_deadlock_oldest_seconds) > 300
        labels: {severity: ticket}
        annotations:
          summary: "Clients of cell {{ $labels.cell }} have been deadlocked for {{ $value | humanizeDuration }}."
          action: "Run `chubby deadlocks`, and stop one client of each cycle."
          runbook: docs/alerts.md#chubbydeadlock

      - alert: ChubbyRestoreWait
        # A lagging replica reports too long a time, and one without a state reports none.
        expr: max by (cell) (chubby_restore_wait_seconds and chubby_is_master == 1) > 0
        for: 3m
        labels: {severity: page}
        annotations:
          summary: "Cell {{ $labels.cell }} was restored, and grants no locks for another {{ $value | humanizeDuration }}."
          action: "Tell the cell's users. If the wait is longer than intended, restore again with a shorter `--lock-wait`."
          runbook: docs/alerts.md#chubbyrestorewait

      - alert: ChubbyLongWait
        # Replicas name only the directories of their setting `wait-alert-directories`. Standbys
        # count while an election has no leader, so `for` must exceed the longest lock-delay.
        expr: max by (cell, directory) (chubby_directory_longest_wait_seconds) > 300
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A client of cell {{ $labels.cell }} has been waiting in {{ $labels.directory }} for {{ $value | humanizeDuration }}."
          action: "Run `chubby top` to find the lock, and `chubby who` to see its holder."
          runbook: docs/alerts.md#chubbylongwait

      - alert: ChubbyLongHold
        # This covers the same directories. Raise the threshold if your jobs run for longer. A
        # resigning leader counts for a moment, so keep a `for`.
        expr: max by (cell, directory) (chubby_directory_longest_hold_seconds) > 3600
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "A client of cell {{ $labels.cell }} has been holding a lock in {{ $labels.directory }} for {{ $value | humanizeDuration }}."
          action: "Run `chubby top --sort longest` to find the lock, and `chubby who` to see its holder."
          runbook: docs/alerts.md#chubbylonghold

      - alert: ChubbyClientsLimited
        expr: sum by (cell) (increase(chubby_refusals_total{reason="RESOURCE_EXHAUSTED"}[10m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: "Cell {{ $labels.cell }} refuses clients that want more than they may have."
          action: "Find the client with the most sessions in `chubby sessions`, and correct or stop it."
          runbook: docs/alerts.md#chubbyclientslimited

      - alert: ChubbyFewDescriptors
        expr: chubby_open_files / chubby_open_files_limit > 0.8 or chubby_active_connections / chubby_active_connections_limit > 0.8
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "Replica {{ $labels.instance }} has used {{ $value | humanizePercentage }} of its file descriptors."
          action: "Raise LimitNOFILE in the service, and restart this replica."
          runbook: docs/alerts.md#chubbyfewdescriptors

      - alert: ChubbyNoGateway
        # Without a master no gateway is ready, and ChubbyNoMaster says why.
        expr: >-
          count by (cell) (count_over_time(up{job="chubby-gateway"}[1h]) or chubby:targets:expected{job="chubby-gateway"})
          unless on (cell) chubby_gateway_ready == 1
          unless on (cell) max by (cell) (chubby_known_master) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "No gateway of cell {{ $labels.cell }} serves: HTTP requests fail, and ZooKeeper clients lose their sessions."
          action: "Start the gateways. One that runs says in its log why it is not ready."
          runbook: docs/alerts.md#chubbynogateway

      - alert: ChubbyGatewayDown
        expr: up{job="chubby-gateway"} == 0 or chubby_gateway_ready == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Gateway {{ $labels.instance }} of cell {{ $labels.cell }} does not serve."
          action: "Start it. If it runs, its log says why it is not ready."
          runbook: docs/alerts.md#chubbygatewaydown

      - alert: ChubbyGatewayFull
        expr: increase(chubby_gateway_refused_connections_total{reason!="tls"}[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "Gateway {{ $labels.instance }} refuses connections, for the reason {{ $labels.reason }}."
          action: "Find a program that leaks connections, raise the limit, or add a gateway."
          runbook: docs/alerts.md#chubbygatewayfull

      - alert: ChubbyGatewaySecretsInvalid
        expr: chubby_gateway_http_secrets_load_failed == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Gateway {{ $labels.instance }} cannot load its HTTP secrets, and still accepts the previous ones."
          action: "Correct the file before the gateway restarts. The gateway's log gives the reason."
          runbook: docs/alerts.md#chubbygatewaysecretsinvalid
