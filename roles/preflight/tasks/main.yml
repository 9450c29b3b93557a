---
# Runs with every tag of site.yml, because the other roles use its result.
- name: Check every context
  kubeblocks.multicluster.preflight_info:
    databases: "{{ [__common_etcd, __common_postgresql | combine(__preflight_postgresql)] | selectattr('name') }}"
    kubeblocks_version: "{{ kubeblocks_version }}"
    experimental: "{{ kubeblocks_experimental }}"
    operator_values: "{{ control_plane_values | default(omit) }}"
    manage_access: "{{ data_plane_manage_access | default(omit) }}"
    placement: "{{ etcd_placement | default(omit) }}"
    replicas: "{{ etcd_replicas | default(omit) }}"
    member_resources: "{{ etcd_resources | default(__preflight_etcd.etcd_resources) }}"
    storage_class: "{{ etcd_storage_class | default(omit) }}"
    kubernetes_core_version: "{{ 'kubernetes.core' | kubeblocks.multicluster.collection_version }}"
    crds: "{{ kubeblocks_crds }}"
    charts: "{{ __preflight_charts }}"
    in_cluster: "{{ preflight_in_cluster }}"
    probe_image: "{{ kubeblocks_probe_image }}"
    round_trip_image: "{{ kubeblocks_bash_image }}"
    peer_exposure: "{{ etcd_peer_exposure | default(omit) }}"
    peer_clouds: "{{ etcd_peer_clouds | default(omit) }}"
    peer_scope: "{{ etcd_peer_scope | default(omit) }}"
    peer_annotations: "{{ etcd_peer_annotations | default(omit) }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    mesh_certificates: "{{ cluster_mesh_certificates | default(omit) }}"
    take_over: "{{ etcd_take_over | default(omit) }}"
    deadline: "{{ preflight_deadline }}"
    request_timeout: "{{ kubeblocks_request_timeout or preflight_deadline | float / 6 }}"
  run_once: true
  register: preflight_result
  # The last task stops the run. If this one failed, Ansible would print all facts and hide the findings.
  failed_when: preflight_result.preflight_report is not defined
  tags: [preflight, always]

- name: Stop if a check failed
  ansible.builtin.fail:
    msg: Nothing was written. Fix the findings above, then run again.
  when: preflight_result.preflight_report.verdict == "fail"
  run_once: true
  tags: [preflight, always]
