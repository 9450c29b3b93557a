---
argument_specs:
  main:
    short_description: Back up an etcd
    description:
      - Saves a snapshot of one member, checks it, and deletes old ones.
    author: The kubeblocks.multicluster authors
    options:
      backup_folder:
        description: Folder on this host for the backups. With C(backup_s3), snapshots are only there until they are uploaded.
        type: path
        default: ~/kubeblocks-backups
      backup_s3:
        description: S3 store for the backups, with C(bucket), C(prefix), C(endpoint_url), C(region), C(profile), C(ca_cert)
          and C(addressing_style). Never set credentials here.
        type: dict
        default: {}
      backup_keep:
        description: How many backups of this etcd to keep. C(0) keeps all.
        type: int
        default: 14
      backup_keep_days:
        description: For how many days to keep backups. C(0) sets no limit. The newest one is always kept.
        type: float
        default: 0
      backup_restore_test:
        description: Whether to also restore each snapshot in the member's Pod, as a test. This needs twice the room.
        type: bool
        default: false
      backup_timeout:
        description: Seconds to save, check and copy a snapshot.
        type: int
        default: 3600
