---
__common_contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
__common_control_plane: "{{ __common_contexts | selectattr('plane', 'eq', 'control') | first | default({}) }}"
__common_has_mesh: "{{ __common_contexts | selectattr('mesh', 'defined') | length > 0 }}"
__common_docker: "{{ kubeblocks_image_registry or 'docker.io' }}"
__common_quay: "{{ kubeblocks_image_registry or 'quay.io' }}"
__common_namespaces: >-
  {{ ([kubeblocks_namespace] + kubeblocks_database_namespaces | kubeblocks.multicluster.as_list) | unique }}
__common_pull_secret_names: "{{ kubeblocks_pull_secrets | kubeblocks.multicluster.as_list }}"
# For charts. Without these settings, their own defaults stay. Each name becomes {name: NAME}.
__common_pull_secrets: >-
  {{ {'imagePullSecrets': dict(__common_pull_secret_names | zip(__common_pull_secret_names))
  | dict2items(key_name='name', value_name='name')}
     if kubeblocks_pull_secrets else {} }}
__common_tolerations: "{{ {'tolerations': kubeblocks_tolerations} if kubeblocks_tolerations else {} }}"
__common_operator_pod: >-
  {{ __common_tolerations | combine({'image': __common_pull_secrets} if kubeblocks_pull_secrets else {}) }}
__common_of_version: "{{ kubeblocks_version | kubeblocks.multicluster.version_defaults }}"
__common_operator_values: >-
  {{ __common_operator_pod | combine({'dataProtection': __common_operator_pod}, __common_of_version.operator_values) }}
__common_declared:
  etcd:
    name: "{{ etcd_name | default('') }}"
    namespace: "{{ etcd_namespace | default('etcd') }}"
    clusters: "{{ etcd_clusters | default([]) }}"
  postgresql:
    name: "{{ postgresql_name | default('') }}"
    namespace: "{{ postgresql_namespace | default('postgresql') }}"
    etcd: "{{ postgresql_etcd | default('') }}"
    clusters: "{{ postgresql_clusters | default([]) }}"
__common_databases: "{{ __common_declared | kubeblocks.multicluster.databases }}"
__common_keys: "{{ __common_databases | map(attribute='key') }}"
__common_chosen: "{{ __common_databases | kubeblocks.multicluster.choose_databases(kubeblocks_database) }}"
__common_chosen_etcds: "{{ __common_chosen | selectattr('engine', 'eq', 'etcd') }}"
# For a playbook that needs one. A role that is only for etcd sets __common_engines.
__common_database: >-
  {{ __common_databases | selectattr('engine', 'in', __common_engines if __common_engines is defined
  and not kubeblocks_database else ['etcd', 'postgresql'])
     | kubeblocks.multicluster.choose_database(kubeblocks_database) }}
# Its namespace is that of an etcd.
__common_secret:
  kubeconfig: "{{ kubeblocks_kubeconfig or none }}"
  context: "{{ kubeblocks_context }}"
  namespace: "{{ __common_databases[0].namespace }}"
  name: "{{ kubeblocks_credentials_secret }}"
__common_credentials_secret: >-
  {{ __common_secret | combine({'namespace': __common_database.etcd | default(__common_database.key) | split('/')
  | first}) }}
# In site, a database that fails does not stop the others.
__common_goes_on: "{{ __site_reports_failures | default(false) and __common_chosen | length > 1 }}"
__common_failed_etcds: "{{ hostvars[groups.control_plane[0]].etcd_result.unfinished | default([]) }}"
__common_releases: "{{ __common_charts | map(attribute='release') }}"
__common_inventories: >-
  {{ ansible_inventory_sources | default([]) | map('quote') | map('regex_replace', '^', '-i ') | join(' ') }}
