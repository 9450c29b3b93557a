---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Lets Prometheus see the databases, and gives it alerts
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
