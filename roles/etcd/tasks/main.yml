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

- name: Create or update each etcd, and wait until it works
  kubeblocks.multicluster.etcd_cluster:
    entries: "{{ __common_chosen_etcds }}"
    kept: "{{ __common_databases | selectattr('etcd', 'defined') | map(attribute='key') }}"
    peer_exposure: "{{ kubeblocks_network }}"
    peer_clouds: "{{ kubeblocks_clouds }}"
    credentials_secret: "{{ __common_secret if kubeblocks_credentials_secret else omit }}"
    probe_image: "{{ kubeblocks_bash_image }}"
  register: etcd_result
  ignore_errors: "{{ __common_goes_on }}"
  tags: [etcd]

- name: Let each data plane replace the Pods of its members
  kubeblocks.multicluster.database_keepers:
    databases: "{{ etcd_result.succeeded }}"
    image: "{{ kubeblocks_python_image }}"
  tags: [etcd]
