---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Finds what would go wrong before anything is written
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
