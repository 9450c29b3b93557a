---
- name: Plan | Check all clusters and calculate the Helm values
  kubeblocks.multicluster.mesh_plan_info:
    image_registry: "{{ __common_quay }}"
    hosts: "{{ ansible_play_hosts_all }}"
  register: __cluster_mesh_plan
  run_once: true
