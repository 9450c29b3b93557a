---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  variables:
    short_description: Variables that all roles share
    description:
      - The other roles depend on this one. This entry point only checks the types of the variables.
    author: The kubeblocks.multicluster authors
    options:
      kubeblocks_context:
        description: In the inventory, for each host. Name of its context in the kubeconfig.
        type: str
        default: INVENTORY_HOSTNAME
      kubeblocks_kubeconfig:
        description: In the inventory, for each host. Path of its kubeconfig. By default
          E(KUBECONFIG) or C(~/.kube/config).
        type: str
        default: ""
      kubeblocks_name:
        description: In the inventory, for each host. Its name in KubeBlocks, by default
          that of the host. It cannot be changed later.
        type: str
      kubeblocks_server:
        description: In the inventory, for each host. Address of its API server for Pods
          of the control plane. By default that of the kubeconfig.
        type: str
      kubeblocks_control_plane_is_data_plane:
        description: In the inventory, for each host. Set it to C(true) if this data plane
          is the control plane's own cluster.
        type: bool
      kubeblocks_storage_classes:
        description: 'Of a data plane whose StorageClass has another name than the databases
          use, such as C({database: gp3}). It gets a copy with their name.'
        type: dict
      failure_domain:
        description: In the inventory, for each host. Data planes with the same value can
          fail together.
        type: str
      kubeblocks_database:
        description: Chooses one database, by its name or as C(namespace/name). Set it with
          C(-e). Without it, C(site), C(status) and C(endpoints) work on all, and playbooks
          that need one ask if there are several. The etcd of a PostgreSQL does not count.
        type: str
        default: ""
      kubeblocks_database_namespaces:
        description: Namespaces for databases, which C(site) creates in all clusters. By
          default those of the inventory's databases.
        type: list
        elements: str
        default: [etcd]
      kubeblocks_credentials_secret:
        description: If etcd requires a user, the Secret with C(username) and C(password).
        type: str
        default: ""
      kubeblocks_accept:
        description: Ids of findings that are lasting facts of this installation, and stop
          no run. It cannot accept what deletes data, marks a cluster or gives up commits.
        type: list
        elements: str
        default: []
      kubeblocks_accept_once:
        description: Ids of findings to accept in this run, besides those in C(kubeblocks_accept).
          Give it with C(-e), because it is refused in an inventory.
        type: list
        elements: str
        default: []
      kubeblocks_version:
        description: Version of KubeBlocks, a release of 1.0 or V(0.9.0). The defaults of
          its CRDs, its addon and the probe image follow it.
        type: str
        default: 1.0.2
      kubeblocks_experimental:
        description: Whether to allow versions that were not tested.
        type: bool
        default: false
      kubeblocks_chart_repo:
        description: URL of the repository with the charts of the operator and the etcd
          addon.
        type: str
        default: https://apecloud.github.io/helm-charts
      kubeblocks_chart_ref:
        description: The operator's chart, as a name in the repository, a directory or an
          C(oci://) URL.
        type: str
        default: kubeblocks
      kubeblocks_etcd_chart_ref:
        description: The same for the etcd addon.
        type: str
        default: etcd
      kubeblocks_etcd_chart_version:
        description: Version of the etcd addon. With KubeBlocks 0.9.0, the default is V(0.9.0).
        type: str
        default: 1.0.2
      kubeblocks_crds:
        description: File, directory or URL of KubeBlocks' CRDs.
        type: str
        default: https://github.com/apecloud/kubeblocks/releases/download/v1.0.2/kubeblocks_crds.yaml
      kubeblocks_network:
        description: How the members of all databases reach each other. C(mesh) uses global
          Services of a Cluster Mesh, C(load_balancer) a load balancer for each member.
          This cannot be changed for an existing database.
        type: str
        choices: [mesh, load_balancer]
        default: mesh
      kubeblocks_clouds:
        description: Clouds whose annotations all load balancers get. Empty if none are
          needed, for example with MetalLB.
        type: list
        elements: str
        choices: [ack, vke, aws, gke, aks]
        default: []
      kubeblocks_image_registry:
        description: A private registry with all images. It replaces the registry in the
          default of each image.
        type: str
        default: ""
      kubeblocks_probe_image:
        description: Image of temporary Pods that query API servers. It needs a shell and
          kubectl.
        type: str
        default: docker.io/apecloud/kubeblocks-tools:1.0.2
      kubeblocks_bash_image:
        description: Image of temporary Pods that test connections. It needs Bash 5 and
          C(timeout).
        type: str
        default: docker.io/apecloud/bash-busybox:1.37.0-musl-curl
      kubeblocks_python_image:
        description: Image of the keepers, and of the Pods that test a mesh. It needs Python
          3.10 or newer as C(python3).
        type: str
        default: docker.io/library/python:3.13.7-alpine
      kubeblocks_pull_secrets:
        description: Names of the imagePullSecrets of all Pods. Create them in each namespace.
        type: list
        elements: str
        default: []
      kubeblocks_tolerations:
        description: Tolerations of all Pods, as in Kubernetes.
        type: list
        elements: dict
        default: []
      kubeblocks_node_selector:
        description: Labels of the nodes for members, proxies and temporary Pods in the
          data planes.
        type: dict
        default: {}
      kubeblocks_priority_class:
        description: The PriorityClass of members, proxies and temporary Pods. It must exist
          in each data plane.
        type: str
        default: ""
      kubeblocks_pod_labels:
        description: More labels for all Pods that do not come from a chart, such as members,
          proxies and temporary Pods.
        type: dict
        default: {}
      kubeblocks_pod_annotations:
        description: More annotations for the Pods that get C(kubeblocks_pod_labels), for
          example to keep the sidecar of a service mesh out of them.
        type: dict
        default: {}
      kubeblocks_namespace:
        description: Namespace of the operator.
        type: str
        default: kb-system
      kubeblocks_release:
        description: Name of the operator's Helm release.
        type: str
        default: kubeblocks
      kubeblocks_service_account:
        description: The operator's ServiceAccount in the data planes.
        type: str
        default: kubeblocks-operator
      kubeblocks_helm_binary:
        description: Path of helm. By default it is found on the PATH.
        type: str
        default: ""
      kubeblocks_request_timeout:
        description: Seconds for one request to an API server. C(0) means 3 to 10, by task.
          A dead cluster delays playbooks several times as long.
        type: float
        default: 0
      kubeblocks_wait_timeout:
        description: Seconds for each step of C(site), such as a Helm release or the start
          of the members.
        type: int
        default: 300
