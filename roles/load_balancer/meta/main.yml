---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: MetalLB with a pool of addresses for each data plane
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: [kubeblocks.multicluster.common]
