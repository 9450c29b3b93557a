---
- name: Images | Render MetalLB
  kubeblocks.multicluster.images_info:
    charts: "{{ __load_balancer_charts }}"
    repository: "{{ load_balancer_chart_repo }}"
    helm_binary: "{{ kubeblocks_helm_binary or omit }}"
  register: load_balancer_images
  when: load_balancer_addresses | length > 0 and 'data_plane' in group_names
  tags: [load_balancer]
