---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Shows what is true in all clusters
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
