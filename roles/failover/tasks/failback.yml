---
- name: Remove the marks
  ansible.builtin.import_tasks: mark.yml
  vars:
    __failover_state: unmarked
  tags: [failover]
