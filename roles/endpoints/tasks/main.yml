---
- name: Create the Services for clients
  kubeblocks.multicluster.etcd_services:
    namespace: "{{ __common_etcd.namespace }}"
    name: "{{ __common_etcd.name }}"
    exposure: "{{ endpoints_client_exposure }}"
    clouds: "{{ endpoints_clouds }}"
    scope: "{{ endpoints_scope }}"
    annotations: "{{ endpoints_annotations }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    peer_scope: "{{ etcd_peer_scope | default(omit) }}"
  tags: [endpoints]
