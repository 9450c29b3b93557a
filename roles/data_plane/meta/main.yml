---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Prepares one data plane for the operator and its databases
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
