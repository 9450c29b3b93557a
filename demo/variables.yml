---
postgresql_name: db
postgresql_storage: 1Gi
# A slow machine takes longer than the default time limits, and its load would look like a distance between the members.
kubeblocks_wait_timeout: 3600
etcd_heartbeat_interval: 100
