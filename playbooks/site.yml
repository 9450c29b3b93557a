---
# Installs everything, in order. Safe to run at any time: a second run changes nothing, and an interrupted run is
# continued.
- name: Check before anything is written
  ansible.builtin.import_playbook: preflight.yml
  vars:
    __preflight_in_cluster: when_changed
    __is_strict: true

- name: Find the contexts that are not marked as unavailable
  hosts: control_plane:data_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Stop if preflight was skipped
      ansible.builtin.fail:
        msg: Nothing was written, because site needs the result of preflight. Run it without --skip-tags preflight.
      when: preflight_result is not defined
      run_once: true
      tags: [always]

    # The operator needs access to all data planes, and each of them needs a ClusterRole from the operator's chart.
    - name: Stop if new data planes need a complete run
      ansible.builtin.fail:
        msg: >-
          Nothing was written, because the operator does not use {{ __new_data_planes | join(', ') }} yet. Run site once
          without --limit, --tags and --skip-tags.
      vars:
        __roles: [data_plane, control_plane]
        __new_data_planes: "{{ preflight_result.preflight_report.new_data_planes }}"
        __excluded_hosts: "{{ (groups.control_plane + groups.data_plane) | difference(ansible_play_hosts_all) }}"
        __excluded_roles: >-
          {{ __roles | intersect(ansible_skip_tags)
             + (__roles | difference(ansible_run_tags) if (__roles + ['etcd', 'endpoints', 'postgresql'])
             | intersect(ansible_run_tags) else []) }}
      when:
        - __new_data_planes | length > 0
        - __excluded_hosts | length + __excluded_roles | length > 0
      run_once: true
      tags: [always]

    - name: Group the contexts by availability
      ansible.builtin.group_by:
        key: >-
          kubeblocks_{{ 'unavailable' if inventory_hostname in preflight_result.preflight_report.marked
                        else 'available' }}
      changed_when: false
      tags: [always]

- name: Connect the clusters' networks
  hosts: kubeblocks_available
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  pre_tasks:
    - name: Skip this play without a mesh
      ansible.builtin.meta: end_play
      when: not __common_has_mesh
      tags: [always]
  roles:
    - role: kubeblocks.multicluster.cluster_mesh

- name: Prepare the data planes
  hosts: data_plane:&kubeblocks_available
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  roles:
    - role: kubeblocks.multicluster.data_plane

- name: Install the operator
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  roles:
    - role: kubeblocks.multicluster.control_plane

- name: Copy the ClusterRole of database Pods to the data planes
  hosts: data_plane:&kubeblocks_available
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  tasks:
    - name: Copy the ClusterRole of database Pods
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.data_plane
        tasks_from: pod_role

- name: Configure load balancers
  hosts: data_plane:&kubeblocks_available
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  any_errors_fatal: true
  pre_tasks:
    - name: Skip clusters without addresses for MetalLB
      ansible.builtin.meta: end_host
      when: load_balancer_addresses == []
      tags: [always]
  roles:
    - role: kubeblocks.multicluster.load_balancer

- name: Create etcd across the data planes
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
    __site_reports_failures: true
  roles:
    - role: kubeblocks.multicluster.etcd

- name: Open etcd to clients
  hosts: data_plane:&kubeblocks_available
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
    __site_reports_failures: true
  roles:
    - role: kubeblocks.multicluster.endpoints

- name: Create PostgreSQL across the data planes
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
    __site_reports_failures: true
  roles:
    - role: kubeblocks.multicluster.postgresql
      when: postgresql_name | length > 0 or postgresql_clusters | length > 0

- name: Let Prometheus see the databases
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  roles:
    - role: kubeblocks.multicluster.metrics

- name: Clean the data planes that were removed
  hosts: control_plane
  connection: local
  gather_facts: false
  strategy: ansible.builtin.linear
  vars:
    ansible_become: false # another user has another kubeconfig
  tasks:
    - name: Clean the data planes that were removed
      ansible.builtin.import_role:
        name: kubeblocks.multicluster.uninstall
        tasks_from: data_planes

- name: Show the status
  ansible.builtin.import_playbook: status.yml
  vars:
    __report_is_of_site: true
    __required_hosts: [] # with --limit, the status may be missing
