---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Saves snapshots of an etcd on this host or in an S3 store
  license: GPL-3.0-or-later
  min_ansible_version: "2.19"
dependencies: [kubeblocks.multicluster.common]
