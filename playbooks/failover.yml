---
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml

- name: Mark contexts as unavailable and show the remaining addresses
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Mark contexts as unavailable
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.failover

    - name: Find the addresses of the members
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.endpoints
        tasks_from: info
      vars:
        __common_engines: [etcd] # the address of a PostgreSQL never changes
