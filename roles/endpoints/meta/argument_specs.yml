---
argument_specs:
  main:
    short_description: Expose the members in one context to clients
    description:
      - Creates Services for clients, and opens the client port on the members' peer Services.
    author: The kubeblocks.multicluster authors
    options: &options
      endpoints_client_exposure:
        description: How clients reach the members. C(node_port) uses a port on every node, C(load_balancer) a load
          balancer for each member, C(mesh) global Services of a Cluster Mesh.
        type: str
        default: none
        choices: [none, node_port, load_balancer, mesh]
      endpoints_scope:
        description: Whether load balancers have internal or public addresses.
        type: str
        default: internal
        choices: [internal, internet]
      endpoints_annotations:
        description: Additional annotations of load balancers.
        type: dict
        default: {}
      endpoints_deadline:
        description: Seconds for finding the addresses, and again for testing them. Increase it for remote clusters, or
          if Pods start slowly.
        type: float
        default: 10
      endpoints_render:
        description: Formats to render for clients.
        type: list
        elements: str
        default: []
        choices: [env, haproxy]
      endpoints_directory:
        description: Directory on the Ansible host for rendered files. Empty to write none.
        type: path
        default: ""
      endpoints_vantage:
        description: "Vantage from which an address must be reachable: C(host) or a context. Empty for any."
        type: str
        default: ""
      endpoints_bind:
        description: Address on which the proxy listens, as host:port.
        type: str
        default: 127.0.0.1:2379
  info:
    short_description: Show the addresses of the members
    description:
      - Tests the members' addresses from every cluster, shows them, and renders configuration for clients.
    author: The kubeblocks.multicluster authors
    options: *options
