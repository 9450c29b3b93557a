---
- name: Peers | Update the peer lists of all clusters
  kubeblocks.multicluster.mesh_peers:
    request_timeout: "{{ kubeblocks_request_timeout or 3 }}"
    state: "{{ __failover_peers }}"
    assume_dead: "{{ __failover_assume_dead | default([]) }}"
  register: failover_peers_result
  when:
    - __common_has_mesh
    - not __failover_simulate | default(false)
