---
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml
  vars:
    __is_strict: true

- name: Remove what site has created
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  roles:
    - role: kubeblocks.multicluster.uninstall
