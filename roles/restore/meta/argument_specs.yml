---
argument_specs:
  main:
    short_description: Restore an etcd
    description:
      - Continues an etcd that has lost its quorum with the member that has the latest data, or restores a backup into a new etcd.
    author: The kubeblocks.multicluster authors
    options:
      restore_give_up:
        description: The lost members, by the names of their Pods, exactly. Writes that only they have are lost.
        type: list
        elements: str
      restore_wait_timeout:
        description: Seconds to wait for lost members if C(restore_give_up) is empty.
        type: int
      restore_backup:
        description: Name of a backup to restore into a new etcd, or C(latest).
        type: str
      restore_folder:
        description: Folder with the backups, C(backup_folder).
        type: path
      restore_s3:
        description: S3 store with the backups, C(backup_s3).
        type: dict
      restore_accept:
        description: C(lease.held=ID) continues although the run with this ID may still be active. The message has the ID.
        type: list
        elements: str
      restore_timeout:
        description: Seconds to copy and restore the data of one member.
        type: int
