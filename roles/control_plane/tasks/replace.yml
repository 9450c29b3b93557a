---
- name: Replace | Detach the data planes from the lost one
  kubeblocks.multicluster.lost_control_plane:
  tags: [control_plane]
