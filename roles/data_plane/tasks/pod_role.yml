---
- name: Pod role | Copy the ClusterRole of database Pods from the control plane
  kubeblocks.multicluster.cluster_role_replica:
    source_context: "{{ __common_control_plane.context | default('') }}"
    source_kubeconfig: "{{ __common_control_plane.kubeconfig | default(omit) }}"
  tags: [data_plane]
