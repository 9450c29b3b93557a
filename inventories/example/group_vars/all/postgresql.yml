---
postgresql_name: db                                     # without a name, site creates no PostgreSQL
# postgresql_version: 18                                # this and the placement cannot be changed later
# postgresql_placement: [k8s-1, k8s-2, k8s-3]
# postgresql_storage: 10Gi
# postgresql_resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {cpu: "2", memory: 2Gi}}
# postgresql_parameters: {max_connections: 200}
# postgresql_clusters: [{name: orders, storage: 100Gi}] # more of them; the variables above are their defaults
# backup_s3: {bucket: backups, secret: default/s3}      # with the next line, backups: see docs/how-to/backup.md
# postgresql_backup_key_file: ~/backup.key
