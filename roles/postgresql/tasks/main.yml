---
- name: Create or update the PostgreSQL, and wait until it works
  kubeblocks.multicluster.postgresql_cluster:
    namespace: "{{ postgresql_namespace }}"
    name: "{{ postgresql_name }}"
    etcd: "{{ __common_etcd.namespace }}/{{ __common_etcd.name }}"
    credentials_secret: "{{ __common_etcd_secret if kubeblocks_credentials_secret else omit }}"
    version: "{{ postgresql_version }}"
    placement: "{{ postgresql_placement }}"
    storage: "{{ postgresql_storage }}"
    storage_class: "{{ postgresql_storage_class }}"
    resources: "{{ postgresql_resources }}"
    parameters: "{{ postgresql_parameters }}"
    failover_seconds: "{{ postgresql_failover_seconds }}"
    termination_policy: "{{ postgresql_termination_policy }}"
    client_exposure: "{{ postgresql_client_exposure or omit }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    image: "{{ postgresql_image }}"
    proxy_image: "{{ postgresql_proxy_image }}"
  tags: [postgresql]
