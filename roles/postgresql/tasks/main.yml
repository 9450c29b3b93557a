---
- name: Create or update each PostgreSQL, and wait until it works{{ __postgresql_remark | default('') }}
  kubeblocks.multicluster.postgresql_cluster:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    etcd: "{{ item.etcd }}"
    credentials_secret: "{{ __common_secret | combine({'namespace': item.etcd | split('/') | first}) if kubeblocks_credentials_secret else omit }}"
    version: "{{ item.version | default(postgresql_version) }}"
    placement: "{{ item.placement | default(postgresql_placement) }}"
    primary: "{{ item.primary | default(postgresql_primary) }}"
    storage: "{{ item.storage | default(postgresql_storage) }}"
    storage_class: "{{ item.storage_class | default(postgresql_storage_class) }}"
    resources: "{{ item.resources | default(postgresql_resources) }}"
    proxy_resources: "{{ item.proxy_resources | default(postgresql_proxy_resources) }}"
    pool_size: "{{ item.pool_size | default(postgresql_pool_size) }}"
    parameters: "{{ item.parameters | default(postgresql_parameters) }}"
    users: "{{ __with_users | selectattr('key', 'eq', item.key) | map(attribute='users', default=postgresql_users) | first | default(postgresql_users) }}"
    databases: "{{ item.databases | default(postgresql_databases) }}"
    slots: "{{ item.slots | default(postgresql_slots) }}"
    new_passwords: "{{ postgresql_new_passwords }}"
    failover_seconds: "{{ item.failover_seconds | default(postgresql_failover_seconds) }}"
    drain_seconds: "{{ item.drain_seconds | default(postgresql_drain_seconds) }}"
    termination_policy: "{{ item.termination_policy | default(postgresql_termination_policy) }}"
    image: "{{ item.image | default(postgresql_image) }}"
    proxy_image: "{{ item.proxy_image | default(postgresql_proxy_image) }}"
    client_exposure: "{{ item.client_exposure | default(postgresql_client_exposure) or omit }}"
    tls_names: "{{ item.tls_names | default(postgresql_tls_names) }}"
    load_balancer_class: "{{ load_balancer_class | default(omit) }}"
    backup:
      s3: "{{ item.backup_s3 | default(postgresql_backup_s3) or omit }}"
      key_file: "{{ item.backup_key_file | default(postgresql_backup_key_file) or omit }}"
      keep_days: "{{ item.backup_keep_days | default(postgresql_backup_keep_days) }}"
      hour: "{{ item.backup_hour | default(postgresql_backup_hour) }}"
      image: "{{ item.backup_image | default(postgresql_backup_image) }}"
    restore: "{{ __postgresql_restore | default(omit) }}"
    preflight: "{{ __postgresql_preflight | default(omit) }}"
  vars:
    __with_users: "{{ __common_declared | kubeblocks.multicluster.databases(with_users=true) }}"
  loop: >-
    {{ __postgresql_entries | default(__common_chosen | selectattr('engine', 'eq', 'postgresql') | rejectattr('etcd', 'in', __common_failed_etcds)) }}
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
