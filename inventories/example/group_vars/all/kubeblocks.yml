---
# docs/reference/variables.md has all of them.
# kubeblocks_kubeconfig: ~/.kube/config                 # default: KUBECONFIG, then this file
# kubeblocks_namespace: kb-system                       # namespace of the operator
kubeblocks_version: 1.0.2
# kubeblocks_network: load_balancer                     # default: mesh. Cannot be changed later
# kubeblocks_clouds: [aws, gke]                         # clouds whose annotations all load balancers get
# kubeblocks_chart_repo: https://apecloud.github.io/helm-charts
# kubeblocks_chart_ref: kubeblocks                      # name in the repository, directory or oci:// URL
# kubeblocks_etcd_chart_ref: etcd
# kubeblocks_crds: https://github.com/apecloud/kubeblocks/releases/download/v1.0.2/kubeblocks_crds.yaml
# kubeblocks_image_registry: docker.io                  # a private registry, which must have etcd's image too
# kubeblocks_pull_secrets: [registry]
# kubeblocks_tolerations: [{key: dedicated, value: database}]
# kubeblocks_node_selector: {pool: database}
# kubeblocks_priority_class: database
# kubeblocks_pod_labels: {team: platform}
# kubeblocks_helm_binary: helm
# kubeblocks_etcd_chart_version: 1.0.2
# kubeblocks_experimental: true                         # allow versions that were not tested with this collection
# kubeblocks_accept: [placement.domains]                # ids of findings that do not stop site
# kubeblocks_wait_timeout: 300                          # seconds for each step of site, such as a Helm release
