---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Backs up an etcd or a PostgreSQL
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
