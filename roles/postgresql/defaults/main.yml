---
# Made by make generate from plugins/module_utils/_spec. Change that.
postgresql_name: ""
postgresql_clusters: []
postgresql_etcd: ""
postgresql_namespace: postgresql
postgresql_tls_names: []
postgresql_termination_policy: Delete
postgresql_placement: []
postgresql_primary: ""
postgresql_version: 18
postgresql_image: "{{ kubeblocks_image_registry or 'ghcr.io' }}/zalando/spilo-18:4.1-p2"
postgresql_proxy_image: "{{ __common_docker }}/library/haproxy:3.2.21-alpine"
postgresql_storage: 10Gi
postgresql_storage_class: ""
postgresql_resources:
  requests:
    cpu: 100m
    memory: 512Mi
  limits:
    cpu: '2'
    memory: 2Gi
postgresql_proxy_resources:
  requests:
    cpu: 10m
    memory: 32Mi
  limits:
    cpu: '1'
    memory: 256Mi
postgresql_pool_size: 0
postgresql_parameters: {}
postgresql_users: []
postgresql_databases: []
postgresql_slots: []
postgresql_new_passwords: []
postgresql_failover_seconds: 3
postgresql_drain_seconds: 600
postgresql_client_exposure: ""
postgresql_backup_s3: "{{ backup_s3 | default({}) }}"
postgresql_backup_key_file: ""
postgresql_backup_keep_days: "{{ backup_keep_days | default(0) }}"
postgresql_backup_hour: 3
postgresql_backup_image: "{{ __common_docker }}/rclone/rclone:1.73.3"
