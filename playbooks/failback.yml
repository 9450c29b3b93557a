---
- name: Check --limit
  ansible.builtin.import_playbook: common/require_hosts.yml
  vars:
    # In a mesh, any cluster may need an update.
    __mesh: "{{ hostvars | kubeblocks.multicluster.contexts(groups) | selectattr('mesh', 'defined') | list }}"
    __required_hosts: "{{ groups.control_plane + (groups.data_plane if __mesh | length > 0 else []) }}"

# Returned members must catch up before they can be unmarked. In a mesh they need their connections for that, so they
# are reconnected first.
- name: Reconnect clusters that have returned to the mesh
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Reconnect clusters that have returned to the mesh
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.failover
        tasks_from: join

- name: Update Cilium in clusters where site ran without the returned ones
  hosts: control_plane:data_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  pre_tasks:
    - name: Skip clusters that are up to date
      ansible.builtin.meta: end_host
      when: >-
        inventory_hostname not in hostvars[groups.control_plane | first].failover_peers_result.outdated | default([])
      tags: [always]
  roles:
    - role: kubeblocks.multicluster.cluster_mesh

- name: Remove the marks and show the addresses of the members
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Remove the marks
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.failover
        tasks_from: failback

    - name: Find the addresses of the members
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.endpoints
        tasks_from: info
      vars:
        __common_engines: [etcd] # the address of a PostgreSQL never changes
