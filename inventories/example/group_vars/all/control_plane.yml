---
# control_plane_values: {}                              # more Helm values of the operator, except multiCluster
# control_plane_etcd_values: {}                         # additional Helm values of the etcd addon
# control_plane_token_seconds: 31536000                 # the longest lifetime of the operator's tokens
