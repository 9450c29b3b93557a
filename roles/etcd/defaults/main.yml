---
# Made by make generate from plugins/module_utils/_spec. Change that.
etcd_namespace: etcd
etcd_name: ""
etcd_clusters: []
etcd_take_over: false
etcd_tls_names: []
etcd_termination_policy: Delete
etcd_heartbeat_interval: 0
etcd_election_timeout: 0
etcd_quota: ""
etcd_retention: ""
etcd_placement: []
etcd_replicas: 3
etcd_version: ""
etcd_definition: "{{ __common_of_version.etcd_definition }}"
etcd_storage: 2Gi
etcd_storage_class: ""
etcd_resources:
  requests:
    cpu: 100m
    memory: 256Mi
  limits:
    cpu: '1'
    memory: 1Gi
etcd_tls: true
etcd_peer_scope: internal
etcd_peer_annotations: "{{ {'service.cilium.io/global': 'true'} if kubeblocks_network == 'mesh' else {} }}"
