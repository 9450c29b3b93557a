---
major_changes:
  - Playbook ``site`` - installs KubeBlocks in one Kubernetes cluster with access to others, and creates an etcd with members in several clusters.
  - Playbook ``preflight`` - checks all clusters and lists what would go wrong, before anything is written. It also tests connections from inside the clusters.
  - Playbook ``status`` - shows the status of all clusters and members.
  - All playbooks verify the identity of a cluster before they write to it, and refuse a context that suddenly leads to another cluster.
minor_changes:
  - Data planes that share a machine, a zone or a storage system count as one failure domain. Declare others with the host variable ``failure_domain``.
  - The control plane's cluster can also be a data plane, with ``kubeblocks_control_plane_is_data_plane``.
  - A new data plane in the inventory does not move members of an existing etcd.
