# Private to this collection. Keep in sync with CONTEXTS_OPTION in plugins/module_utils/_contexts.py.
"""Document the option ``contexts`` of modules that use several clusters."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the option ``contexts``, which describes each cluster of the inventory."""

    DOCUMENTATION = r"""
options:
  contexts:
    description:
      - All contexts, in the order of the inventory.
      - If the task does not set it, P(kubeblocks.multicluster.contexts#filter) makes it from the inventory.
    type: list
    elements: dict
    required: true
    suboptions:
      name:
        description: Name of the inventory host.
        type: str
        required: true
      context:
        description: Name of the context in the kubeconfig.
        type: str
        required: true
      operator_name:
        description:
          - Name of the context in KubeBlocks. By default the name of the inventory host, or a similar one if KubeBlocks
            does not accept it.
          - A name that is already in use cannot be changed.
        type: str
      kubeconfig:
        description: Path of the kubeconfig file. Without it, E(KUBECONFIG) or C(~/.kube/config) is used.
        type: path
      plane:
        description: Whether this is the control plane or a data plane.
        type: str
        required: true
        choices: [control, data]
      server:
        description: Address of the API server that the control plane uses, if it differs from the kubeconfig.
        type: str
      expected_uid:
        description: UID of the namespace C(kube-system) when preflight ran. Nothing is written if it has changed.
        type: str
      failure_domain:
        description: Failure domain of this context, if several contexts can fail together.
        type: str
      storage_classes:
        description: The name of each StorageClass that is a copy in this context, and that of its original.
        type: dict
        default: {}
      pools:
        description: Address ranges for load balancers in this context.
        type: list
        elements: str
        default: []
      clients:
        description: How clients reach the members in this context.
        type: dict
        default: {}
        suboptions:
          exposure:
            description: How the members are exposed to clients.
            type: str
            default: none
            choices: [none, node_port, load_balancer, mesh]
          clouds:
            description: Clouds whose annotations are added to load balancers.
            type: list
            elements: str
            default: []
            choices: [ack, vke, aws, gke, aks]
          scope:
            description: Whether load balancers have internal or public addresses.
            type: str
            default: internal
            choices: [internal, internet]
          annotations:
            description: Additional annotations of load balancers.
            type: dict
            default: {}
      may_be_control_plane:
        description: Whether this data plane may be the same cluster as the control plane.
        type: bool
        default: false
      mesh:
        description:
          - Settings of the cluster in a Cilium Cluster Mesh, from the host variables C(cluster_mesh_*).
          - The defaults are those of the role P(kubeblocks.multicluster.cluster_mesh#role).
        type: dict
        suboptions:
          id:
            description: ID of the cluster in the mesh. 0 if it is not in a mesh.
            type: int
            required: true
          name:
            description: Name of the cluster in the mesh.
            type: str
          pod_cidrs:
            description: Pod CIDRs.
            type: list
            elements: str
          mask_size:
            description: Prefix length of each node's Pod CIDR.
            type: int
          version:
            description: Version of Cilium.
            type: str
          max_clusters:
            description: Maximum number of clusters in the mesh.
            type: int
          routing_mode:
            description: Whether traffic between nodes is tunnelled or routed natively.
            type: str
            choices: [tunnel, native]
          tunnel_protocol:
            description: Tunnel protocol.
            type: str
            choices: [vxlan, geneve]
          tunnel_port:
            description: Port of the tunnels. 0 for the default of the protocol.
            type: int
          native_cidr:
            description: Network with native routing.
            type: str
          kube_proxy_replacement:
            description: Whether Cilium replaces kube-proxy.
            type: bool
          api_server:
            description: Address of the API server that nodes can reach without kube-proxy, as host:port.
            type: str
          service_type:
            description: Type of the Service through which other clusters reach the mesh API.
            type: str
            choices: [NodePort, LoadBalancer]
          node_port:
            description: NodePort of the mesh API.
            type: int
          endpoints:
            description: Addresses, or a single host name, of the mesh API, if they are not the nodes' addresses.
            type: list
            elements: str
          manage:
            description: Whether this collection installs Cilium, or only checks it.
            type: bool
requirements:
  - kubernetes >= 35 (Python package)
"""
