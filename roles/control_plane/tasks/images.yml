---
- name: Images | Render the operator and the etcd addon
  kubeblocks.multicluster.images_info:
    charts: "{{ __control_plane_charts }}"
    repository: "{{ kubeblocks_chart_repo }}"
    versions: >-
      {{ __common_databases | selectattr('engine', 'eq', 'etcd') | map(attribute='version', default=etcd_version
      | default('')) }}
    helm_binary: "{{ kubeblocks_helm_binary or omit }}"
  vars:
    # These come from the clusters, and choose no image.
    __control_plane_contexts: "{{ groups.data_plane }}"
    __control_plane_marked: []
    __control_plane_annotations: {}
  register: control_plane_images
  tags: [control_plane]
