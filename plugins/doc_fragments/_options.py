# Private to this collection. Made by make generate from plugins/module_utils/_spec. Change that.
"""Document the options of the modules."""


class ModuleDocFragment:
    """Hold the options that all modules accept in DOCUMENTATION, and those of each module under its name."""

    DOCUMENTATION = r"""
options:
  pull_secrets:
    description: Names of the imagePullSecrets of all Pods. Create them
      in each namespace. If the task does not set it, it is the variable
      C(kubeblocks_pull_secrets).
    type: list
    elements: str
    default: []
  tolerations:
    description: Tolerations of all Pods, as in Kubernetes. If the task
      does not set it, it is the variable C(kubeblocks_tolerations).
    type: list
    elements: dict
    default: []
  node_selector:
    description: Labels of the nodes for members, proxies and temporary
      Pods in the data planes. If the task does not set it, it is the variable
      C(kubeblocks_node_selector).
    type: dict
    default: {}
  priority_class:
    description: The PriorityClass of members, proxies and temporary Pods.
      It must exist in each data plane. If the task does not set it, it
      is the variable C(kubeblocks_priority_class).
    type: str
    default: ""
  pod_labels:
    description: More labels for all Pods that do not come from a chart,
      such as members, proxies and temporary Pods. If the task does not
      set it, it is the variable C(kubeblocks_pod_labels).
    type: dict
    default: {}
  pod_annotations:
    description: More annotations for the Pods that get C(kubeblocks_pod_labels),
      for example to keep the sidecar of a service mesh out of them. If
      the task does not set it, it is the variable C(kubeblocks_pod_annotations).
    type: dict
    default: {}
  contexts:
    description: All contexts, in the order of the inventory. If the task
      does not set it, P(kubeblocks.multicluster.contexts#filter) makes
      it from the inventory.
    type: list
    elements: dict
    default: []
    suboptions:
      context:
        description: Name of the context in the kubeconfig.
        type: str
        required: true
      kubeconfig:
        description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
          or C(~/.kube/config) is used.
        type: path
      name:
        description: Name of the inventory host.
        type: str
        required: true
      operator_name:
        description: Name of the context in KubeBlocks. By default the name
          of the inventory host, or a similar one if KubeBlocks does not
          accept it. A name that is already in use cannot be changed.
        type: str
      plane:
        description: Whether this is the control plane or a data plane.
        type: str
        choices: [control, data]
        required: true
      server:
        description: Address of the API server that the control plane uses,
          if it differs from the kubeconfig.
        type: str
      expected_uid:
        description: UID of the namespace C(kube-system) when preflight
          ran. Nothing is written if it has changed.
        type: str
      failure_domain:
        description: Failure domain of this context, if several contexts
          can fail together.
        type: str
      storage_classes:
        description: The name of each StorageClass that is a copy in this
          context, and that of its original.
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
            choices: [none, node_port, load_balancer, mesh]
            default: none
          clouds:
            description: Clouds whose annotations are added to load balancers.
            type: list
            elements: str
            choices: [ack, vke, aws, gke, aks]
            default: []
          scope:
            description: Whether load balancers have internal or public
              addresses.
            type: str
            choices: [internal, internet]
            default: internal
          annotations:
            description: Additional annotations of load balancers.
            type: dict
            default: {}
      may_be_control_plane:
        description: Whether this data plane may be the same cluster as
          the control plane.
        type: bool
        default: false
      mesh:
        description: Settings of the cluster in a Cilium Cluster Mesh, from
          the host variables C(cluster_mesh_*). The defaults are those of
          the role P(kubeblocks.multicluster.cluster_mesh#role).
        type: dict
        suboptions:
          id:
            description: ID of the cluster in the mesh. 0 if it is not in
              a mesh.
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
            description: Whether traffic between nodes is tunnelled or routed
              natively.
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
            description: Address of the API server that nodes can reach
              without kube-proxy, as host:port.
            type: str
          service_type:
            description: Type of the Service through which other clusters
              reach the mesh API.
            type: str
            choices: [NodePort, LoadBalancer]
          node_port:
            description: NodePort of the mesh API.
            type: int
          endpoints:
            description: Addresses, or a single host name, of the mesh API,
              if they are not the nodes' addresses.
            type: list
            elements: str
          manage:
            description: Whether this collection installs Cilium, or only
              checks it.
            type: bool
  operator_namespace:
    description: Namespace of the operator. If the task does not set it,
      it is the variable C(kubeblocks_namespace).
    type: str
    default: kb-system
  operator_release:
    description: Name of the operator's Helm release. If the task does not
      set it, it is the variable C(kubeblocks_release).
    type: str
    default: kubeblocks
  service_account:
    description: The operator's ServiceAccount in the data planes. If the
      task does not set it, it is the variable C(kubeblocks_service_account).
    type: str
    default: kubeblocks-operator
  helm_binary:
    description: Path of helm. By default it is found on the PATH. If the
      task does not set it, it is the variable C(kubeblocks_helm_binary).
    type: str
    default: helm
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 10.0
  wait_timeout:
    description: Seconds for each step of C(site), such as a Helm release
      or the start of the members. If the task does not set it, it is the
      variable C(kubeblocks_wait_timeout).
    type: int
    default: 300
  secret:
    description: Name of the Secret with the operator's tokens.
    type: str
    default: kubeblocks-contexts
  credentials_secret:
    description: Secret with C(username) and C(password), if etcd has authentication
      enabled. The user needs the role C(root). To delete the keys of a
      PostgreSQL, the Secret of this name in the namespace of its etcd is
      used.
    type: dict
    suboptions:
      context:
        description: Name of the context in the kubeconfig.
        type: str
        required: true
      kubeconfig:
        description: Path of the kubeconfig file. By default E(KUBECONFIG)
          or C(~/.kube/config).
        type: path
      namespace:
        description: Namespace of the Secret.
        type: str
        required: true
      name:
        description: Name of the Secret.
        type: str
        required: true
  accept:
    description: Ids of findings that do not stop the module. By default
      those in C(kubeblocks_accept) and C(kubeblocks_accept_once).
    type: list
    elements: str
    default: []
  run_id:
    description: ID of this run, for the record and the Lease. Set automatically.
    type: str
    default: ""
requirements:
  - kubernetes >= 37 (Python package)
"""

    APPLIED_OBJECTS = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  definitions:
    description: The desired objects. Supported are Namespace, Secret, ConfigMap,
      Service, ServiceAccount, ClusterRole, ClusterRoleBinding, CustomResourceDefinition,
      Lease and KubeBlocks' Cluster.
    type: list
    elements: dict
    required: true
  name_control_plane:
    description: Whether the definition of the operator's namespace gets
      the UID of the control plane in O(contexts), as an annotation. Other
      control planes refuse this data plane then.
    type: bool
    default: false
"""

    CLUSTER_ROLE_REPLICA = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  source_context:
    description: Context of the control plane.
    type: str
    required: true
  source_kubeconfig:
    description: Path of the kubeconfig of the control plane. Without it,
      E(KUBECONFIG) or C(~/.kube/config) is used.
    type: path
  name:
    description: Name of the ClusterRole.
    type: str
    default: kubeblocks-cluster-pod-role
"""

    CLUSTER_TAKEOVER = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  namespaces:
    description: More namespaces that are for databases, and in which no
      other team can write.
    type: list
    elements: str
    default: []
"""

    CONTEXT_HEALTH_INFO = r"""
options:
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 3.0
  databases:
    description: Databases to check while the control plane does not respond.
      Otherwise all Clusters are checked.
    type: list
    elements: dict
    default: []
    suboptions:
      namespace:
        description: Namespace of the Cluster.
        type: str
        required: true
      name:
        description: Name of the Cluster.
        type: str
        required: true
      component:
        description: Name of the component. By default C(etcd) or C(postgresql).
        type: str
  in_cluster:
    description: Whether to use a temporary Pod in the control plane as
      another vantage (V(always)), or only running members (V(members)).
      Check mode creates no Pod.
    type: str
    choices: [always, members]
    default: always
  probe_image:
    description: Image of this Pod. It needs a shell and kubectl.
    type: str
    default: ""
  window:
    description: Seconds for which the verdicts must be stable, at least
      10. If they change, up to twice this time is used.
    type: float
    default: 60.0
  samples:
    description: Minimum number of samples with the same verdict, at least
      3.
    type: int
    default: 5
"""

    CONTEXT_IDENTITY_INFO = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  expected_uid:
    description: The expected UID. Empty to accept any.
    type: str
    default: ""
"""

    CONTEXT_MARK = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 3.0
  databases:
    description: Databases to check while the control plane does not respond.
      Otherwise all Clusters are checked.
    type: list
    elements: dict
    default: []
    suboptions:
      namespace:
        description: Namespace of the Cluster.
        type: str
        required: true
      name:
        description: Name of the Cluster.
        type: str
        required: true
      component:
        description: Name of the component. By default C(etcd) or C(postgresql).
        type: str
  in_cluster:
    description: Whether to use a temporary Pod in the control plane as
      another vantage, or only running members. If the task does not set
      it, it is the variable C(failover_in_cluster).
    type: str
    choices: [always, members]
    default: always
  probe_image:
    description: Image of this Pod. It needs a shell and kubectl.
    type: str
    default: ""
  window:
    description: Seconds for which the verdicts must be stable, at least
      10. If they change, up to twice this time is used. If the task does
      not set it, it is the variable C(failover_window).
    type: float
    default: 60.0
  samples:
    description: Minimum number of samples with the same verdict, at least
      3. If the task does not set it, it is the variable C(failover_samples).
    type: int
    default: 5
  state:
    description: Whether the contexts must be marked or unmarked.
    type: str
    choices: [marked, unmarked]
    default: marked
  names:
    description: Contexts to mark or unmark. By default all dead ones, and
      in failback all marked ones. If the task does not set it, it is the
      variable C(failover_names).
    type: list
    elements: str
    default: []
  simulate:
    description: Show what would happen if O(names) were dead. Takes one
      sample and writes nothing except a short-lived Pod. The members in
      these contexts are assumed to be lost.
    type: bool
    default: false
  purpose:
    description: Purpose of the mark. With C(maintenance), a running context
      can be marked. If the task does not set it, it is the variable C(failover_purpose).
    type: str
    choices: [failure, maintenance]
    default: failure
  command:
    description: Beginning of the next command that is shown after a refusal.
    type: str
    default: ansible-playbook
  reason:
    description: Reason, for the record of marks. If the task does not set
      it, it is the variable C(failover_reason).
    type: str
    default: ""
  orphans:
    description: 'In failback, what to do with orphans: objects whose Cluster
      no longer exists in the control plane. If the task does not set it,
      it is the variable C(failover_orphans).'
    type: str
    choices: [report, adopt, delete]
    default: report
  delete_claims:
    description: In failback, PersistentVolumeClaims (namespace/name) that
      may be deleted. If the task does not set it, it is the variable C(failover_delete_claims).
    type: list
    elements: str
    default: []
  method:
    description: How the mark is written. C(helm) upgrades the release from
      its own record, C(patch) patches both Deployments. If the task does
      not set it, it is the variable C(failover_method).
    type: str
    choices: [auto, helm, patch]
    default: auto
  watch_timeout:
    description: Seconds to wait until the operator works. After that, the
      previous state is restored. If the task does not set it, it is the
      variable C(failover_watch_timeout).
    type: int
    default: 420
  sync_timeout:
    description: Seconds after which an operator ends if it cannot fill
      its caches. If its metrics cannot be read, it must run for longer
      than that.
    type: int
    default: 345
  members_timeout:
    description: In failback, seconds to wait until the members vote again.
      If the task does not set it, it is the variable C(failover_members_timeout).
    type: int
    default: 300
"""

    CRD_BUNDLE = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  source:
    description: File, directory or URL with the CRDs of a KubeBlocks release.
    type: str
    required: true
  namespace:
    description: Namespace of the record. It must exist.
    type: str
    default: kb-system
"""

    DATABASE_BACKUP = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  folder:
    description: Folder on this host for the backups. With C(backup_s3),
      snapshots are only there until they are uploaded. If the task does
      not set it, it is the variable C(backup_folder).
    type: path
    default: ~/kubeblocks-backups
  s3:
    description: S3 store for the backups, with C(bucket), C(prefix), C(endpoint_url),
      C(region), C(profile), C(ca_cert) and C(addressing_style). For PostgreSQL
      also C(secret), which names a Secret with the credentials. Never set
      credentials here. If the task does not set it, it is the variable
      C(backup_s3).
    type: dict
    suboptions:
      bucket:
        description: Name of the bucket. It must exist.
        type: str
        required: true
      prefix:
        description: Beginning of the names of all objects, such as V(backups/).
        type: str
        default: ""
      endpoint_url:
        description: Address of the store, if it is not that of AWS.
        type: str
      region:
        description: Region of the bucket.
        type: str
      profile:
        description: Profile in the files of the AWS CLI.
        type: str
      secret:
        description: Only for PostgreSQL. See M(kubeblocks.multicluster.postgresql_cluster).
        type: str
      ca_cert:
        description: PEM file with the CA of the store, if the system does
          not have it.
        type: path
      addressing_style:
        description: Where the name of the bucket is in the address of the
          store. Some stores only accept V(virtual), for example Alibaba
          Cloud OSS. The default is V(path) with C(endpoint_url), and V(virtual)
          for AWS.
        type: str
        choices: [path, virtual]
  keep:
    description: How many backups of this etcd to keep. C(0) keeps all.
      If the task does not set it, it is the variable C(backup_keep).
    type: int
    default: 14
  keep_days:
    description: For how many days to keep backups. C(0) sets no limit.
      The newest one is always kept. If the task does not set it, it is
      the variable C(backup_keep_days).
    type: float
    default: 0
  restore_test:
    description: Whether to also restore it as a test. For etcd that is
      in the member's Pod, and needs twice the room. For PostgreSQL it is
      in a temporary Pod in another cluster. If the task does not set it,
      it is the variable C(backup_restore_test).
    type: bool
    default: false
  timeout:
    description: Seconds to take a backup, and to test it. If the task does
      not set it, it is the variable C(backup_timeout).
    type: int
    default: 3600
"""

    DATABASE_ENDPOINTS = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 5.0
  replicas:
    description: Expected number of voting members.
    type: int
    default: 3
  in_cluster:
    description: Whether to create short-lived Pods in clusters without
      a member (V(always)), or to use only running members (V(members)).
      Check mode creates no Pods.
    type: str
    choices: [always, members]
    default: always
  probe_image:
    description: Image of the short-lived Pods. It needs Bash.
    type: str
    default: ""
  render:
    description: Formats to render for clients. If the task does not set
      it, it is the variable C(endpoints_render).
    type: list
    elements: str
    choices: [env, haproxy]
    default: []
  vantage:
    description: 'Vantage from which an address must be reachable: C(host)
      or a context. Empty for any. If the task does not set it, it is the
      variable C(endpoints_vantage).'
    type: str
    default: ""
  directory:
    description: Where the files for clients are written. It is created
      if it is missing.
    type: path
  bind:
    description: Address on which the proxy listens, as host:port. If the
      task does not set it, it is the variable C(endpoints_bind).
    type: str
    default: 127.0.0.1:2379
  deadline:
    description: Seconds for finding the addresses, and again for testing
      them. Increase it for remote clusters, or if Pods start slowly. If
      the task does not set it, it is the variable C(endpoints_deadline).
    type: float
    default: 10.0
"""

    DATABASE_KEEPERS = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  databases:
    description: As namespace/name. Those that do not exist are skipped.
    type: list
    elements: str
    required: true
  image:
    description: Image of the keepers. It needs Python 3.10 or newer as
      C(python3).
    type: str
    required: true
"""

    DATABASE_LEADER = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  member:
    description: Pod that should lead, for example C(etcd-etcd-0). By default
      one outside C(switchover_avoid). If the task does not set it, it is
      the variable C(switchover_member).
    type: str
    default: ""
  avoid:
    description: Clusters in which the leader should not be. If the task
      does not set it, it is the variable C(switchover_avoid).
    type: list
    elements: str
    default: []
"""

    DATABASE_MEMBERS_INFO = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  replicas:
    description: Expected number of voting members.
    type: int
    default: 3
  wait:
    description: Whether to wait until nothing is missing. Check mode does
      not wait.
    type: bool
    default: false
  wait_phase:
    description: Whether to wait for the phase of the Cluster too. This
      needs the control plane in O(contexts). The phase can take another
      minute, and can be V(Failed) for a while although all is well.
    type: bool
    default: false
  wait_sleep:
    description: Seconds between two checks.
    type: float
    default: 2.0
"""

    DATABASE_METRICS = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  enabled:
    description: Whether to do that. If it is turned off again, the exporters
      and the objects for Prometheus are deleted. If the task does not set
      it, it is the variable C(metrics_enabled).
    type: bool
    default: false
  databases:
    description: As namespace/name. Those that do not exist are skipped.
    type: list
    elements: str
    required: true
  namespaces:
    description: In which Prometheus looks for databases.
    type: list
    elements: str
    required: true
  prometheus_namespace:
    description: That of your Prometheus in each data plane. Only its Pods
      may reach the metrics of etcd and of the exporters. If the task does
      not set it, it is the variable C(metrics_namespace).
    type: str
    default: monitoring
  image:
    description: The image of the exporter. If the task does not set it,
      it is the variable C(metrics_image).
    type: str
    required: true
  labels:
    description: 'Labels by which your Prometheus selects PodMonitors and
      PrometheusRules, such as C({release: monitoring}). If the task does
      not set it, it is the variable C(metrics_labels).'
    type: dict
    default: {}
  alerts:
    description: Alerting rules.
    type: list
    elements: dict
    default: []
  runbook_url:
    description: Where your people can read the page on alerts. Each alert
      links to its section there. If the task does not set it, it is the
      variable C(metrics_runbook_url).
    type: str
    default: docs/how-to/alerts.md
"""

    DATABASE_REPAIR = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  wait_timeout:
    description: Seconds to wait for each step. A large database may need
      more until a new member has caught up. If the task does not set it,
      it is the variable C(repair_wait_timeout).
    type: int
    default: 900
  marked:
    description: Marked clusters that respond again, and whose members are
      repaired too. If the task does not set it, it is the variable C(repair_marked).
    type: list
    elements: str
    default: []
  new_volumes:
    description: Members whose volume is full, broken, lost, or smaller
      than C(etcd_storage). It is deleted and created again. This is refused
      in an inventory. If the task does not set it, it is the variable C(repair_new_volumes).
    type: list
    elements: str
    default: []
  storage:
    description: Size of new volumes. By default as before.
    type: str
    default: ""
  compact:
    description: Whether to compact and defragment the database even if
      it is not full. If the task does not set it, it is the variable C(repair_compact).
    type: bool
    default: false
  cluster_id:
    description: If the members belong to several etcds, the cluster ID
      of the one to keep. The data of the others is renamed, and stays in
      their volumes. If the task does not set it, it is the variable C(repair_cluster_id).
    type: str
    default: ""
"""

    DATABASE_RESTORE = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  wait_timeout:
    description: Seconds to wait for lost members if C(restore_give_up)
      is empty. If the task does not set it, it is the variable C(restore_wait_timeout).
    type: int
    default: 600
  folder:
    description: Folder with the backups of etcd, C(backup_folder). If the
      task does not set it, it is the variable C(restore_folder).
    type: path
  s3:
    description: S3 store with the backups of etcd, C(backup_s3). If the
      task does not set it, it is the variable C(restore_s3).
    type: dict
    suboptions:
      bucket:
        description: Name of the bucket. It must exist.
        type: str
        required: true
      prefix:
        description: Beginning of the names of all objects, such as V(backups/).
        type: str
        default: ""
      endpoint_url:
        description: Address of the store, if it is not that of AWS.
        type: str
      region:
        description: Region of the bucket.
        type: str
      profile:
        description: Profile in the files of the AWS CLI.
        type: str
      secret:
        description: Only for PostgreSQL. See M(kubeblocks.multicluster.postgresql_cluster).
        type: str
      ca_cert:
        description: PEM file with the CA of the store, if the system does
          not have it.
        type: path
      addressing_style:
        description: Where the name of the bucket is in the address of the
          store. Some stores only accept V(virtual), for example Alibaba
          Cloud OSS. The default is V(path) with C(endpoint_url), and V(virtual)
          for AWS.
        type: str
        choices: [path, virtual]
  give_up:
    description: The lost members, by the names of their Pods, exactly.
      Writes that only they have are lost. For a PostgreSQL, those that
      cannot start. It is refused in an inventory. If the task does not
      set it, it is the variable C(restore_give_up).
    type: list
    elements: str
    default: []
  backup:
    description: Name of a backup to restore into a new database, or C(latest).
      If the task does not set it, it is the variable C(restore_backup).
    type: str
    default: ""
  timeout:
    description: Seconds to copy and restore the data of one member. If
      the task does not set it, it is the variable C(restore_timeout).
    type: int
    default: 3600
"""

    ETCD_CERTIFICATES = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
"""

    ETCD_CLUSTER = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  tls_names:
    description: More host names and addresses for the certificate of the
      members, such as C(*.etcd.internal). If the task does not set it,
      it is the variable C(etcd_tls_names).
    type: list
    elements: str
    default: []
  termination_policy:
    description: What happens to the volumes when the Cluster is deleted.
      If the task does not set it, it is the variable C(etcd_termination_policy).
    type: str
    choices: [DoNotTerminate, Delete, WipeOut]
    default: Delete
  heartbeat_interval:
    description: etcd's heartbeat interval in milliseconds. C(0) chooses
      it by the distance between the members. If the task does not set it,
      it is the variable C(etcd_heartbeat_interval).
    type: int
    default: 0
  election_timeout:
    description: etcd's election timeout in milliseconds, at least five
      times the heartbeat interval. C(0) uses ten times as much. If the
      task does not set it, it is the variable C(etcd_election_timeout).
    type: int
    default: 0
  quota:
    description: Size of the database, such as C(4Gi), at which etcd refuses
      writes. C(0) is etcd's default of 2 GiB. Empty to keep the present
      one. If the task does not set it, it is the variable C(etcd_quota).
    type: str
    default: ""
  retention:
    description: How long old versions of keys are kept, in hours or as
      C(30m). Empty to keep the present one. If the task does not set it,
      it is the variable C(etcd_retention).
    type: str
    default: ""
  placement:
    description: Contexts of the members. Member N runs in entry N modulo
      the number of entries. If empty, an existing Cluster keeps its placement,
      and a new one uses all data planes in the order of the inventory.
      If the task does not set it, it is the variable C(etcd_placement).
    type: list
    elements: str
    default: []
  replicas:
    description: Number of members. If the task does not set it, it is the
      variable C(etcd_replicas).
    type: int
    default: 3
  version:
    description: Version of etcd. Empty for the default of the ComponentDefinition.
      If the task does not set it, it is the variable C(etcd_version).
    type: str
    default: ""
  definition:
    description: Name of the ComponentDefinition, or a prefix of it. With
      KubeBlocks 0.9.0, the default is V(etcd-0.9.0). If the task does not
      set it, it is the variable C(etcd_definition).
    type: str
    default: etcd-3
  storage:
    description: Size of a member's volume, at least 1.5Gi. Its log and
      the programs of the addon take 1Gi of it. If the task does not set
      it, it is the variable C(etcd_storage).
    type: str
    default: 2Gi
  storage_class:
    description: StorageClass of the volumes. Empty for the default of each
      cluster. If the task does not set it, it is the variable C(etcd_storage_class).
    type: str
    default: ""
  resources:
    description: Resource requests and limits of a member. If the task does
      not set it, it is the variable C(etcd_resources).
    type: dict
    default:
      requests:
        cpu: 100m
        memory: 256Mi
      limits:
        cpu: '1'
        memory: 1Gi
  tls:
    description: Whether members and clients must use TLS, and show certificates.
      It cannot be changed later. A PostgreSQL needs it. If the task does
      not set it, it is the variable C(etcd_tls).
    type: bool
    default: true
  peer_exposure:
    description: How the members reach each other across clusters. V(mesh)
      uses global Services of a mesh, V(load_balancer) a load balancer for
      each member. It cannot be changed for an existing Cluster.
    type: str
    choices: [mesh, load_balancer]
    default: mesh
  peer_clouds:
    description: Clouds whose annotations the load balancers get. Use several
      for clusters in different clouds; each cloud ignores the others' annotations.
      Leave it empty if the load balancers need no annotations, as with
      MetalLB.
    type: list
    elements: str
    choices: [ack, vke, aws, gke, aks]
    default: []
  peer_scope:
    description: Whether the members' load balancers have internal or public
      addresses. Its PostgreSQLs get the same. If the task does not set
      it, it is the variable C(etcd_peer_scope).
    type: str
    choices: [internal, internet]
    default: internal
  peer_annotations:
    description: Additional annotations of the members' peer Services, and
      of those of its PostgreSQLs. In a mesh, the default makes them global
      Services of Cilium. If the task does not set it, it is the variable
      C(etcd_peer_annotations).
    type: dict
  probe_image:
    description: Image of the temporary Pod that checks the ports. It needs
      Bash 5.
    type: str
    default: docker.io/apecloud/bash-busybox:1.37.0-musl-curl
  entries:
    description: Several databases from the filter C(databases), in place
      of O(namespace) and O(name). They are read side by side, and changed
      one after the other. The values of an entry win over the variables.
      O(credentials_secret) is read in the namespace of each etcd.
    type: list
    elements: dict
  kept:
    description: PostgreSQLs that this run would create again, as namespace/name.
      What they have left shows that the name was in use.
    type: list
    elements: str
    default: []
"""

    ETCD_SERVICES = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component that holds the members.
    type: str
    default: etcd
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  exposure:
    description: How clients reach the members. C(node_port) uses a port
      on every node, C(load_balancer) a load balancer for each member, C(mesh)
      global Services of a Cluster Mesh. If the task does not set it, it
      is the variable C(endpoints_client_exposure).
    type: str
    choices: [none, node_port, load_balancer, mesh]
    default: none
  clouds:
    description: Clouds whose annotations the load balancers get. Leave
      it empty if they need none, as with MetalLB.
    type: list
    elements: str
    choices: [ack, vke, aws, gke, aks]
    default: []
  scope:
    description: Whether load balancers have internal or public addresses.
      If the task does not set it, it is the variable C(endpoints_scope).
    type: str
    choices: [internal, internet]
    default: internal
  annotations:
    description: Additional annotations of load balancers. If the task does
      not set it, it is the variable C(endpoints_annotations).
    type: dict
    default: {}
  load_balancer_class:
    description: Load balancer class. Empty for the default of the cluster.
    type: str
    default: ""
  peer_scope:
    description: Whether load balancers of peers have internal or public
      addresses.
    type: str
    choices: [internal, internet]
    default: internal
  wait:
    description: Whether to wait for addresses of load balancers.
    type: bool
    default: true
  wait_sleep:
    description: Seconds between two checks.
    type: float
    default: 1.0
"""

    HELM_RELEASE_LOCK = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  namespace:
    description: Namespace of the releases and of the Lease. It must exist.
    type: str
    default: kb-system
  releases:
    description: Names of the Helm releases.
    type: list
    elements: str
    default: []
  charts:
    description: With O(state=held), what the releases should be, to compare
      it with Helm's records.
    type: list
    elements: dict
    default: []
    suboptions:
      release:
        description: Name of the release.
        type: str
        required: true
      ref:
        description: Name, directory or URL of the chart.
        type: str
        required: true
      version:
        description: Version of the chart.
        type: str
      values:
        description: Values of the release.
        type: dict
        default: {}
  duration:
    description: Seconds after which another run may take the Lease, if
      it cannot tell whether this run still exists.
    type: int
    default: 1200
  state:
    description: V(locked) acquires the Lease, and V(held) fails if this
      run has lost it since. V(released) releases it, and fails if another
      run holds it.
    type: str
    choices: [locked, held, released]
    default: locked
"""

    IMAGES_INFO = r"""
options:
  charts:
    description: The charts.
    type: list
    elements: dict
    required: true
    suboptions:
      ref:
        description: Its name in the repository, a directory, or a URL.
        type: str
        required: true
      version:
        description: Its version.
        type: str
        required: true
      release:
        description: Name of its release.
        type: str
        required: true
      values:
        description: Its values.
        type: dict
        default: {}
  repository:
    description: URL of the repository of those that have only a name.
    type: str
    default: ""
  versions:
    description: Of the databases that are made from an addon among the
      charts. An empty one is the newest.
    type: list
    elements: str
    default: []
  helm_binary:
    description: Path of helm.
    type: str
    default: helm
"""

    LOST_CONTROL_PLANE = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  uid:
    description: The UID of a control plane that is gone for good. Only
      for the entry point C(replace). If the task does not set it, it is
      the variable C(control_plane_lost).
    type: str
    default: ""
"""

    MESH_CERTIFICATES = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  namespace:
    description: Namespace of Cilium, in every cluster.
    type: str
    default: kube-system
  control_plane_uid:
    description: Expected UID of the control plane. By default that of the
      one in O(contexts).
    type: str
  cluster:
    description: Name of the cluster in the mesh.
    type: str
    required: true
  managed:
    description: Whether to sign the certificates of the mesh API. By default
      Cilium's own Job signs them.
    type: bool
    default: false
  server_names:
    description: Additional names of the mesh API.
    type: list
    elements: str
    default: []
  days:
    description: Validity of certificates in days. They are replaced when
      less than half of that is left.
    type: int
    default: 1095
"""

    MESH_CONNECTIVITY = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  image:
    description: Image of the Pods. It needs C(python3) 3.10 or newer.
    type: str
    default: docker.io/library/python:3.13.7-alpine
  start_timeout:
    description: Seconds that a Pod may take to start.
    type: float
    default: 60.0
"""

    MESH_INFO = r"""
options:
  wait_timeout:
    description: Seconds for each step of C(site), such as a Helm release
      or the start of the members. If the task does not set it, it is the
      variable C(kubeblocks_wait_timeout).
    type: int
    default: 900
  namespace:
    description: Namespace of Cilium.
    type: str
    default: kube-system
  wait:
    description: Whether to wait until all connections are healthy. Progress
      is shown.
    type: bool
    default: false
  wait_for_probes:
    description: Whether to wait until each node was probed once. Cilium
      probes in rounds, and a new node may have to wait for two of them.
      With four nodes, a round takes about two minutes. With more nodes
      it takes longer.
    type: bool
    default: true
  wait_sleep:
    description: Seconds between two checks. If a check takes longer, the
      pause is as long as the check.
    type: float
    default: 2.0
  deadline:
    description: Seconds to wait for the response of a cluster.
    type: float
    default: 30.0
"""

    MESH_PEERS = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  state:
    description: V(disconnected) disconnects dead clusters and reconnects
      returned ones. Those with members that were given up in a restore
      stay as they are. V(connected) only reconnects returned ones. First
      it stops members that were given up in a restore.
    type: str
    choices: [disconnected, connected]
    default: disconnected
  assume_dead:
    description: Contexts to treat as marked and dead in check mode. Ignored
      otherwise.
    type: list
    elements: str
    default: []
  deadline:
    description: Seconds to wait for the response of a cluster.
    type: float
    default: 20.0
"""

    MESH_PLAN_INFO = r"""
options:
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 5.0
  certificates:
    description: What signs the certificates. C(certgen) is Cilium's own
      Job. With C(managed), this collection signs them, for clusters that
      cannot pull the image of that Job. If the task does not set it, it
      is the variable C(cluster_mesh_certificates).
    type: str
    choices: [certgen, managed]
    default: certgen
  cache_ttl:
    description: Time after which the backends of an unreachable cluster
      are removed, from Cilium 1.19 on. With C(0s) they are kept, and requests
      to them fail while the cluster is dead. If the task does not set it,
      it is the variable C(cluster_mesh_cache_ttl).
    type: str
    default: 60s
  image_registry:
    description: Registry of Cilium's images.
    type: str
    default: quay.io
  image_digests:
    description: Whether to pin images to the digests in the chart. If the
      task does not set it, it is the variable C(cluster_mesh_image_digests).
    type: bool
    default: true
  hubble:
    description: Whether to enable Hubble. Not available with managed certificates,
      because Cilium's Job signs those of Hubble. If the task does not set
      it, it is the variable C(cluster_mesh_hubble).
    type: bool
    default: true
  service_annotations:
    description: Annotations of the mesh API's Service, such as those of
      a cloud's load balancer.
    type: dict
    default: {}
  hosts:
    description: Inventory hosts whose Cilium this run installs or updates.
    type: list
    elements: str
    default: []
  deadline:
    description: Seconds to wait for the response of a cluster.
    type: float
    default: 30.0
"""

    METALLB_CONFIGURATION = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  namespace:
    description: Namespace of MetalLB.
    type: str
    default: metallb-system
  pool:
    description: Name of the pool and of its layer 2 announcement.
    type: str
    default: kubeblocks
  addresses:
    description: Address ranges for this context's load balancers, each
      a CIDR or C(first-last). Set it for each host. Ranges of different
      contexts must not overlap. Empty to install no MetalLB. If the task
      does not set it, it is the variable C(load_balancer_addresses).
    type: list
    elements: str
    required: true
  auto_assign:
    description: Whether Services without a pool get addresses from this
      one.
    type: bool
    default: true
  avoid_buggy_ips:
    description: Whether to skip addresses that end with 0 or 255.
    type: bool
    default: false
  layer2:
    description: Whether to announce the addresses by layer 2 (ARP, NDP).
      If the task does not set it, it is the variable C(load_balancer_layer2).
    type: bool
    default: true
  interfaces:
    description: Network interfaces for layer 2 announcements. Empty for
      all. If the task does not set it, it is the variable C(load_balancer_interfaces).
    type: list
    elements: str
    default: []
  bgp_peers:
    description: BGP peers of the nodes. See the option C(bgp_peers) of
      the module C(metallb_configuration). If the task does not set it,
      it is the variable C(load_balancer_bgp_peers).
    type: list
    elements: dict
    default: []
    suboptions:
      name:
        description: Name of the object.
        type: str
        required: true
      my_asn:
        description: AS number of the nodes.
        type: int
        required: true
      peer_asn:
        description: AS number of the peer.
        type: int
        required: true
      peer_address:
        description: Address of the peer.
        type: str
        required: true
      peer_port:
        description: Port of the peer.
        type: int
        default: 179
      source_address:
        description: Address to connect from.
        type: str
      hold_time:
        description: Hold time, such as V(90s).
        type: str
      keepalive_time:
        description: Keepalive time, such as V(30s).
        type: str
      router_id:
        description: Router ID of the nodes.
        type: str
      ebgp_multi_hop:
        description: Whether the peer is more than one hop away.
        type: bool
        default: false
      bfd_profile:
        description: Name of a BFDProfile. Only the FRR modes know it.
        type: str
      password_secret:
        description: Name of a Secret of type C(kubernetes.io/basic-auth).
        type: str
      node_selectors:
        description: Label selectors of the nodes that connect.
        type: list
        elements: dict
        default: []
  bgp_advertisements:
    description: BGP advertisements of the pool. See the option C(bgp_advertisements)
      of the module C(metallb_configuration). If the task does not set it,
      it is the variable C(load_balancer_bgp_advertisements).
    type: list
    elements: dict
    default: []
    suboptions:
      name:
        description: Name of the object.
        type: str
        required: true
      aggregation_length:
        description: Prefix length of IPv4.
        type: int
      aggregation_length_v6:
        description: Prefix length of IPv6.
        type: int
      local_pref:
        description: Local preference.
        type: int
      communities:
        description: BGP communities.
        type: list
        elements: str
        default: []
      peers:
        description: Names of the peers. Empty for all.
        type: list
        elements: str
        default: []
      node_selectors:
        description: Label selectors of the announcing nodes.
        type: list
        elements: dict
        default: []
  wait_sleep:
    description: Seconds between two checks.
    type: float
    default: 1.0
"""

    OPERATOR_CONTEXTS = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  state:
    description: Use V(present) before the operator's Helm release is updated.
      Use V(pruned) afterwards. It deletes marks and credentials of contexts
      that the operator no longer uses, so that a later failover does not
      count them. Without a Deployment of the operator it changes nothing.
    type: str
    choices: [present, pruned]
    default: present
  token_seconds:
    description: Lifetime of new tokens in seconds. The API server may grant
      less. If the task does not set it, it is the variable C(control_plane_token_seconds).
    type: int
    default: 31536000
"""

    POSTGRESQL_CLUSTER = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  tls_names:
    description: More host names and addresses for its certificate, such
      as your name for its load balancers. If the task does not set it,
      it is the variable C(postgresql_tls_names).
    type: list
    elements: str
    default: []
  termination_policy:
    description: C(DoNotTerminate) keeps members and volumes if somebody
      deletes the Cluster. If the task does not set it, it is the variable
      C(postgresql_termination_policy).
    type: str
    choices: [DoNotTerminate, Delete, WipeOut]
    default: Delete
  etcd:
    description: The etcd for Patroni, as namespace/name. An existing PostgreSQL
      keeps its own.
    type: str
    required: true
  placement:
    description: Its three data planes. By default the first three of etcd.
      It cannot be changed. If the task does not set it, it is the variable
      C(postgresql_placement).
    type: list
    elements: str
    default: []
  primary:
    description: The data plane to which C(site) and C(failback) move the
      primary. By default it stays where it is. If the task does not set
      it, it is the variable C(postgresql_primary).
    type: str
    default: ""
  version:
    description: Major version. Tested are 14 and 18. It cannot be changed.
      If the task does not set it, it is the variable C(postgresql_version).
    type: int
    default: 18
  image:
    description: Image with PostgreSQL, Patroni and PgBouncer. Another one
      updates the members and the proxies. If the task does not set it,
      it is the variable C(postgresql_image).
    type: str
    required: true
  proxy_image:
    description: Image with HAProxy 2.6 or newer, and a shell. If the task
      does not set it, it is the variable C(postgresql_proxy_image).
    type: str
    required: true
  storage:
    description: Size of the volume of each member. It can only become larger.
      If the task does not set it, it is the variable C(postgresql_storage).
    type: str
    default: 10Gi
  storage_class:
    description: Their StorageClass. By default that of each cluster. It
      cannot be changed. If the task does not set it, it is the variable
      C(postgresql_storage_class).
    type: str
    default: ""
  resources:
    description: Requests and limits of each member. The defaults of C(shared_buffers)
      and others follow the memory. If the task does not set it, it is the
      variable C(postgresql_resources).
    type: dict
    default:
      requests:
        cpu: 100m
        memory: 512Mi
      limits:
        cpu: '2'
        memory: 2Gi
  proxy_resources:
    description: Requests and limits of HAProxy and of PgBouncer, in each
      of the two proxies of a data plane. If the task does not set it, it
      is the variable C(postgresql_proxy_resources).
    type: dict
    default:
      requests:
        cpu: 10m
        memory: 32Mi
      limits:
        cpu: '1'
        memory: 256Mi
  pool_size:
    description: How many connections to the primary each of the six PgBouncers
      keeps for one user. C(0) chooses up to 10, so that the pools of all
      users fit C(max_connections). If the task does not set it, it is the
      variable C(postgresql_pool_size).
    type: int
    default: 0
  parameters:
    description: Parameters of PostgreSQL, such as C(work_mem). If the task
      does not set it, it is the variable C(postgresql_parameters).
    type: dict
    default: {}
  users:
    description: Its users, each with C(name), and any of C(password), C(role_attr_flags),
      C(conn_limit), C(databases), C(secret_namespaces), C(secret_database)
      and C(state). If the task does not set it, it is the variable C(postgresql_users).
    type: list
    elements: dict
    default: []
    suboptions:
      name:
        description: Name of the role.
        type: str
        required: true
      state:
        description: Only V(absent) drops it.
        type: str
        choices: [present, absent]
        default: present
      password:
        description: By default one is generated.
        type: str
      role_attr_flags:
        description: Such as V(CREATEDB,NOINHERIT). Those that are not named
          stay as they are.
        type: str
        default: ""
      conn_limit:
        description: How many connections it may have.
        type: int
      databases:
        description: To which it may connect, besides its own.
        type: list
        elements: str
        default: []
      secret_namespaces:
        description: These get a Secret with its login in each data plane.
        type: list
        elements: str
        default: []
      secret_database:
        description: The database in these Secrets. By default they keep
          the one that they have, and new ones get its first.
        type: str
        default: ""
  databases:
    description: Its databases, each with C(name), and any of C(owner),
      C(extensions), C(encoding), C(lc_collate), C(lc_ctype), C(icu_locale),
      C(template), C(conn_limit) and C(state). If the task does not set
      it, it is the variable C(postgresql_databases).
    type: list
    elements: dict
    default: []
    suboptions:
      name:
        description: Name of the database.
        type: str
        required: true
      state:
        description: Only V(absent) drops it. If it has tables, that must
          be accepted.
        type: str
        choices: [present, absent]
        default: present
      owner:
        description: Without one the database must belong to a superuser.
          A new one then belongs to C(postgres).
        type: str
        default: ""
      encoding:
        description: By default UTF8. It cannot be changed.
        type: str
        default: ""
      lc_collate:
        description: By default C.UTF-8. It cannot be changed.
        type: str
        default: ""
      lc_ctype:
        description: By default C.UTF-8. It cannot be changed.
        type: str
        default: ""
      icu_locale:
        description: Such as V(de-DE), from PostgreSQL 15 on. It cannot
          be changed.
        type: str
        default: ""
      template:
        description: From which a new one is copied.
        type: str
        default: ""
      conn_limit:
        description: How many connections it may have.
        type: int
      extensions:
        description: Each is a name, or a dictionary with C(name) and C(state).
        type: list
        elements: raw
        default: []
  slots:
    description: Replication slots that survive a failover, each with C(name),
      and any of C(database), C(plugin) and C(state). If the task does not
      set it, it is the variable C(postgresql_slots).
    type: list
    elements: dict
    default: []
    suboptions:
      name:
        description: Name of the slot.
        type: str
        required: true
      state:
        description: Only V(absent) drops it.
        type: str
        choices: [present, absent]
        default: present
      database:
        description: Of a logical slot. Without one it is physical.
        type: str
        default: ""
      plugin:
        description: Of a logical slot.
        type: str
        default: pgoutput
  new_passwords:
    description: Users and accounts that get a new generated password in
      this run. Only for the command line. If the task does not set it,
      it is the variable C(postgresql_new_passwords).
    type: list
    elements: str
    default: []
  failover_seconds:
    description: For how long both replicas must hear nothing of the primary
      before they replace it. 2 to 15. If the task does not set it, it is
      the variable C(postgresql_failover_seconds).
    type: int
    default: 3
  drain_seconds:
    description: For how long a member that is evicted goes on working until
      the two others can do without it. 0 to 3600. A change restarts the
      members. If the task does not set it, it is the variable C(postgresql_drain_seconds).
    type: int
    default: 600
  client_exposure:
    description: For clients outside, C(none), C(node_port) or C(load_balancer).
      By default C(endpoints_client_exposure). If the task does not set
      it, it is the variable C(postgresql_client_exposure).
    type: str
    choices: ["", none, node_port, load_balancer]
    default: ""
  load_balancer_class:
    description: Class of their load balancers.
    type: str
    default: ""
  backup:
    description: The members archive their WAL, and take a base backup each
      day.
    type: dict
    default: {}
    suboptions:
      s3:
        description: Store for its backups, C(backup_s3). They are on if
          it has a C(secret). If the task does not set it, it is the variable
          C(postgresql_backup_s3).
        type: dict
        suboptions:
          bucket:
            description: Name of the bucket. It must exist.
            type: str
            required: true
          prefix:
            description: Beginning of the names of all objects, such as
              V(backups/).
            type: str
            default: ""
          endpoint_url:
            description: Address of the store, if it is not that of AWS.
            type: str
          region:
            description: Region of the bucket.
            type: str
          profile:
            description: Profile in the files of the AWS CLI.
            type: str
          secret:
            description: Only for PostgreSQL. See M(kubeblocks.multicluster.postgresql_cluster).
            type: str
          ca_cert:
            description: PEM file with the CA of the store, if the system
              does not have it.
            type: path
          addressing_style:
            description: Where the name of the bucket is in the address
              of the store. Some stores only accept V(virtual), for example
              Alibaba Cloud OSS. The default is V(path) with C(endpoint_url),
              and V(virtual) for AWS.
            type: str
            choices: [path, virtual]
      key_file:
        description: A file on this host with the key of the backups, at
          least 20 characters. Nobody can read them without it. If the task
          does not set it, it is the variable C(postgresql_backup_key_file).
        type: path
      keep_days:
        description: For how many days each second can be restored, C(backup_keep_days).
          C(0) keeps all. If the task does not set it, it is the variable
          C(postgresql_backup_keep_days).
        type: float
        default: 0
      hour:
        description: Of the daily base backup, in UTC. If the task does
          not set it, it is the variable C(postgresql_backup_hour).
        type: int
        default: 3
      image:
        description: Image with rclone. If the task does not set it, it
          is the variable C(postgresql_backup_image).
        type: str
        default: docker.io/rclone/rclone:1.73.3
  restore:
    description: Create it from the backups of a database in the same namespace.
      One that exists is never overwritten. Check mode lists the times that
      can be reached, for which it starts a temporary Pod. Without O(restore.backup)
      and O(restore.target_time), that is all it does.
    type: dict
    suboptions:
      origin:
        description: Name of that database. It need not exist.
        type: str
        required: true
      backup:
        description: An archive that check mode lists. V(latest) is that
          of the origin, or the only one if that is gone.
        type: str
        default: ""
      target_time:
        description: With a zone. Empty for the end.
        type: str
        default: ""
      timeout:
        description: Seconds to restore the data, and to copy it to the
          replicas.
        type: int
        default: 3600
  preflight:
    description: Write nothing, and fail if it could not be created. That
      needs no operator. One that exists is not checked. Most of these are
      the settings of its etcd, which need not exist yet.
    type: dict
    suboptions:
      placement:
        description: Its contexts. By default all data planes.
        type: list
        elements: str
        default: []
      in_cluster:
        description: Whether temporary Pods try its image and its store.
        type: bool
        default: true
      replicas:
        description: Number of its members.
        type: int
        default: 3
      version:
        description: Its version, if that is known.
        type: str
        default: ""
      tls:
        description: Whether it has TLS.
        type: bool
        default: true
      peer_exposure:
        description: How its members reach each other.
        type: str
        choices: [mesh, load_balancer]
        default: mesh
      peer_scope:
        description: Whether their addresses are internal or public.
        type: str
        choices: [internal, internet]
        default: internal
  entries:
    description: Several databases from the filter C(databases), in place
      of O(namespace), O(name) and O(etcd). They are read side by side,
      and changed one after the other. The values of an entry win over the
      variables. O(credentials_secret) is read in the namespace of each
      etcd.
    type: list
    elements: dict
"""

    PREFLIGHT_INFO = r"""
options:
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 5.0
  databases:
    description: The databases that will be created or updated. An etcd
      comes before those that use it.
    type: list
    elements: dict
    default: []
    suboptions:
      namespace:
        description: Namespace of the Cluster.
        type: str
        required: true
      name:
        description: Name of the Cluster.
        type: str
        required: true
      engine:
        description: Its engine.
        type: str
        choices: [etcd, postgresql]
        required: true
      etcd:
        description: The etcd that a PostgreSQL uses, as namespace/name.
        type: str
        default: ""
      replicas:
        description: Number of its members.
        type: int
        default: 3
      tls:
        description: Whether an etcd has TLS.
        type: bool
        default: true
      peer_exposure:
        description: How its members reach each other.
        type: str
        choices: [mesh, load_balancer]
        default: mesh
      peer_clouds:
        description: Clouds whose annotations their load balancers get.
        type: list
        elements: str
        choices: [ack, vke, aws, gke, aks]
        default: []
      peer_scope:
        description: Whether these get internal or public addresses.
        type: str
        choices: [internal, internet]
        default: internal
      peer_annotations:
        description: Additional annotations of these.
        type: dict
        default: {}
      placement:
        description: Its contexts.
        type: list
        elements: str
        default: []
      resources:
        description: Resources of each of its members.
        type: dict
        default: {}
      proxy_resources:
        description: Resources of each container of its proxies.
        type: dict
        default: {}
      metrics:
        description: Whether Prometheus is to see it.
        type: bool
        default: false
      storage_class:
        description: Its StorageClass.
        type: str
        default: ""
  kubeblocks_version:
    description: Version of KubeBlocks.
    type: str
    default: 1.0.2
  experimental:
    description: Whether to allow a version of KubeBlocks that was not tested
      with this collection.
    type: bool
    default: false
  operator_values:
    description: The user's own values for the operator's chart.
    type: dict
    default: {}
  manage_access:
    description: Whether the roles create the operator's ServiceAccount
      on the data planes, which needs the same permissions.
    type: bool
    default: true
  crds:
    description: File, directory or URL of KubeBlocks' CRDs. Only read if
      the control plane does not have them yet.
    type: str
    default: ""
  charts:
    description: Charts that must be found and rendered. The permissions
      for their objects are checked too.
    type: list
    elements: dict
    default: []
    suboptions:
      ref:
        description: Name in the repository, address or folder of the chart.
        type: str
        required: true
      version:
        description: Version of the chart.
        type: str
      repo:
        description: Address of the chart's repository.
        type: str
      release:
        description: Name of the release.
        type: str
      values:
        description: Values that influence which objects the chart has.
        type: dict
        default: {}
      plane:
        description: Whether the chart is for the control plane, or for
          data planes with MetalLB.
        type: str
        choices: [control, data]
        default: control
  load_balancer_namespace:
    description: Namespace of MetalLB in the data planes.
    type: str
    default: metallb-system
  load_balancer_class:
    description: Load balancer class that MetalLB serves. Empty for Services
      without a class.
    type: str
    default: ""
  mesh_certificates:
    description: Who signs the certificates of a mesh.
    type: str
    choices: [certgen, managed]
    default: certgen
  take_over:
    description: Whether members of a Cluster that does not exist are expected,
      because a lost control plane has left them.
    type: bool
    default: false
  in_cluster:
    description: Whether to check from inside the clusters too, from a temporary
      Pod in each or a running member. V(when_changed), which the playbook
      C(site) uses, checks only if the operator's kubeconfig would change.
      If the task does not set it, it is the variable C(preflight_in_cluster).
    type: str
    choices: [always, when_changed, never]
    default: never
  probe_image:
    description: Image of the control plane's Pod. It needs C(sh) and C(kubectl).
    type: str
    default: ""
  round_trip_image:
    description: Image of the data planes' Pods. It needs C(bash) 5 or newer.
    type: str
    default: ""
  deadline:
    description: Seconds for the checks of all contexts. If the task does
      not set it, it is the variable C(preflight_deadline).
    type: float
    default: 30.0
"""

    STATUS_INFO = r"""
options:
  namespace:
    description: Namespace of the Cluster.
    type: str
    required: true
  name:
    description: Name of the Cluster.
    type: str
    required: true
  component:
    description: Name of the component. By default C(etcd) or C(postgresql).
    type: str
  request_timeout:
    description: Seconds for one request to an API server. C(0) means 3
      to 10, by task. A dead cluster delays playbooks several times as long.
      If the task does not set it, it is the variable C(kubeblocks_request_timeout).
    type: float
    default: 5.0
  replicas:
    description: Expected number of voting members.
    type: int
    default: 3
  others:
    description: More databases, as namespace/name.
    type: list
    elements: str
    default: []
  everything:
    description: Whether to show all other databases of the control plane
      too, and to say that they are not in the inventory.
    type: bool
    default: false
"""

    STORAGE_CLASS_COPIES = r"""
options:
  context:
    description: Name of the context in the kubeconfig. If the task does
      not set it, context and kubeconfig are those of its host in the group
      C(control_plane) or C(data_plane). With O(contexts), the module fails
      if a context leads to another cluster than the control plane has recorded.
    type: str
    required: true
  kubeconfig:
    description: Path of the kubeconfig file. Without it, E(KUBECONFIG)
      or C(~/.kube/config) is used.
    type: path
  classes:
    description: The name of each copy, and that of its original.
    type: dict
    required: true
"""

    UNINSTALL = r"""
options:
  level:
    description: C(databases), C(operator), C(load_balancers), C(namespaces)
      or C(cilium). Each includes those before it. If the task does not
      set it, it is the variable C(uninstall_level).
    type: str
    choices: [databases, operator, load_balancers, namespaces, cilium]
    default: namespaces
  databases:
    description: Databases to delete with all their data, as C(namespace/name).
      If the task does not set it, it is the variable C(uninstall_databases).
    type: list
    elements: str
    default: []
  namespaces:
    description: More namespaces that C(site) has created for databases.
    type: list
    elements: str
    default: []
  only_data_planes:
    description: Clean only the data planes in O(contexts), which the operator
      must not use any more. Deletes no data.
    type: bool
    default: false
  record:
    description: File that says what is left in dead clusters. By default
      a hidden one in the inventory. If the task does not set it, it is
      the variable C(uninstall_record).
    type: path
    required: true
"""
