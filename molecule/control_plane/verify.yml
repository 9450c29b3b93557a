---
- name: Verify the control plane
  hosts: control_plane
  gather_facts: false
  module_defaults:
    group/kubernetes.core.k8s:
      kubeconfig: "{{ kubeblocks_kubeconfig }}"
      context: "{{ inventory_hostname }}"
  tasks:
    - name: Read the Deployments
      kubernetes.core.k8s_info:
        api_version: apps/v1
        kind: Deployment
        namespace: kb-system
        wait: true
        wait_timeout: 300
      register: verify_deployments

    - name: Check that the operator and its data protection are ready, and have the contexts of all data planes
      ansible.builtin.assert:
        that:
          - verify_deployments.resources | map(attribute='metadata.name')
            | sort == ["kubeblocks", "kubeblocks-dataprotection"]
          - verify_deployments.resources | map(attribute='status.readyReplicas', default=0) | list == [1, 1]
          - verify_deployments.resources | map(attribute='status.updatedReplicas', default=0) | list == [1, 1]
          - arguments | select("eq", "--multi-cluster-contexts=" ~ groups["data_plane"] | join(",")) | length == 2
      vars:
        arguments: >-
          {{ verify_deployments.resources | map(attribute='spec.template.spec.containers') | flatten
          | map(attribute='args') | flatten }}

    # They have 10 MB, for which Ansible would need a minute.
    - name: Read the names of the established CRDs
      ansible.builtin.command:
        argv:
          - "{{ kubeblocks_helm_binary | dirname }}/kubectl"
          - --kubeconfig={{ kubeblocks_kubeconfig }}
          - --context={{ inventory_hostname }}
          - get
          - customresourcedefinitions
          - --output=jsonpath={range .items[*]}{.metadata.name}={.status.conditions[?(@.type=="Established")].status}
            {end}
      register: verify_crds
      changed_when: false

    - name: Check that every CRD of the bundle is established
      ansible.builtin.assert:
        that:
          - expected_crds | length > 20
          - expected_crds | map("regex_replace", "$", "=True") | difference(verify_crds.stdout.split()) == []
      vars:
        expected_crds: "{{ lookup('ansible.builtin.file', kubeblocks_crds) | regex_findall('\\n  name: (.+)') }}"

    - name: Read the role of database Pods
      kubernetes.core.k8s_info:
        api_version: rbac.authorization.k8s.io/v1
        kind: ClusterRole
        name: kubeblocks-cluster-pod-role
      register: verify_role

    - name: Read the operator's credentials
      kubernetes.core.k8s_info:
        kind: Secret
        namespace: kb-system
        name: kubeblocks-contexts
      register: verify_secret
      no_log: true

    - name: Check that there is one kubeconfig, and one token for each data plane
      ansible.builtin.assert:
        that: >-
          verify_secret.resources[0].data | sort == (["kubeconfig"]
          + groups["data_plane"] | map("regex_replace", "^", "token-")) | sort
        quiet: true

    - name: Write them to files like those of the operator
      ansible.builtin.copy:
        dest: "{{ molecule_ephemeral_directory }}/{{ item.key }}"
        mode: "0600"
        content: "{{ item.value | b64decode }}"
      loop: "{{ verify_secret.resources[0].data | dict2items }}"
      no_log: true

    - name: Read the CronJob that renews tokens
      kubernetes.core.k8s_info:
        api_version: batch/v1
        kind: CronJob
        namespace: kb-system
        name: kubeblocks-token-renewal
      register: verify_renewal

    # A run of it would not show the lifetime, because the API servers of the lab grant one hour at most.
    - name: Check that it asks for tokens of the operator that last a year, and writes them to its Secret
      ansible.builtin.assert:
        that:
          - variables.TOKEN_SECONDS | int == 365 * 24 * 3600
          - variables.SERVICE_ACCOUNT == "kubeblocks-operator"
          - variables.NAMESPACE ~ "/" ~ variables.SECRET == "kb-system/kubeblocks-contexts"
      vars:
        variables: >-
          {{ verify_renewal.resources[0].spec.jobTemplate.spec.template.spec.containers[0].env
          | items2dict(key_name='name') }}

    - name: Create new tokens in another Secret
      kubeblocks.multicluster.operator_contexts:
        secret: molecule-contexts
        token_seconds: 600
      diff: true
      register: verify_renewed

    - name: Delete this Secret
      kubernetes.core.k8s:
        state: absent
        kind: Secret
        namespace: kb-system
        name: molecule-contexts

    - name: Check that the tokens are new, and that the result does not contain them, plain or encoded
      ansible.builtin.assert:
        that:
          - verify_renewed.tokens | map(attribute='renewed') | list == [true] * (groups["data_plane"] | length)
          - verify_renewed.diff[0].after.data | sort == verify_secret.resources[0].data | sort
          - verify_renewed | to_json is not search("eyJ|ZXlK")

- name: Verify the data planes through the operator's own credentials
  hosts: data_plane
  gather_facts: false
  tasks:
    - name: Read the cluster's CA certificate as the operator does
      kubernetes.core.k8s_info:
        kubeconfig: "{{ molecule_ephemeral_directory }}/kubeconfig"
        context: "{{ inventory_hostname }}"
        kind: ConfigMap
        namespace: etcd
        name: kube-root-ca.crt
      register: verify_ca

    - name: Check that it cannot read nodes
      kubernetes.core.k8s_info:
        kubeconfig: "{{ molecule_ephemeral_directory }}/kubeconfig"
        context: "{{ inventory_hostname }}"
        kind: Node
      register: verify_nodes
      failed_when: "'forbidden' not in verify_nodes.msg | default('')"

    - name: Read the role of database Pods
      kubernetes.core.k8s_info:
        kubeconfig: "{{ kubeblocks_kubeconfig }}"
        context: "{{ inventory_hostname }}"
        api_version: rbac.authorization.k8s.io/v1
        kind: ClusterRole
        name: kubeblocks-cluster-pod-role
      register: verify_role

    - name: Read the CRDs
      kubernetes.core.k8s_info:
        kubeconfig: "{{ kubeblocks_kubeconfig }}"
        context: "{{ inventory_hostname }}"
        api_version: apiextensions.k8s.io/v1
        kind: CustomResourceDefinition
      register: verify_crds

    - name: Check the cluster of the credential, the ClusterRole, and that there are no CRDs of KubeBlocks
      ansible.builtin.assert:
        that:
          - verify_ca.resources[0].data["ca.crt"] == ca | b64decode
          - original.rules | length > 0
          - replica.rules == original.rules
          - replica.aggregationRule is not defined
          - verify_crds.resources | map(attribute='metadata.name') | select('search', 'kubeblocks[.]io$') | length == 0
      vars:
        cluster: >-
          {{ (lookup('ansible.builtin.file', kubeblocks_kubeconfig) | from_yaml).clusters
          | selectattr('name', 'eq', inventory_hostname) | first }}
        ca: "{{ cluster.cluster['certificate-authority-data'] }}"
        replica: "{{ verify_role.resources[0] }}"
        original: "{{ hostvars[groups['control_plane'][0]].verify_role.resources[0] }}"
