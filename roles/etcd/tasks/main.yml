---
- name: Take over databases that a lost control plane has left
  kubeblocks.multicluster.cluster_takeover:
    namespace: "{{ etcd_namespace }}"
    name: "{{ etcd_name }}"
  when: etcd_take_over
  tags: [etcd]

- name: Delete what deleted Clusters have left in the data planes
  kubeblocks.multicluster.deleted_clusters:
    namespace: "{{ etcd_namespace }}"
    name: "{{ etcd_name }}"
    kept: "{{ __common_keys[1:] }}"
    credentials_secret: "{{ __common_etcd_secret if kubeblocks_credentials_secret else omit }}"
  tags: [etcd]

- name: Create or update the etcd, and wait until it works
  kubeblocks.multicluster.etcd_cluster:
    namespace: "{{ etcd_namespace }}"
    name: "{{ etcd_name }}"
    placement: "{{ etcd_placement }}"
    replicas: "{{ etcd_replicas }}"
    version: "{{ etcd_version }}"
    definition: "{{ etcd_definition }}"
    storage: "{{ etcd_storage }}"
    storage_class: "{{ etcd_storage_class }}"
    resources: "{{ etcd_resources }}"
    termination_policy: "{{ etcd_termination_policy }}"
    peer_exposure: "{{ etcd_peer_exposure }}"
    peer_clouds: "{{ etcd_peer_clouds }}"
    peer_scope: "{{ etcd_peer_scope }}"
    peer_annotations: "{{ etcd_peer_annotations }}"
    heartbeat_interval: "{{ etcd_heartbeat_interval }}"
    election_timeout: "{{ etcd_election_timeout }}"
    quota: "{{ etcd_quota }}"
    retention: "{{ etcd_retention }}"
  tags: [etcd]
