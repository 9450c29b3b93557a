---
- name: Verify each data plane
  hosts: data_plane
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      kubeconfig: "{{ kubeblocks_kubeconfig }}"
      context: "{{ inventory_hostname }}"
  tasks:
    - name: Read the namespaces
      kubernetes.core.k8s_info:
        kind: Namespace
        label_selectors: [kubeblocks.multicluster/in-use=true]
      register: verify_namespaces

    - name: Read the operator's ServiceAccount
      kubernetes.core.k8s_info:
        kind: ServiceAccount
        namespace: kb-system
        name: kubeblocks-operator
      register: verify_account

    - name: Read its ClusterRole
      kubernetes.core.k8s_info:
        api_version: rbac.authorization.k8s.io/v1
        kind: ClusterRole
        name: kubeblocks-operator
      register: verify_role

    - name: Read its ClusterRoleBinding
      kubernetes.core.k8s_info:
        api_version: rbac.authorization.k8s.io/v1
        kind: ClusterRoleBinding
        name: kubeblocks-operator
      register: verify_binding

    - name: Check the objects
      ansible.builtin.assert:
        that:
          - verify_namespaces.resources | map(attribute='metadata.name') | sort == ["etcd", "kb-system"]
          - verify_namespaces.resources | map(attribute='status.phase') | unique == ["Active"]
          - verify_account.resources | length == 1
          - verify_role.resources[0].rules == "1.0.2" | kubeblocks.multicluster.operator_rules
          - verify_binding.resources[0].roleRef.kind == "ClusterRole"
          - verify_binding.resources[0].roleRef.name == "kubeblocks-operator"
          - verify_binding.resources[0].subjects == [account]
      vars:
        account: {kind: ServiceAccount, namespace: kb-system, name: kubeblocks-operator}

    - name: Check the permissions of the operator
      kubernetes.core.k8s:
        definition:
          apiVersion: authorization.k8s.io/v1
          kind: SubjectAccessReview
          spec:
            user: system:serviceaccount:kb-system:kubeblocks-operator
            groups: [system:serviceaccounts, "system:serviceaccounts:kb-system", system:authenticated]
            resourceAttributes: "{{ item.attributes }}"
      loop:
        - {allowed: true, attributes: {verb: create, resource: pods, namespace: etcd}}
        - allowed: false
          attributes: {verb: bind, group: rbac.authorization.k8s.io, resource: clusterroles, name: cluster-admin}
        - {allowed: false, attributes: {verb: delete, resource: nodes}}
        - {allowed: false, attributes: {verb: create, resource: pods, subresource: exec, namespace: etcd}}
      loop_control:
        label: "{{ item.attributes.verb }} {{ item.attributes.resource }}"
      register: verify_review
      changed_when: false
      failed_when: verify_review.result.status.allowed | default('no answer') != item.allowed
