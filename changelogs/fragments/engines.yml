---
breaking_changes:
  - The modules ``etcd_backup``, ``etcd_leader``, ``etcd_members_info``, ``etcd_repair`` and ``etcd_restore`` now begin with ``database_``. They find the engine from the Cluster.
  - database_members_info - the result ``etcd_members`` is now ``members``.
removed_features:
  - The option ``container`` of ``database_members_info``, ``endpoints_info`` and ``status_info``. The engine knows it.
