---
# For a control plane that is gone for good. The databases in the data planes go on, and belong to the new one
# afterwards.
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml
  vars:
    __required_hosts: "{{ groups.control_plane + groups.data_plane }}"

- name: Detach the data planes from the lost control plane
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Detach the data planes from the lost control plane
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.control_plane
        tasks_from: replace

# In check mode the data planes still belong to the lost one.
- name: Install the new control plane, and let it take over the databases
  ansible.builtin.import_playbook: site.yml
  vars:
    etcd_take_over: true
  when: not ansible_check_mode
