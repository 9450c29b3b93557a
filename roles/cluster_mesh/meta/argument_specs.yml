---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Connect the clusters with Cilium Cluster Mesh
    description:
      - Installs Cilium in this cluster and connects it with all hosts that have a C(cluster_mesh_id).
        Does nothing if it is 0.
    author: The kubeblocks.multicluster authors
    options: &options
      cluster_mesh_manage:
        description: Whether to install Cilium. If false, an existing installation is only
          checked.
        type: bool
        default: true
      cluster_mesh_id:
        description: ID of this cluster in the mesh, from 1 to C(cluster_mesh_max_clusters).
          Set it for each host. 0 if the cluster is not in a mesh. It is part of every Pod's
          identity and cannot be changed later.
        type: int
        default: 0
      cluster_mesh_name:
        description: Name of this cluster in the mesh, 1 to 32 lower-case letters, digits
          and C(-). It cannot be changed later.
        type: str
        default: INVENTORY_HOSTNAME
      cluster_mesh_pod_cidrs:
        description: Pod CIDRs of this cluster. Set them for each host. They must not overlap
          with those of other clusters. Later you can only append networks.
        type: list
        elements: str
        default: []
      cluster_mesh_mask_size:
        description: Prefix length of each node's Pod CIDR. It cannot be changed later.
        type: int
        default: 24
      cluster_mesh_version:
        description: Version of Cilium and of its chart, from 1.17 to 1.20. Upgrade one
          minor version at a time. Downgrades are not supported.
        type: str
        default: 1.20.5
      cluster_mesh_max_clusters:
        description: Maximum number of clusters in the mesh, 255 or 511. It must be the
          same in all clusters and cannot be changed later.
        type: int
        default: 255
      cluster_mesh_routing_mode:
        description: Whether traffic between nodes is tunnelled or routed natively. It must
          be the same in all clusters.
        type: str
        choices: [tunnel, native]
        default: tunnel
      cluster_mesh_tunnel_protocol:
        description: Tunnel protocol. It must be the same in all clusters.
        type: str
        choices: [vxlan, geneve]
        default: vxlan
      cluster_mesh_tunnel_port:
        description: UDP port of the tunnels. 0 for the default of the protocol, 8472 or
          6081. It must be the same in all clusters.
        type: int
        default: 0
      cluster_mesh_native_cidr:
        description: Network with native routing. It must contain the Pod CIDRs of all clusters.
        type: str
        default: ""
      cluster_mesh_kube_proxy_replacement:
        description: Whether Cilium replaces kube-proxy. Requires C(cluster_mesh_api_server).
        type: bool
        default: false
      cluster_mesh_api_server:
        description: Address of this cluster's API server that its nodes can reach without
          kube-proxy, as C(host:port). Set it for each host.
        type: str
        default: ""
      cluster_mesh_service_type:
        description: Type of the Service through which other clusters reach the mesh API
          of this one.
        type: str
        choices: [NodePort, LoadBalancer]
        default: NodePort
      cluster_mesh_node_port:
        description: NodePort of the mesh API.
        type: int
        default: 32379
      cluster_mesh_endpoints:
        description: Addresses, or a single host name, of the mesh API, if they are not
          the nodes' addresses. Required with a load balancer, because the other clusters
          are configured before it exists.
        type: list
        elements: str
        default: []
      cluster_mesh_chart_repo:
        description: Repository of the chart. Not used if the chart is a path, a URL or
          an OCI reference.
        type: str
        default: https://helm.cilium.io
      cluster_mesh_chart_ref:
        description: Name, path or URL of the chart.
        type: str
        default: cilium
      cluster_mesh_values:
        description: Additional Helm values. They override those of the role. Set them for
          each host if clusters differ.
        type: dict
        default: {}
      cluster_mesh_connectivity_junit:
        description: File for the results of the playbook mesh_connectivity, as JUnit XML.
          Empty to write none.
        type: path
        default: ""
      cluster_mesh_certificates:
        description: What signs the certificates. C(certgen) is Cilium's own Job. With C(managed),
          this collection signs them, for clusters that cannot pull the image of that Job.
        type: str
        choices: [certgen, managed]
        default: certgen
      cluster_mesh_cache_ttl:
        description: Time after which the backends of an unreachable cluster are removed,
          from Cilium 1.19 on. With C(0s) they are kept, and requests to them fail while
          the cluster is dead.
        type: str
        default: 60s
      cluster_mesh_image_digests:
        description: Whether to pin images to the digests in the chart.
        type: bool
        default: true
      cluster_mesh_hubble:
        description: Whether to enable Hubble. Not available with managed certificates,
          because Cilium's Job signs those of Hubble.
        type: bool
        default: true
  connectivity:
    short_description: Test all connections of the mesh
    description:
      - Creates a temporary Pod in every cluster, and tests the connections between all of them.
    author: The kubeblocks.multicluster authors
    options: *options
  images:
    short_description: List the images of Cilium
    description:
      - Sets C(cluster_mesh_images), and changes nothing.
    author: The kubeblocks.multicluster authors
    options: *options
