---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Restore a database
    description:
      - Continues an etcd that has lost its quorum with the member that has the latest data, or restores
        a backup into a new etcd.
      - Continues a PostgreSQL that has lost two members with the last one, or makes a new one from
        its backups.
    author: The kubeblocks.multicluster authors
    options:
      restore_target_time:
        description: For a PostgreSQL, up to when it is restored. With a zone, such as C(2026-12-24T18:30:00Z).
        type: str
        default: ""
      restore_name:
        description: Name of the new PostgreSQL. By default that of the old one, which must
          be gone then.
        type: str
        default: ""
      restore_wait_timeout:
        description: Seconds to wait for lost members if C(restore_give_up) is empty.
        type: int
        default: 600
      restore_folder:
        description: Folder with the backups of etcd, C(backup_folder).
        type: path
        default: ~/kubeblocks-backups
      restore_s3:
        description: S3 store with the backups of etcd, C(backup_s3).
        type: dict
        default: {}
      restore_give_up:
        description: The lost members, by the names of their Pods, exactly. Writes that
          only they have are lost. For a PostgreSQL, those that cannot start. It is refused
          in an inventory.
        type: list
        elements: str
        default: []
      restore_backup:
        description: Name of a backup to restore into a new database, or C(latest).
        type: str
        default: ""
      restore_timeout:
        description: Seconds to copy and restore the data of one member.
        type: int
        default: 3600
