---
- name: Repair the members
  kubeblocks.multicluster.database_repair:
    namespace: "{{ __common_database.namespace }}"
    name: "{{ __common_database.name }}"
    storage: >-
      {{ __common_database.storage | default(etcd_storage) | default(omit) if __common_database.engine == 'etcd'
      else omit }}
    credentials_secret: "{{ __common_credentials_secret if kubeblocks_credentials_secret else omit }}"
  register: repair_result
  tags: [repair]
