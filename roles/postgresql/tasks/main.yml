---
- name: Create or update each PostgreSQL, and wait until it works{{ __postgresql_remark | default('') }}
  kubeblocks.multicluster.postgresql_cluster:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    entry: "{{ item }}"
    etcd: "{{ item.etcd }}"
    credentials_secret: >-
      {{ __common_secret | combine({'namespace': item.etcd | split('/') | first}) if kubeblocks_credentials_secret
      else omit }}
    users: >-
      {{ __with_users | selectattr('key', 'eq', item.key) | map(attribute='users', default=postgresql_users) | first
      | default(postgresql_users) }}
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    restore: "{{ __postgresql_restore | default(omit) }}"
    preflight: "{{ __postgresql_preflight | default(omit) }}"
  vars:
    __with_users: "{{ __common_declared | kubeblocks.multicluster.databases(with_users=true) }}"
  loop: >-
    {{ __postgresql_entries | default(__common_chosen | selectattr('engine', 'eq', 'postgresql')
    | rejectattr('etcd', 'in', __common_failed_etcds)) }}
  loop_control:
    label: "{{ item.key }}"
  register: postgresql_result
  ignore_errors: "{{ __common_goes_on }}"
  tags: [postgresql]

- name: Let each data plane replace the Pods of its members
  kubeblocks.multicluster.database_keepers:
    databases: "{{ postgresql_result.results | reject('failed') | map(attribute='item.key') }}"
    image: "{{ kubeblocks_python_image }}"
  when: __postgresql_preflight is not defined
  tags: [postgresql]
