---
__common_contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
__common_control_plane: "{{ __common_contexts | selectattr('plane', 'eq', 'control') | first | default({}) }}"
__common_has_mesh: "{{ __common_contexts | selectattr('mesh', 'defined') | length > 0 }}"
__common_docker: "{{ kubeblocks_image_registry or 'docker.io' }}"
__common_quay: "{{ kubeblocks_image_registry or 'quay.io' }}"
# The databases that site creates, and the one that the other playbooks work on.
__common_etcd:
  namespace: "{{ etcd_namespace | default('etcd') }}"
  name: "{{ etcd_name | default('etcd') }}"
__common_postgresql:
  namespace: "{{ postgresql_namespace | default('postgresql') }}"
  name: "{{ postgresql_name | default('') }}"
__common_databases: "{{ [__common_etcd, __common_postgresql] | selectattr('name') }}"
__common_keys: "{{ __common_databases | map(attribute='namespace') | zip(__common_databases | map(attribute='name')) | map('join', '/') }}"
__common_database: >-
  {{ dict(['namespace', 'name'] | zip(kubeblocks_database.split('/'))) if kubeblocks_database is match('[^/]+/[^/]+$')
     else undef('kubeblocks_database is ' ~ kubeblocks_database ~ '. Set it to namespace/name, such as etcd/etcd.') }}
__common_credentials_secret: >-
  {{ __common_etcd_secret | combine({} if __common_database in __common_databases else {'namespace': __common_database.namespace}) }}
__common_etcd_secret:
  kubeconfig: "{{ kubeblocks_kubeconfig or none }}"
  context: "{{ kubeblocks_context }}"
  namespace: "{{ __common_etcd.namespace }}"
  name: "{{ kubeblocks_credentials_secret }}"
__common_releases: "{{ __common_charts | map(attribute='release') }}"
__common_inventories: >-
  {{ ansible_inventory_sources | default([]) | map('quote') | map('regex_replace', '^', '-i ') | join(' ') }}
