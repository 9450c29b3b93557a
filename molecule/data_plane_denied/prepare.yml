---
- name: Create a credential that lacks one permission
  hosts: k8s-2
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      kubeconfig: "{{ denied_admin_kubeconfig }}"
      context: "{{ inventory_hostname }}"
  tasks:
    - name: Create its ServiceAccount, which may not get ClusterRoleBindings
      kubernetes.core.k8s:
        apply: true
        definition:
          - apiVersion: v1
            kind: ServiceAccount
            metadata: {namespace: default, name: limited-user}
          - apiVersion: v1
            kind: Secret
            type: kubernetes.io/service-account-token
            metadata:
              namespace: default
              name: limited-user
              annotations: {kubernetes.io/service-account.name: limited-user}
          - apiVersion: rbac.authorization.k8s.io/v1
            kind: ClusterRole
            metadata: {name: limited-user}
            rules: "{{ prepare_rules + ('1.0.2' | kubeblocks.multicluster.operator_rules) }}"
          - apiVersion: rbac.authorization.k8s.io/v1
            kind: ClusterRoleBinding
            metadata: {name: limited-user}
            roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: limited-user}
            subjects: [{kind: ServiceAccount, namespace: default, name: limited-user}]
      vars:
        prepare_rules:
          - {apiGroups: [""], resources: [namespaces], verbs: [get, create, patch]}
          - {apiGroups: [""], resources: [nodes], verbs: [list]}
          - {apiGroups: [""], resources: [events], verbs: [get, create, update]}
          - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
          - {apiGroups: [""], resources: [pods/log], verbs: [get]}
          - {apiGroups: [""], resources: [services/status], verbs: [patch]}
          - {apiGroups: [""], resources: [serviceaccounts], verbs: [patch, delete]}
          - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
          - {apiGroups: [apps], resources: [deployments], verbs: [get, create, patch, delete]}
          - {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
          - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [get, list, create, patch]}
          - {apiGroups: [networking.k8s.io], resources: [servicecidrs], verbs: [list]}
          - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [list]}
          - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterroles], verbs: [get, create, patch]}
          - {apiGroups: [rbac.authorization.k8s.io], resources: [clusterrolebindings], verbs: [create, patch]}
          - {apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [patch, delete]}

    - name: Wait for its token
      kubernetes.core.k8s_info:
        kind: Secret
        namespace: default
        name: limited-user
      register: prepare_secret
      until: prepare_secret.resources[0].data.token is defined
      retries: 20
      delay: 1
      no_log: true

    - name: Write its kubeconfig
      ansible.builtin.copy:
        dest: "{{ kubeblocks_kubeconfig }}"
        mode: "0600"
        content: "{{ prepare_kubeconfig | to_json }}"
      no_log: true
      vars:
        prepare_admin: "{{ lookup('ansible.builtin.file', denied_admin_kubeconfig) | from_yaml }}"
        prepare_kubeconfig:
          apiVersion: v1
          kind: Config
          clusters: "{{ prepare_admin.clusters | selectattr('name', 'eq', inventory_hostname) }}"
          users:
            - name: limited-user
              user:
                token: "{{ prepare_secret.resources[0].data.token | b64decode }}"
          contexts:
            - name: "{{ inventory_hostname }}"
              context: {cluster: "{{ inventory_hostname }}", user: limited-user}
