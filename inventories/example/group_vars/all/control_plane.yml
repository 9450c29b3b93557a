---
# control_plane_values: {}                              # additional Helm values of the operator; the role sets multiCluster
# control_plane_etcd_values: {}                         # additional Helm values of the etcd addon
# control_plane_token_seconds: 31536000                 # lifetime of the operator's tokens; the API server may grant less
