---
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml

- name: Show the addresses of the members
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Find the addresses of the members
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.endpoints
        tasks_from: info
