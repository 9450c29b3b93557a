---
- name: Create the Services for clients
  kubeblocks.multicluster.etcd_services:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    exposure: "{{ endpoints_client_exposure }}"
    clouds: "{{ endpoints_clouds }}"
    scope: "{{ endpoints_scope }}"
    annotations: "{{ endpoints_annotations }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    peer_scope: "{{ item.peer_scope | default(etcd_peer_scope) | default(omit) }}"
  loop: "{{ __common_chosen_etcds | rejectattr('key', 'in', __common_failed_etcds) }}"
  loop_control:
    label: "{{ item.key }}"
  register: __endpoints_opened
  ignore_errors: "{{ __common_goes_on }}"
  tags: [endpoints]
