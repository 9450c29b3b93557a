---
- name: Show the addresses of each database
  ansible.builtin.include_tasks:
    file: addresses.yml
    apply:
      tags: [endpoints]
  loop: >-
    {{ __common_chosen if kubeblocks_database else __common_chosen | selectattr('engine', 'in', __common_engines
    | default(['etcd', 'postgresql'])) }}
  loop_control:
    loop_var: __endpoints_database
    label: "{{ __endpoints_database.key }}"
  run_once: true
  tags: [endpoints]
