---
# How clients reach etcd. Can differ between hosts, and can be changed at any time.
# endpoints_client_exposure: node_port                  # or load_balancer, or mesh
# endpoints_scope: internal
# endpoints_annotations: {}
# endpoints_render: [env, haproxy]                      # files for clients, written by the playbook endpoints
# endpoints_directory: /etc/etcd-clients                # directory on the Ansible host for these files
# endpoints_vantage: host                               # from where addresses must be reachable: host, or a context
# endpoints_bind: 127.0.0.1:2379
