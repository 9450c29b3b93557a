---
# Each host is one context of the kubeconfig. Settings for all hosts are in group_vars/all.
control_plane:
  hosts:
    control:
      # cluster_mesh_id: 1                  # set these two for every host to connect the clusters with Cilium
      # cluster_mesh_pod_cidrs: [10.1.0.0/16]
data_plane:
  hosts:
    k8s-1:
      # cluster_mesh_id: 2
      # cluster_mesh_pod_cidrs: [10.2.0.0/16]
    k8s-2:
      # kubeblocks_context: kubernetes-admin@kubernetes   # name of the context, if it is not the host's name
      # kubeblocks_name: second             # its lasting name in KubeBlocks, if not that of the host
      # failure_domain: north               # if several contexts can fail together
      # load_balancer_addresses: [192.0.2.8-192.0.2.15]   # installs MetalLB with these addresses
      # kubeblocks_server: https://10.1.2.3:6443   # its address for the operator, if not that of the kubeconfig
    k8s-3:
    # own:                                   # the control plane's own cluster, under another context name
    #   kubeblocks_control_plane_is_data_plane: true
