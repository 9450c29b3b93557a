---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Moves the leader of an etcd to another member
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
