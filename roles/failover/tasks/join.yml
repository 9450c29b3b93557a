---
- name: Reconnect clusters that have returned to the mesh
  ansible.builtin.import_tasks: peers.yml
  vars:
    __failover_peers: connected
  tags: [failover]
