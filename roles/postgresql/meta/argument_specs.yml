---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Create or change a PostgreSQL over three data planes
    description:
      - Creates three members with Patroni, of which two have each commit, and a proxy in each data
        plane.
    author: The kubeblocks.multicluster authors
    options: &options
      postgresql_name:
        description: Name of the PostgreSQL, as the short form for one. Without it and C(postgresql_clusters),
          C(site) creates none.
        type: str
        default: ""
      postgresql_clusters:
        description: Several databases. Each entry has a C(name), and any of these variables
          without C(postgresql_). The variables themselves are the defaults of all entries.
        type: list
        elements: dict
        default: []
      postgresql_etcd:
        description: Its etcd, by name or as C(namespace/name). By default the first of
          the inventory. It cannot be changed.
        type: str
        default: ""
      postgresql_namespace:
        description: Its namespace in all clusters.
        type: str
        default: postgresql
      postgresql_tls_names:
        description: More host names and addresses for its certificate, such as your name
          for its load balancers.
        type: list
        elements: str
        default: []
      postgresql_termination_policy:
        description: C(DoNotTerminate) keeps members and volumes if somebody deletes the
          Cluster.
        type: str
        choices: [DoNotTerminate, Delete, WipeOut]
        default: Delete
      postgresql_placement:
        description: Its three data planes. By default the first three of etcd. It cannot
          be changed.
        type: list
        elements: str
        default: []
      postgresql_primary:
        description: The data plane to which C(site) and C(failback) move the primary. By
          default it stays where it is.
        type: str
        default: ""
      postgresql_version:
        description: Major version. Tested are 14 and 18. It cannot be changed.
        type: int
        default: 18
      postgresql_image:
        description: Image with PostgreSQL, Patroni and PgBouncer. Another one updates the
          members and the proxies.
        type: str
        default: ghcr.io/zalando/spilo-18:4.1-p2
      postgresql_proxy_image:
        description: Image with HAProxy 2.6 or newer, and a shell.
        type: str
        default: docker.io/library/haproxy:3.2.21-alpine
      postgresql_storage:
        description: Size of the volume of each member. It can only become larger.
        type: str
        default: 10Gi
      postgresql_storage_class:
        description: Their StorageClass. By default that of each cluster. It cannot be changed.
        type: str
        default: ""
      postgresql_resources:
        description: Requests and limits of each member. The defaults of C(shared_buffers)
          and others follow the memory.
        type: dict
        default:
          requests:
            cpu: 100m
            memory: 512Mi
          limits:
            cpu: '2'
            memory: 2Gi
      postgresql_proxy_resources:
        description: Requests and limits of HAProxy and of PgBouncer, in each of the two
          proxies of a data plane.
        type: dict
        default:
          requests:
            cpu: 10m
            memory: 32Mi
          limits:
            cpu: '1'
            memory: 256Mi
      postgresql_pool_size:
        description: How many connections to the primary each of the six PgBouncers keeps
          for one user. C(0) chooses up to 10, so that the pools of all users fit C(max_connections).
        type: int
        default: 0
      postgresql_parameters:
        description: Parameters of PostgreSQL, such as C(work_mem).
        type: dict
        default: {}
      postgresql_users:
        description: Its users, each with C(name), and any of C(password), C(role_attr_flags),
          C(conn_limit), C(databases), C(secret_namespaces), C(secret_database) and C(state).
        type: list
        elements: raw
        default: []
      postgresql_databases:
        description: Its databases, each with C(name), and any of C(owner), C(extensions),
          C(encoding), C(lc_collate), C(lc_ctype), C(icu_locale), C(template), C(conn_limit)
          and C(state).
        type: list
        elements: dict
        default: []
      postgresql_slots:
        description: Replication slots that survive a failover, each with C(name), and any
          of C(database), C(plugin) and C(state).
        type: list
        elements: dict
        default: []
      postgresql_new_passwords:
        description: Users and accounts that get a new generated password in this run. Only
          for the command line.
        type: list
        elements: str
        default: []
      postgresql_failover_seconds:
        description: For how long both replicas must hear nothing of the primary before
          they replace it. 2 to 15.
        type: int
        default: 3
      postgresql_drain_seconds:
        description: For how long a member that is evicted goes on working until the two
          others can do without it. 0 to 3600. A change restarts the members.
        type: int
        default: 600
      postgresql_client_exposure:
        description: For clients outside, C(none), C(node_port) or C(load_balancer). By
          default C(endpoints_client_exposure).
        type: str
        choices: ["", none, node_port, load_balancer]
        default: ""
      postgresql_backup_s3:
        description: Store for its backups, C(backup_s3). They are on if it has a C(secret).
        type: dict
        default: {}
      postgresql_backup_key_file:
        description: A file on this host with the key of the backups, at least 20 characters.
          Nobody can read them without it.
        type: path
        default: ""
      postgresql_backup_keep_days:
        description: For how many days each second can be restored, C(backup_keep_days).
          C(0) keeps all.
        type: float
        default: 0
      postgresql_backup_hour:
        description: Of the daily base backup, in UTC.
        type: int
        default: 3
      postgresql_backup_image:
        description: Image with rclone.
        type: str
        default: docker.io/rclone/rclone:1.73.3
  images:
    short_description: List the images of each PostgreSQL
    description:
      - Sets C(postgresql_images), and changes nothing.
    author: The kubeblocks.multicluster authors
    options: *options
