---
# A part of the role preflight. It is here because it needs the defaults of this role.
- name: Check that each new PostgreSQL could be created
  kubeblocks.multicluster.postgresql_cluster:
    entries: "{{ [item] | kubeblocks.multicluster.with_users(__common_declared) }}"
    credentials_secret: "{{ __common_secret if kubeblocks_credentials_secret else omit }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    preflight:
      in_cluster: "{{ preflight_in_cluster != 'never' }}"
      placement: "{{ __preflight_its_etcd.placement }}"
      replicas: "{{ __preflight_its_etcd.replicas }}"
      version: "{{ __preflight_its_etcd.version | default(etcd_version) | default('') }}"
      tls: "{{ __preflight_its_etcd.tls }}"
      peer_exposure: "{{ __preflight_its_etcd.peer_exposure }}"
      peer_scope: "{{ __preflight_its_etcd.peer_scope }}"
  loop: "{{ __preflight_new }}"
  loop_control:
    label: "{{ item.key }}"
  register: postgresql_result
  ignore_errors: true # the next task of preflight stops all hosts
