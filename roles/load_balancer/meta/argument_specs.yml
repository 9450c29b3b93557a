---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Install MetalLB in one data plane
    description:
      - Installs MetalLB if C(load_balancer_addresses) of this host is set. Otherwise does nothing.
    author: The kubeblocks.multicluster authors
    options: &options
      load_balancer_version:
        description: Version of the chart and of MetalLB. Versions before 0.15.3 do not
          report whether their configuration is valid.
        type: str
        default: 0.16.2
      load_balancer_chart_repo:
        description: Repository of the chart. Not used if the chart is a path, a URL or
          an OCI reference.
        type: str
        default: https://metallb.github.io/metallb
      load_balancer_chart_ref:
        description: Name, path or URL of the chart.
        type: str
        default: metallb
      load_balancer_values:
        description: Additional Helm values. They override those of the role.
        type: dict
        default: {}
      load_balancer_class:
        description: loadBalancerClass that MetalLB serves. Empty for Services without a
          class.
        type: str
        default: ""
      load_balancer_addresses:
        description: Address ranges for this context's load balancers, each a CIDR or C(first-last).
          Set it for each host. Ranges of different contexts must not overlap. Empty to
          install no MetalLB.
        type: list
        elements: str
        default: []
      load_balancer_layer2:
        description: Whether to announce the addresses by layer 2 (ARP, NDP).
        type: bool
        default: true
      load_balancer_interfaces:
        description: Network interfaces for layer 2 announcements. Empty for all.
        type: list
        elements: str
        default: []
      load_balancer_bgp_peers:
        description: BGP peers of the nodes. See the option C(bgp_peers) of the module C(metallb_configuration).
        type: list
        elements: dict
        default: []
      load_balancer_bgp_advertisements:
        description: BGP advertisements of the pool. See the option C(bgp_advertisements)
          of the module C(metallb_configuration).
        type: list
        elements: dict
        default: []
  images:
    short_description: List the images of MetalLB
    description:
      - Sets C(load_balancer_images), and changes nothing.
    author: The kubeblocks.multicluster authors
    options: *options
