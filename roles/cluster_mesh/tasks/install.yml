---
- name: Install | Create the mesh's CA and certificates
  kubeblocks.multicluster.mesh_certificates:
    # Marked contexts are not queried for a CA.
    contexts: "{{ __common_contexts | rejectattr('name', 'in', __cluster_mesh_plan.marked) | list }}"
    cluster: "{{ __cluster_mesh_member.cluster }}"
    managed: "{{ cluster_mesh_certificates == 'managed' }}"
    server_names: "{{ __cluster_mesh_member.server_names }}"
  register: __cluster_mesh_certificates

- name: Install | Install Cilium
  ansible.builtin.import_tasks: ../../common/tasks/releases.yml
  vars:
    __common_namespace: kube-system
    __common_repository: "{{ cluster_mesh_chart_repo }}"
    __common_charts: "{{ __cluster_mesh_charts }}"
    __common_secret_values: "{{ cluster_mesh_values }}"
    __common_wait: "{{ __cluster_mesh_member.wait }}"
