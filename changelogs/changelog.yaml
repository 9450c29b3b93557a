---
ancestor: null
releases:
  0.1.0:
    changes:
      release_summary: >-
        The first version. It runs PostgreSQL and etcd across several Kubernetes clusters, with KubeBlocks 1.0. It
        needs Python 3.15 and ansible-core 2.22.
      major_changes:
        - PostgreSQL 14 and 18 with a member in each of three clusters. It fails over by itself when a cluster is lost.
          Each commit and each election needs two of the three members. Applications use one local address, also with
          PgBouncer.
        - A replica whose WAL ends in the middle of a record, as after a full volume, follows a new primary after a
          restart. A replica with WAL that was given up confirms no commit, and is rewound, also if the same member is
          the primary again. A member that lacks a WAL segment after its rewind is copied again.
        - A primary whose disk hangs is replaced too, and one that is only busy keeps its sessions. While commits are
          stuck, the proxies hold new connections back, so that no cancelled commit is reported as done.
        - A running PostgreSQL gets other parameters, resources, minor versions and larger volumes from ``site``.
          ``repair`` cures broken members, changed passwords and full volumes. ``site`` first tries parameters on an
          empty PostgreSQL. ``restore`` goes on with the last member if the others are lost, or cannot start
          (``restore_give_up``).
        - "``repair`` keeps a member whose WAL has transactions that the primary lacks, or cannot be read, until you
          accept their loss (``postgresql.own_wal``)."
        - With ``backup_s3`` and ``postgresql_backup_key_file``, PostgreSQL archives its WAL and takes daily backups by
          itself, all encrypted. ``restore`` makes a new database up to any second, also in new clusters, and ``backup``
          takes and proves one.
        - A keeper in each data plane gives a member a new Pod if its own has ended or is missing, also without the
          control plane. Members of PostgreSQL take turns when several clusters are drained
          (``postgresql_drain_seconds``), and a primary delays its switchover while its drain could cost etcd the
          quorum. When a cluster is replaced, ``site`` locks out its old member.
        - An inventory can have several databases, in ``postgresql_clusters`` and ``etcd_clusters``. ``site`` reads them
          side by side, and changes them one after the other.
        - etcd 3.5 and 3.6 across clusters, with updates, larger volumes, ``repair``, ``backup`` and ``restore``.
        - "``site`` installs the operator, connects the clusters with Cilium Cluster Mesh or load balancers, and creates
          the databases. ``preflight`` checks the clusters first, and ``uninstall`` removes it all again."
        - "``site`` lets the operator finish the deletion of a Cluster, which KubeBlocks can leave half done."
        - PostgreSQL and etcd also work without a mesh, with a load balancer for each member (``kubeblocks_network``,
          ``kubeblocks_clouds``).
        - All Pods follow ``kubeblocks_tolerations``, ``kubeblocks_node_selector``, ``kubeblocks_priority_class`` and
          ``kubeblocks_pull_secrets``, and each cluster can have its own StorageClass. The playbook ``images`` lists all
          images and charts.
        - "``kubeblocks_pod_labels`` and ``kubeblocks_pod_annotations`` reach members, proxies, exporters and temporary
          Pods, for example to keep the sidecar of a service mesh out of them."
        - "``postgresql_users``, ``postgresql_databases`` and ``postgresql_slots`` declare users, databases, extensions
          and replication slots. An application gets its login as a Secret in each cluster. ``postgresql_new_passwords``
          changes passwords, also those of the members."
        - A client that has stopped reading, or a replication client that has stopped confirming WAL, cannot keep the
          primary from stopping. The client is disconnected two seconds after the shutdown has begun, and a replication
          slot keeps its position. A session that does not react is killed.
        - Usual mistakes lose no data. A misspelled variable stops the run. Fewer days of backups, another store and the
          drop of a database with tables must be accepted each time. An archive never gets a second key. A restore stops
          right after the last commit of its time, and never guesses its archive.
        - The owner of a database cannot become a superuser through ``site``, and its mistakes do not stop the work of
          ``site`` for other teams. A template of another team must be accepted, and members end a session whose locks
          block all logins, or whose user has lost its access. A user only gets ``LOGIN`` back when no member can have
          an old session. The pools of PgBouncer fit the server (``postgresql_pool_size``). ``status`` says when it does
          not know whether a database can write, and ``site`` repeats a task after a timeout.
        - Prepared statements and cancelled queries, also many at once, work through PgBouncer, which must be 1.21 or
          newer. One failed connection ends no other.
        - With ``kubeblocks_version`` 0.9.0, the etcd of KubeBlocks' guide works, with ``status``, ``failover``,
          ``failback`` and ``uninstall``.
        - With ``postgresql_primary``, ``site`` and ``failback`` move the primary to its home.
        - All connections use TLS. ``site`` makes a CA for each database or takes yours, renews the certificates, and
          changes the CA. ``status`` fails when less than a quarter of their life is left, and ``endpoints`` writes the
          files for clients. Only an etcd can do without, by ``etcd_tls``.
        - "``site`` closes the agent of KubeBlocks with a NetworkPolicy, and checks that from another Pod. It takes back
          what others have set in Patroni, and ``status`` shows that."
        - "``kubeblocks_accept`` accepts lasting facts of an installation. Only ``kubeblocks_accept_once``, on the
          command line, accepts what deletes data, marks a cluster or gives up commits. ``repair_new_volumes`` and
          ``restore_give_up`` are refused in an inventory too. Lists on the command line can be written with commas."
        - Each line of ``status`` has an id and a subject in its JSON, and the command that cures it, with the name of
          its database.
        - "``status`` reports an invalid record of marks, and a data plane that lacks its copy of a Cluster."
        - "``site`` refuses a new quota for etcd while a volume cannot be measured, and a ``kubeblocks_server`` without
          ``https://``."
        - What is stored in clusters has a format number. A version reads what a later one has stored, and refuses to
          change it.
        - "``uninstall`` also protects databases that only the data planes know. A new control plane only believes
          copies in ``kubeblocks_database_namespaces``."
        - "``status`` says what is wrong and what to do, ``endpoints`` shows the addresses, and ``switchover`` moves a
          primary or a leader. A primary makes a checkpoint first, for which the playbook waits up to five minutes."
        - The users ``postgres`` and ``rewinder`` are exempt from ``lock_timeout``, ``transaction_timeout`` and
          ``idle_session_timeout``, which would stop Patroni and ``pg_rewind``.
        - With ``metrics_enabled``, Prometheus gets the metrics of PostgreSQL, Patroni, etcd, HAProxy and the backups,
          and fifteen alerts. ``status`` also writes a page with a map of the clusters (``report_html``), and JSON
          (``report_json``).
        - "``failover`` lets the operator go on without a dead cluster, ``failback`` takes it back, and ``drill`` shows
          what a failover would do. ``replace_control_plane`` lets a new cluster take over the databases of a lost
          control plane."
      known_issues:
        - PostgreSQL only gets another major version by a copy, and only has full backups. Its default images were not
          tested.
        - A commit that is cancelled just after its cluster is cut off, or while the replicas lag, can be reported as
          done and then be lost.
        - Each client of the etcd of a PostgreSQL controls that PostgreSQL. Only ``site`` renews certificates, so it
          must be scheduled.
        - If an etcd 3.6 has authentication, KubeBlocks cannot read the roles of its members, and no longer reports its
          Cluster as running.
    release_date: "2026-12-27"
