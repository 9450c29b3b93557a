---
# Made by make generate from plugins/module_utils/_spec. Change that.
kubeblocks_context: "{{ inventory_hostname }}"
kubeblocks_kubeconfig: ""
kubeblocks_database: ""
kubeblocks_database_namespaces: "{{ __common_databases | map(attribute='namespace') | unique }}"
kubeblocks_credentials_secret: ""
kubeblocks_accept: []
kubeblocks_accept_once: []
kubeblocks_version: 1.0.2
kubeblocks_experimental: false
kubeblocks_chart_repo: https://apecloud.github.io/helm-charts
kubeblocks_chart_ref: kubeblocks
kubeblocks_etcd_chart_ref: etcd
kubeblocks_etcd_chart_version: "{{ __common_of_version.etcd_chart_version }}"
kubeblocks_crds: "https://github.com/apecloud/kubeblocks/releases/download/v{{ kubeblocks_version }}/kubeblocks_crds.yaml"
kubeblocks_network: mesh
kubeblocks_clouds: []
kubeblocks_image_registry: ""
kubeblocks_probe_image: "{{ __common_docker }}/apecloud/kubeblocks-tools:{{ kubeblocks_version }}"
kubeblocks_bash_image: "{{ __common_docker }}/apecloud/bash-busybox:1.37.0-musl-curl"
kubeblocks_python_image: "{{ __common_docker }}/library/python:3.13.7-alpine"
kubeblocks_pull_secrets: []
kubeblocks_tolerations: []
kubeblocks_node_selector: {}
kubeblocks_priority_class: ""
kubeblocks_pod_labels: {}
kubeblocks_pod_annotations: {}
kubeblocks_namespace: kb-system
kubeblocks_release: kubeblocks
kubeblocks_service_account: kubeblocks-operator
kubeblocks_helm_binary: ""
kubeblocks_request_timeout: 0
kubeblocks_wait_timeout: 300
