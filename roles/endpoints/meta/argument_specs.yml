---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Expose the members in one context to clients
    description:
      - Creates Services for clients, and opens the client port on the members' peer Services.
    author: The kubeblocks.multicluster authors
    options: &options
      endpoints_directory:
        description: Directory on the Ansible host for rendered files. Empty to write none.
        type: path
        default: ""
      endpoints_render:
        description: Formats to render for clients.
        type: list
        elements: str
        choices: [env, haproxy]
        default: []
      endpoints_vantage:
        description: 'Vantage from which an address must be reachable: C(host) or a context.
          Empty for any.'
        type: str
        default: ""
      endpoints_bind:
        description: Address on which the proxy listens, as host:port.
        type: str
        default: 127.0.0.1:2379
      endpoints_deadline:
        description: Seconds for finding the addresses, and again for testing them. Increase
          it for remote clusters, or if Pods start slowly.
        type: float
        default: 10.0
      endpoints_client_exposure:
        description: How clients reach the members. C(node_port) uses a port on every node,
          C(load_balancer) a load balancer for each member, C(mesh) global Services of a
          Cluster Mesh.
        type: str
        choices: [none, node_port, load_balancer, mesh]
        default: none
      endpoints_scope:
        description: Whether load balancers have internal or public addresses.
        type: str
        choices: [internal, internet]
        default: internal
      endpoints_annotations:
        description: Additional annotations of load balancers.
        type: dict
        default: {}
  info:
    short_description: Show the addresses of the members
    description:
      - Tests the members' addresses from every cluster, shows them, and renders configuration for clients.
    author: The kubeblocks.multicluster authors
    options: *options
