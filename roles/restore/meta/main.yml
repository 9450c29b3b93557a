---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Continues an etcd that has lost its quorum, or restores a backup
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
