---
# Each needs only the metrics of one cluster. Each has a section in docs/how-to/alerts.md.
# A switchover takes seconds, and an update keeps each member away for less than the five minutes of a warning.
- alert: PostgreSQLCannotWrite
  expr: >-
    min by (kubeblocks_database) (kubeblocks_postgresql_writable) == 0
    or max by (kubeblocks_database) (haproxy_backend_active_servers{proxy="write", kubeblocks_database!=""}) != 1
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.kubeblocks_database }} takes no writes from this cluster. Run status."

- alert: PostgreSQLCommitsWaitForReplicas
  expr: max by (kubeblocks_database) (kubeblocks_postgresql_commit_wait_seconds) >= 10
  for: 1m
  labels: {severity: warning}
  annotations:
    summary: >-
      Commits of {{ $labels.kubeblocks_database }} have waited {{ $value | humanizeDuration }} for a replica.
      Check the links and the disks of both replicas.

- alert: EtcdHasNoQuorum
  expr: max by (kubeblocks_database) (etcd_server_has_leader{kubeblocks_database!=""}) == 0
  for: 1m
  labels: {severity: critical}
  annotations:
    summary: "{{ $labels.kubeblocks_database }} has no leader, as this cluster sees it. Run status."

# HAProxy also knows it in a cluster whose own member is gone, or that has none.
- alert: PostgreSQLHasNoSpareMember
  expr: >-
    min by (kubeblocks_database, member) (
      kubeblocks_postgresql_member_working
      or label_replace(haproxy_server_status{proxy="read", state="UP", kubeblocks_database!=""},
        "member", "$1", "server", "(.+)")
    ) == 0
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.member }} does not work, so {{ $labels.kubeblocks_database }} cannot lose another cluster. Run status.

# Before 3.6, etcd does not say how many members it has, and three are assumed.
- alert: EtcdLacksMember
  expr: >-
    (
      sum by (kubeblocks_database, pod) (etcd_network_active_peers{kubeblocks_database!=""})
      or 0 * sum by (kubeblocks_database, pod) (etcd_server_has_leader{kubeblocks_database!=""})
    ) + 1 < (
      sum by (kubeblocks_database, pod) (etcd_network_known_peers)
      or 3 * group by (kubeblocks_database, pod) (etcd_network_peer_sent_bytes_total)
    )
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} does not reach all other members of {{ $labels.kubeblocks_database }}. Run status."

- alert: PostgreSQLReplicaLags
  expr: max by (kubeblocks_database, member) (kubeblocks_postgresql_member_lag_bytes) > 16 * 2 ^ 20
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.member }} of {{ $labels.kubeblocks_database }} lags by {{ $value | humanize1024 }}B."

- alert: DatabaseVolumeIsFilling
  expr: >-
    max by (kubeblocks_database, pod) (
      1 - kubeblocks_postgresql_volume_free_bytes / kubeblocks_postgresql_volume_size_bytes
      or etcd_mvcc_db_total_size_in_bytes{kubeblocks_database!=""} / etcd_server_quota_backend_bytes
    ) >= 0.8
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.pod }} of {{ $labels.kubeblocks_database }} has used {{ $value | humanizePercentage }} of its space.

- alert: PostgreSQLArchivingFails
  expr: >-
    max by (kubeblocks_database, pod)
      (kubeblocks_postgresql_wal_waiting_seconds > 30 or kubeblocks_postgresql_archive_has_hole == 1)
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.pod }} of {{ $labels.kubeblocks_database }} does not archive its WAL,
      or the archive has a hole. Run status.

# The first backup of a new database may take a while.
- alert: PostgreSQLBackupIsOld
  expr: min by (kubeblocks_database) (kubeblocks_postgresql_base_backup_age_seconds) > 2 * 86400
  for: 1h
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.kubeblocks_database }} has no base backup of the last two days. Run backup."

- alert: DatabaseCertificateExpires
  expr: min by (kubeblocks_database) (kubeblocks_postgresql_certificate_remaining_seconds) < 30 * 86400
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      A certificate of {{ $labels.kubeblocks_database }} or its etcd expires in
      {{ $value | humanizeDuration }}. Run site.

# site writes these times into the rules, because no program reports the certificates of etcd and of a mesh.
- alert: CertificateIsNotRenewed
  expr: kubeblocks_certificate_overdue_timestamp_seconds < time()
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "A certificate of {{ $labels.issued_for }} has less than a quarter of its life left. Run site."

# The CronJob renews each token at half of its life, and fails if it cannot. Only the control plane has these series.
- alert: OperatorTokenIsNotRenewed
  expr: >-
    time() - (
      max by (namespace) (kube_cronjob_status_last_successful_time{cronjob="kubeblocks-token-renewal"})
      or max by (namespace) (kube_cronjob_created{cronjob="kubeblocks-token-renewal"})
    ) > 30 * 60
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      The CronJob that renews the operator's tokens has not succeeded for {{ $value | humanizeDuration }}. Run status.

- alert: PatroniIsPaused
  expr: max by (kubeblocks_database) (patroni_is_paused{kubeblocks_database!=""}) == 1
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "Patroni is paused, so {{ $labels.kubeblocks_database }} does not fail over."

- alert: PatroniCannotReachEtcd
  expr: time() - min by (kubeblocks_database, pod) (patroni_dcs_last_seen{kubeblocks_database!=""}) > 45
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: >-
      {{ $labels.pod }} does not reach etcd, so it cannot become the primary of {{ $labels.kubeblocks_database }}.

# An exporter that does not run is no target. One is expected beside each guard.
- alert: DatabaseMetricsAreMissing
  expr: >-
    min by (kubeblocks_database, pod) (
      up{kubeblocks_database!=""} == 0 or pg_up{kubeblocks_database!=""} == 0
      or label_replace(
        up{job=~".*multicluster-guard"} unless on (kubeblocks_database) up{job=~".*multicluster-exporter"},
        "pod", "$1-exporter", "kubeblocks_database", ".*/(.*)"
      )
    )
  for: 5m
  labels: {severity: warning}
  annotations:
    summary: "{{ $labels.pod }} of {{ $labels.kubeblocks_database }} gives no metrics, so other alerts may not fire."
