---
galaxy_info:
  author: The kubeblocks.multicluster authors
  description: Settings and tasks that the other roles share
  license: GPL-3.0-or-later
  min_ansible_version: "2.22"
dependencies: []
