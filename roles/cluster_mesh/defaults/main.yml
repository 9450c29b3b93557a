---
# Made by make generate from plugins/module_utils/_spec. Change that.
cluster_mesh_manage: true
cluster_mesh_id: 0
cluster_mesh_name: "{{ inventory_hostname }}"
cluster_mesh_pod_cidrs: []
cluster_mesh_mask_size: 24
cluster_mesh_version: 1.20.5
cluster_mesh_max_clusters: 255
cluster_mesh_routing_mode: tunnel
cluster_mesh_tunnel_protocol: vxlan
cluster_mesh_tunnel_port: 0
cluster_mesh_native_cidr: ""
cluster_mesh_kube_proxy_replacement: false
cluster_mesh_api_server: ""
cluster_mesh_service_type: NodePort
cluster_mesh_node_port: 32379
cluster_mesh_endpoints: []
cluster_mesh_chart_repo: https://helm.cilium.io
cluster_mesh_chart_ref: cilium
cluster_mesh_values: {}
cluster_mesh_connectivity_junit: ""
cluster_mesh_certificates: certgen
cluster_mesh_cache_ttl: 60s
cluster_mesh_image_digests: true
cluster_mesh_hubble: true
