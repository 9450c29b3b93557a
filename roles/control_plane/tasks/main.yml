---
- name: Create the namespaces and the CronJob that renews tokens
  ansible.builtin.import_tasks: objects.yml
  tags: [control_plane]

- name: Record the contexts, and update the operator's credentials
  kubeblocks.multicluster.operator_contexts:
    secret: "{{ __control_plane_secret }}"
  register: __control_plane_credentials
  tags: [control_plane]

- name: Show when each token expires
  ansible.builtin.debug:
    var: __control_plane_credentials.tokens
  when: __control_plane_credentials.tokens | selectattr('renewed') | length > 0
  tags: [control_plane]

- name: Apply KubeBlocks' CRDs
  kubeblocks.multicluster.crd_bundle:
    source: "{{ kubeblocks_crds }}"
    namespace: "{{ kubeblocks_namespace }}"
  tags: [control_plane]

- name: Install the operator and the etcd addon
  ansible.builtin.import_tasks: ../../common/tasks/releases.yml
  vars:
    __common_namespace: "{{ kubeblocks_namespace }}"
    __common_repository: "{{ kubeblocks_chart_repo }}"
    __common_charts: "{{ __control_plane_charts }}"
    __common_secret_values: {operator: "{{ control_plane_values }}", etcd: "{{ control_plane_etcd_values }}"}
  tags: [control_plane]

- name: Delete marks and credentials of removed data planes
  kubeblocks.multicluster.operator_contexts:
    secret: "{{ __control_plane_secret }}"
    state: pruned
  when: __control_plane_credentials.removed_contexts | length > 0
  tags: [control_plane]
