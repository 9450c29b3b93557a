---
- name: Take over databases that a lost control plane has left
  kubeblocks.multicluster.cluster_takeover:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    namespaces: "{{ kubeblocks_database_namespaces }}"
  loop: "{{ __common_chosen_etcds }}"
  loop_control:
    label: "{{ item.key }}"
  when: etcd_take_over
  tags: [etcd]

- name: Delete what deleted Clusters have left in the data planes
  kubeblocks.multicluster.deleted_clusters:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    kept: "{{ __common_databases | selectattr('etcd', 'defined') | map(attribute='key') }}"
    credentials_secret: "{{ __common_secret | combine({'namespace': item.namespace}) if kubeblocks_credentials_secret else omit }}"
  loop: "{{ __common_chosen_etcds }}"
  loop_control:
    label: "{{ item.key }}"
  register: __etcd_cleaned
  ignore_errors: "{{ __common_goes_on }}"
  tags: [etcd]

- name: Create or update each etcd, and wait until it works
  kubeblocks.multicluster.etcd_cluster:
    namespace: "{{ item.namespace }}"
    name: "{{ item.name }}"
    placement: "{{ item.placement | default(etcd_placement) }}"
    replicas: "{{ item.replicas | default(etcd_replicas) }}"
    version: "{{ item.version | default(etcd_version) }}"
    definition: "{{ item.definition | default(etcd_definition) }}"
    storage: "{{ item.storage | default(etcd_storage) }}"
    storage_class: "{{ item.storage_class | default(etcd_storage_class) }}"
    resources: "{{ item.resources | default(etcd_resources) }}"
    termination_policy: "{{ item.termination_policy | default(etcd_termination_policy) }}"
    tls: "{{ item.tls | default(etcd_tls) }}"
    tls_names: "{{ item.tls_names | default(etcd_tls_names) }}"
    peer_exposure: "{{ kubeblocks_network }}"
    peer_clouds: "{{ kubeblocks_clouds }}"
    peer_scope: "{{ item.peer_scope | default(etcd_peer_scope) }}"
    heartbeat_interval: "{{ item.heartbeat_interval | default(etcd_heartbeat_interval) }}"
    election_timeout: "{{ item.election_timeout | default(etcd_election_timeout) }}"
    quota: "{{ item.quota | default(etcd_quota) }}"
    retention: "{{ item.retention | default(etcd_retention) }}"
    credentials_secret: "{{ __common_secret | combine({'namespace': item.namespace}) if kubeblocks_credentials_secret else omit }}"
    probe_image: "{{ kubeblocks_bash_image }}"
    peer_annotations: "{{ item.peer_annotations | default(etcd_peer_annotations) }}"
  loop: "{{ __common_chosen_etcds | rejectattr('key', 'in', __common_failed_etcds) }}"
  loop_control:
    label: "{{ item.key }}"
  register: etcd_result
  ignore_errors: "{{ __common_goes_on }}"
  tags: [etcd]

- name: Let each data plane replace the Pods of its members
  kubeblocks.multicluster.database_keepers:
    databases: "{{ __common_chosen_etcds | map(attribute='key') | difference(__common_failed_etcds) }}"
    image: "{{ kubeblocks_python_image }}"
  tags: [etcd]
