---
- name: Verify the arguments of the operator and the phase of the Cluster
  hosts: control_plane
  gather_facts: false
  tasks:
    - name: Read the Deployments
      kubernetes.core.k8s_info:
        kubeconfig: "{{ kubeblocks_kubeconfig }}"
        context: "{{ inventory_hostname }}"
        api_version: apps/v1
        kind: Deployment
        namespace: kb-system
      register: verify_operator

    - name: Check that the context is disabled in both Deployments
      ansible.builtin.assert:
        that:
          - operator_arguments | length == 2
          - operator_arguments | map("select", "search", "contexts-disabled=k8s-2$") | map("length") | unique == [1]
      vars:
        operator_arguments: >-
          {{ verify_operator.resources | map(attribute='spec.template.spec.containers') | map('first')
          | map(attribute='args') }}

    - name: Wait until the Cluster has the phase for unavailable members
      kubernetes.core.k8s_info:
        kubeconfig: "{{ kubeblocks_kubeconfig }}"
        context: "{{ inventory_hostname }}"
        api_version: apps.kubeblocks.io/v1
        kind: Cluster
        namespace: etcd
        name: etcd
      register: verify_cluster
      until: verify_cluster.resources[0].status.phase == "Updating"
      retries: 60
      delay: 5

- name: Unmark the data plane
  hosts: control_plane
  gather_facts: false
  tasks:
    - name: Remove the mark
      ansible.builtin.include_role:
        name: kubeblocks.multicluster.failover
        tasks_from: failback

    - name: Check that it was removed
      ansible.builtin.assert:
        that:
          - failover_result is changed
          - failover_result.marked == []
          - failover_result.unmarked == ["k8s-2"]
