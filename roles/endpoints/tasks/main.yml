---
- name: Create the Services for clients
  kubeblocks.multicluster.etcd_services:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    clouds: "{{ kubeblocks_clouds }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    peer_scope: "{{ item.peer_scope | default(etcd_peer_scope) | default(omit) }}"
  loop: "{{ __common_chosen_etcds | rejectattr('key', 'in', __common_failed_etcds) }}"
  loop_control:
    label: "{{ item.key }}"
  register: __endpoints_opened
  ignore_errors: "{{ __common_goes_on }}"
  tags: [endpoints]

- name: Add their addresses to the certificates
  kubeblocks.multicluster.etcd_certificates:
    kubeconfig: "{{ __common_control_plane.kubeconfig | default(omit) }}"
    context: "{{ __common_control_plane.context }}"
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
  loop: "{{ __common_chosen_etcds | rejectattr('key', 'in', __common_failed_etcds) }}"
  loop_control:
    label: "{{ item.key }}"
  when: >-
    __common_contexts | map(attribute='clients.exposure', default='none') | intersect(['load_balancer', 'node_port'])
    | length > 0
  run_once: true
  register: __endpoints_signed
  ignore_errors: "{{ __common_goes_on }}"
  tags: [endpoints]
