---
major_changes:
  - uninstall - this new playbook removes what ``site`` has created, also while a cluster is dead.
minor_changes:
  - site - cleans the clusters in the group ``removed_data_plane``.
