---
minor_changes:
  - Modules take ``contexts``, ``context``, ``kubeconfig`` and other shared options from the inventory if a task does not set them.
  - Each module that writes checks by itself that the contexts lead to the recorded clusters, also in your own playbooks.
  - site - Helm is not started for a release that already has the requested chart and values.
  - Tables are also shown without ``-v`` if a module runs on another host.
breaking_changes:
  - Roles no longer have their own copies of shared settings, such as ``repair_kubeconfig`` or ``control_plane_version``. Use the variables in ``docs/variables.md``.
  - The variables ``preflight_accept``, ``etcd_accept`` and those of the other roles of ``site`` are now ``kubeblocks_accept``, and their ``*_wait_timeout`` is ``kubeblocks_wait_timeout`` (300 s).
  - The variables ``*_namespace`` and ``*_name`` of ``backup``, ``restore``, ``repair``, ``switchover``, ``report`` and ``endpoints`` are now ``kubeblocks_database``. The lists ``failover_databases`` and ``preflight_databases`` are gone.
  - The variable ``failover_engine`` is now ``failover_method``. Option and result ``engine`` of ``context_mark`` are ``method``.
  - The modules ``context_identity``, ``preflight_report`` and ``status_report`` are now ``context_identity_info``, ``preflight_info`` and ``status_info``.
  - The modules ``context_record``, ``operator_kubeconfig`` and ``removed_contexts`` are now ``operator_contexts``.
  - The modules ``etcd_version``, ``etcd_settings`` and ``cluster_copy`` are now steps of ``etcd_cluster``.
removed_features:
  - The module ``placement_info``. The playbook ``preflight`` gives the same advice.
  - Variables for the names of MetalLB's namespace, release and pool, of the operator's Secret, and of the release of the etcd addon.
  - The variables ``load_balancer_auto_assign``, ``load_balancer_avoid_buggy_ips``, ``cluster_mesh_certificate_days``, ``cluster_mesh_renew_days``, ``endpoints_in_cluster`` and ``failover_sync_timeout``. The modules keep these options.
  - The variable ``cluster_mesh_service_annotations``. Set ``clustermesh.apiserver.service.annotations`` in ``cluster_mesh_values``.
