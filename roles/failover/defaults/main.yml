---
# Made by make generate from plugins/module_utils/_spec. Change that.
failover_in_cluster: always
failover_window: 60.0
failover_samples: 5
failover_names: []
failover_purpose: failure
failover_reason: ""
failover_orphans: report
failover_delete_claims: []
failover_method: auto
failover_watch_timeout: 420
failover_members_timeout: 300
