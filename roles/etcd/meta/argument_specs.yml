---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Create one etcd across the data planes
    description:
      - Creates or updates the Cluster with an explicit placement, and waits until its members form
        one healthy etcd.
    author: The kubeblocks.multicluster authors
    options:
      etcd_namespace:
        description: Namespace of the Cluster, in every context.
        type: str
        default: etcd
      etcd_name:
        description: The short form for one etcd. If there is none, and C(etcd_clusters)
          is empty, there is one with the name C(etcd).
        type: str
        default: ""
      etcd_clusters:
        description: Several databases. Each entry has a C(name), and any of these variables
          without C(etcd_). The variables themselves are the defaults of all entries.
        type: list
        elements: dict
        default: []
      etcd_take_over:
        description: Whether to take over existing databases whose Clusters were lost with
          their control plane.
        type: bool
        default: false
      etcd_tls_names:
        description: More host names and addresses for the certificate of the members, such
          as C(*.etcd.internal).
        type: list
        elements: str
        default: []
      etcd_termination_policy:
        description: What happens to the volumes when the Cluster is deleted.
        type: str
        choices: [DoNotTerminate, Delete, WipeOut]
        default: Delete
      etcd_heartbeat_interval:
        description: etcd's heartbeat interval in milliseconds. C(0) chooses it by the distance
          between the members.
        type: int
        default: 0
      etcd_election_timeout:
        description: etcd's election timeout in milliseconds, at least five times the heartbeat
          interval. C(0) uses ten times as much.
        type: int
        default: 0
      etcd_quota:
        description: Size of the database, such as C(4Gi), at which etcd refuses writes.
          C(0) is etcd's default of 2 GiB. Empty to keep the present one.
        type: str
        default: ""
      etcd_retention:
        description: How long old versions of keys are kept, in hours or as C(30m). Empty
          to keep the present one.
        type: str
        default: ""
      etcd_placement:
        description: Contexts of the members. Member N runs in entry N modulo the number
          of entries. If empty, an existing Cluster keeps its placement, and a new one uses
          all data planes in the order of the inventory.
        type: list
        elements: str
        default: []
      etcd_replicas:
        description: Number of members.
        type: int
        default: 3
      etcd_version:
        description: Version of etcd. Empty for the default of the ComponentDefinition.
        type: str
        default: ""
      etcd_definition:
        description: Name of the ComponentDefinition, or a prefix of it. With KubeBlocks
          0.9.0, the default is V(etcd-0.9.0).
        type: str
        default: etcd-3
      etcd_storage:
        description: Size of a member's volume, at least 1.5Gi. Its log and the programs
          of the addon take 1Gi of it.
        type: str
        default: 2Gi
      etcd_storage_class:
        description: StorageClass of the volumes. Empty for the default of each cluster.
        type: str
        default: ""
      etcd_resources:
        description: Resource requests and limits of a member.
        type: dict
        default:
          requests:
            cpu: 100m
            memory: 256Mi
          limits:
            cpu: '1'
            memory: 1Gi
      etcd_tls:
        description: Whether members and clients must use TLS, and show certificates. It
          cannot be changed later. A PostgreSQL needs it.
        type: bool
        default: true
      etcd_peer_scope:
        description: Whether the members' load balancers have internal or public addresses.
          Its PostgreSQLs get the same.
        type: str
        choices: [internal, internet]
        default: internal
      etcd_peer_annotations:
        description: Additional annotations of the members' peer Services, and of those
          of its PostgreSQLs. In a mesh, the default makes them global Services of Cilium.
        type: dict
        default:
          service.cilium.io/global: 'true'
