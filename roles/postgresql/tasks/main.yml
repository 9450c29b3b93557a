---
- name: Create or update each PostgreSQL, and wait until it works
  kubeblocks.multicluster.postgresql_cluster:
    entries: "{{ __postgresql_entries | default(__chosen) | kubeblocks.multicluster.with_users(__common_declared) }}"
    credentials_secret: "{{ __common_secret if kubeblocks_credentials_secret else omit }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    restore: "{{ __postgresql_restore | default(omit) }}"
  vars:
    __chosen: >-
      {{ __common_chosen | selectattr('engine', 'eq', 'postgresql') | rejectattr('etcd', 'in', __common_failed_etcds) }}
  register: postgresql_result
  ignore_errors: "{{ __common_goes_on }}"
  tags: [postgresql]

- name: Let each data plane replace the Pods of its members
  kubeblocks.multicluster.database_keepers:
    databases: "{{ postgresql_result.succeeded }}"
    image: "{{ kubeblocks_python_image }}"
  tags: [postgresql]
