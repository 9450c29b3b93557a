---
- name: Show what would happen if these contexts were dead
  ansible.builtin.import_tasks: mark.yml
  vars:
    __failover_state: marked
    __failover_simulate: true
  tags: [failover]
