---
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml
  vars:
    __is_strict: true

- name: Restore a database
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  roles:
    - role: kubeblocks.multicluster.restore
    # Members in other clusters get their data from the one that is left.
    - role: kubeblocks.multicluster.repair
      tags: [restore]
      when: not ansible_check_mode and restore_result.given_up | default([]) | length > 0
