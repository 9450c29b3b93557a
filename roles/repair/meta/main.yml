---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Replaces members of an etcd that cannot recover by themselves
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
