---
major_changes:
  - Playbook ``replace_control_plane`` - a new cluster takes over the databases of a control plane that is gone for good. Their members are not restarted.
minor_changes:
  - site - saves a copy of the ``Cluster`` of each etcd in the data planes, for ``replace_control_plane``.
  - switchover - can move the leader out of a cluster that is marked as unavailable, and stops while another run changes the operator.
  - site - the Lease of a killed run can be taken over by accepting ``lease.held`` in ``kubeblocks_accept``. The finding ``release.in_progress`` has this name now, too.
  - preflight - downloads and checks the CRDs if the control plane does not have them yet.
  - preflight, status - say if a ``failover`` was interrupted before it changed the operator, because ``site`` does not complete it.
  - repair - if a member cannot be repaired, room is made in a full database all the same.
bugfixes:
  - site - in OpenShift, the API servers refused all Pods of members.
  - site - says if the address of a cluster refuses tokens of ServiceAccounts, as Rancher's proxy does. Also uses ``tls-server-name`` of the kubeconfig for the operator.
  - preflight - refuses the load balancer of k3s for etcd, because it takes over ports of the nodes. Notices a missing CSI driver of old StorageClasses, such as ``gp2`` in EKS. Temporary Pods also work in namespaces with Istio.
  - backup - if an old backup could not be deleted, no new one was saved. A wrong clock could delete all old ones.
  - restore - load balancers could interrupt the restore of a large backup each time.
  - site - disconnected a cluster from the mesh if ``cluster_mesh_id`` was missing for its host. ``preflight`` refuses that now.
  - status - warns if certificates of the mesh are not renewed.
  - status - did not show some problems, for example members of different etcds, or a missing member.
  - endpoints - replaced working addresses in files for clients while a cluster responded slowly. The default time limits are longer now.
  - site - any annotation for load balancers of clients switched off the check whether their cloud creates them on the internet. Load balancers of AWS with public addresses were not recognised.
  - preflight - refuses MetalLB beside the load balancer of k3s.
  - site - with ``--limit`` or ``--tags``, it always stopped if the hosts have other names than their contexts in the kubeconfig.
  - failover - a cluster that had returned during the run was marked if it refused the credential of this host.
  - mesh_connectivity - did nothing and reported success with ``--tags cluster_mesh``.
  - restore - with ``--tags restore``, the other members were not repaired.
  - If ``preflight`` runs on another host than the controller, ``-vvv`` no longer shows the Helm values.
  - If an API server or its load balancer responds with a temporary error (HTTP 500, 502, 503 or 504), reads are repeated once.
  - preflight - also checks whether the operator's namespace would accept new Pods while the operator runs.
