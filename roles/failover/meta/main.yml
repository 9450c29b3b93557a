---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Marks data planes as unavailable, and takes the marks away
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
