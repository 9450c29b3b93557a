---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Open the members of an etcd to clients, and say which addresses are true
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
