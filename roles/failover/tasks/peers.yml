---
- name: Peers | Update the peer lists of all clusters
  kubeblocks.multicluster.mesh_peers:
    accept: "{{ failover_accept }}"
    request_timeout: "{{ kubeblocks_request_timeout or 3 }}"
    state: "{{ __failover_peers }}"
    assume_dead: "{{ __failover_assume_dead | default([]) }}"
  register: failover_peers_result
  # A cluster that a drill has just repaired may need a moment until it responds.
  until: >-
    __failover_peers == 'disconnected' or __failover_retries is not defined
    or failover_peers_result.disconnected | default([]) | select('in', __failover_aliases)
    | map('extract', __failover_aliases) | intersect(__failover_contexts) | length == 0
  retries: "{{ __failover_retries | default(0) }}"
  delay: 5
  when:
    - __common_has_mesh
    - not __failover_simulate | default(false)
