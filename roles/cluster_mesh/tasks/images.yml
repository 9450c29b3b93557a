---
- name: Images | Plan the mesh
  ansible.builtin.import_tasks: plan.yml
  when: __common_has_mesh
  tags: [cluster_mesh]

- name: Images | Render Cilium
  kubeblocks.multicluster.images_info:
    charts: "{{ __cluster_mesh_charts }}"
    repository: "{{ cluster_mesh_chart_repo }}"
    helm_binary: "{{ kubeblocks_helm_binary or omit }}"
  register: cluster_mesh_images
  when: cluster_mesh_manage | bool and inventory_hostname in __cluster_mesh_plan.plan | default({})
  tags: [cluster_mesh]
