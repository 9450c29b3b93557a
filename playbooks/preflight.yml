---
# All hosts are in this play, so that a missing or second control plane is reported.
- name: Check before anything is written
  hosts: control_plane:data_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  tasks:
    - name: Check the variables
      ansible.builtin.import_tasks: common/tasks/check_variables.yml

    - name: Check before anything is written
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.preflight
        rolespec_validate: false # the module checks its options, once for all hosts
