---
- name: Plan | Check all clusters and calculate the Helm values
  kubeblocks.multicluster.mesh_plan_info:
    certificates: "{{ cluster_mesh_certificates }}"
    cache_ttl: "{{ cluster_mesh_cache_ttl }}"
    image_registry: "{{ __common_quay }}"
    image_digests: "{{ cluster_mesh_image_digests }}"
    hubble: "{{ cluster_mesh_hubble }}"
    hosts: "{{ ansible_play_hosts_all }}"
  register: __cluster_mesh_plan
  run_once: true
