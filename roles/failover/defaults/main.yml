---
failover_names: []
failover_purpose: failure
failover_reason: ""
failover_orphans: report
failover_delete_claims: []
failover_window: 60
failover_samples: 5
failover_method: auto
failover_in_cluster: always
failover_watch_timeout: 420
failover_members_timeout: 300
