---
- name: Mark contexts as unavailable
  ansible.builtin.import_tasks: mark.yml
  vars:
    __failover_state: marked
  tags: [failover]
