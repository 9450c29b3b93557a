---
etcd_namespace: etcd
etcd_name: etcd
etcd_replicas: 3
# etcd_placement: [k8s-1, k8s-2, k8s-3]                 # default: no change; for a new etcd, all data planes
# etcd_version: 3.6.1                                   # default: that of the etcd addon
# etcd_storage: 2Gi
# etcd_storage_class: ""                                # default: that of each cluster
# etcd_resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {cpu: "1", memory: 1Gi}}
# etcd_termination_policy: Delete                       # WipeOut also deletes backups, DoNotTerminate prevents deletion
# etcd_peer_annotations: {service.cilium.io/global: "true"}   # makes a Service global in Cilium
# etcd_peer_scope: internal                             # or internet
# etcd_tls: false                                       # not for the etcd of a PostgreSQL; cannot be changed later
