---
scenario:
  name: endpoints
provisioner:
  inventory:
    group_vars:
      all:
        endpoints_client_exposure: node_port
        endpoints_render: [env]
        endpoints_deadline: 60
        kubeblocks_request_timeout: 10
