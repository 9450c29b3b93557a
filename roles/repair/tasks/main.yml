---
- name: Repair the members
  kubeblocks.multicluster.database_repair:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    marked: "{{ repair_marked }}"
    new_volumes: "{{ repair_new_volumes }}"
    storage: "{{ __common_database.storage | default(etcd_storage) | default(omit) if __common_database.engine == 'etcd' else omit }}"
    compact: "{{ repair_compact }}"
    cluster_id: "{{ repair_cluster_id }}"
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
    wait_timeout: "{{ repair_wait_timeout }}"
  register: repair_result
  tags: [repair]
