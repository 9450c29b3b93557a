---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Spreads one PostgreSQL over three data planes
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
