---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Back up a database
    description:
      - Saves a snapshot of one member of an etcd, checks it, and deletes old ones.
      - Lets a PostgreSQL take a base backup now.
    author: The kubeblocks.multicluster authors
    options:
      backup_folder:
        description: Folder on this host for the backups. With C(backup_s3), snapshots are
          only there until they are uploaded.
        type: path
        default: ~/kubeblocks-backups
      backup_s3:
        description: S3 store for the backups, with C(bucket), C(prefix), C(endpoint_url),
          C(region), C(profile), C(ca_cert) and C(addressing_style). For PostgreSQL also
          C(secret), which names a Secret with the credentials. Never set credentials here.
        type: dict
        default: {}
      backup_keep:
        description: How many backups of this etcd to keep. C(0) keeps all.
        type: int
        default: 14
      backup_keep_days:
        description: For how many days to keep backups. C(0) sets no limit. The newest one
          is always kept.
        type: float
        default: 0
      backup_restore_test:
        description: Whether to also restore it as a test. For etcd that is in the member's
          Pod, and needs twice the room. For PostgreSQL it is in a temporary Pod in another
          cluster.
        type: bool
        default: false
      backup_timeout:
        description: Seconds to take a backup, and to test it.
        type: int
        default: 3600
