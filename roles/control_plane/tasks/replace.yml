---
- name: Replace | Detach the data planes from the lost one
  kubeblocks.multicluster.lost_control_plane:
    uid: "{{ control_plane_lost }}"
  tags: [control_plane]
