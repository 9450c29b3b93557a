# Private to this collection.
"""Declare what a user can ask for in a PostgreSQL."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from .operations import BucketSpec
from .option import Spec, option
from .shared import DeclaredSpec

_RCLONE = "rclone/rclone:1.73.3"


@dataclass(frozen=True, kw_only=True)
class UserSpec(Spec):
    """Declare the keys of one user."""

    name: str = option("Name of the role.")
    state: str = option("Only V(absent) drops it.", default="present", choices=("present", "absent"))
    password: str | None = option("By default one is generated.", default=None, is_secret=True)
    role_attr_flags: str = option(
        "Such as V(CREATEDB,NOINHERIT). Those that are not named stay as they are.", default=""
    )
    conn_limit: int | None = option("How many connections it may have.", default=None)
    databases: list[str] = option("To which it may connect, besides its own.", default=[])
    secret_namespaces: list[str] = option("These get a Secret with its login in each data plane.", default=[])
    secret_database: str = option(
        "The database in these Secrets. By default they keep the one that they have, and new ones get its first.",
        default="",
    )


@dataclass(frozen=True, kw_only=True)
class SqlDatabaseSpec(Spec):
    """Declare the keys of one SQL database."""

    name: str = option("Name of the database.")
    state: str = option(
        "Only V(absent) drops it. If it has tables, that must be accepted.",
        default="present",
        choices=("present", "absent"),
    )
    owner: str = option(
        "Without one the database must belong to a superuser. A new one then belongs to C(postgres).", default=""
    )
    encoding: str = option("By default UTF8. It cannot be changed.", default="")
    lc_collate: str = option("By default C.UTF-8. It cannot be changed.", default="")
    lc_ctype: str = option("By default C.UTF-8. It cannot be changed.", default="")
    icu_locale: str = option("Such as V(de-DE), from PostgreSQL 15 on. It cannot be changed.", default="")
    template: str = option("From which a new one is copied.", default="")
    conn_limit: int | None = option("How many connections it may have.", default=None)
    extensions: list[Any] = option("Each is a name, or a dictionary with C(name) and C(state).", default=[])


@dataclass(frozen=True, kw_only=True)
class SlotSpec(Spec):
    """Declare the keys of one replication slot."""

    name: str = option("Name of the slot.")
    state: str = option("Only V(absent) drops it.", default="present", choices=("present", "absent"))
    database: str = option("Of a logical slot. Without one it is physical.", default="")
    plugin: str = option("Of a logical slot.", default="pgoutput")


@dataclass(frozen=True, kw_only=True)
class BackupSettings(Spec):
    """Hold where the backups of a PostgreSQL go, and for how long they are kept."""

    s3: BucketSpec | None = option(
        "Store for its backups, C(backup_s3). They are on if it has a C(secret).",
        default=None,
        variable="postgresql_backup_s3",
        role_default="{{ backup_s3 | default({}) }}",
        is_per_database=True,
        omits_empty=True,
    )
    key_file: str | None = option(
        "A file on this host with the key of the backups, at least 20 characters. Nobody can read them without it.",
        default=None,
        is_path=True,
        variable="postgresql_backup_key_file",
        role_default="",
        is_per_database=True,
        omits_empty=True,
    )
    keep_days: float = option(
        "For how many days each second can be restored, C(backup_keep_days). C(0) keeps all.",
        default=0,
        variable="postgresql_backup_keep_days",
        role_default="{{ backup_keep_days | default(0) }}",
        is_per_database=True,
    )
    hour: int = option(
        "Of the daily base backup, in UTC.", default=3, variable="postgresql_backup_hour", is_per_database=True
    )
    image: str = option(
        "Image with rclone.",
        default=f"docker.io/{_RCLONE}",
        variable="postgresql_backup_image",
        role_default="{{ __common_docker }}/" + _RCLONE,
        is_per_database=True,
    )

    @property
    def bucket(self) -> BucketSpec:
        """Return ``s3`` of a database that has backups, or raise ValueError if it has none."""
        if self.s3 is None:
            raise ValueError("this database has no store for backups")
        return self.s3


@dataclass(frozen=True, kw_only=True)
class RestoreSource(Spec):
    """Say from which backup, and up to which time, a new PostgreSQL is restored."""

    origin: str = option("Name of that database. It need not exist.")
    backup: str = option(
        "An archive that check mode lists. V(latest) is that of the origin, or the only one if that is gone.",
        default="",
    )
    target_time: str = option("With a zone. Empty for the end.", default="")
    timeout: int = option("Seconds to restore the data, and to copy it to the replicas.", default=3600)


@dataclass(frozen=True, kw_only=True)
class PlannedEtcd(Spec):
    """Describe the etcd that a PostgreSQL will get, for a check before that etcd exists."""

    placement: list[str] = option("Its contexts. By default all data planes.", default=[], names_contexts=True)
    in_cluster: bool = option("Whether temporary Pods try its image and its store.", default=True)
    replicas: int = option("Number of its members.", default=3)
    version: str = option("Its version, if that is known.", default="")
    tls: bool = option("Whether it has TLS.", default=True)
    peer_exposure: str = option("How its members reach each other.", default="mesh", choices=("mesh", "load_balancer"))
    peer_scope: str = option(
        "Whether their addresses are internal or public.", default="internal", choices=("internal", "internet")
    )


@dataclass(frozen=True, kw_only=True)
class PostgresqlSpec(DeclaredSpec):
    """Hold all that the inventory declares for one PostgreSQL. These are the options of ``postgresql_cluster``."""

    etcd: str = option(
        "The etcd for Patroni, as namespace/name. An existing PostgreSQL keeps its own.",
    )
    placement: list[str] = option(
        "Its three data planes. By default the first three of etcd. It cannot be changed.",
        default=[],
        variable="postgresql_placement",
        is_per_database=True,
        names_contexts=True,
    )
    primary: str = option(
        "The data plane to which C(site) and C(failback) move the primary. By default it stays where it is.",
        default="",
        variable="postgresql_primary",
        is_per_database=True,
        names_contexts=True,
    )
    version: int = option(
        "Major version. Tested are 14 and 18. It cannot be changed.",
        default=18,
        variable="postgresql_version",
        is_per_database=True,
    )
    image: str = option(
        "Image with PostgreSQL, Patroni and PgBouncer. Another one updates the members and the proxies.",
        variable="postgresql_image",
        role_default="{{ kubeblocks_image_registry or 'ghcr.io' }}/zalando/spilo-18:4.1-p2",
        is_per_database=True,
    )
    proxy_image: str = option(
        "Image with HAProxy 2.6 or newer, and a shell.",
        variable="postgresql_proxy_image",
        role_default="{{ __common_docker }}/library/haproxy:3.2.21-alpine",
        is_per_database=True,
    )
    storage: str = option(
        "Size of the volume of each member. It can only become larger.",
        default="10Gi",
        variable="postgresql_storage",
        is_per_database=True,
    )
    storage_class: str = option(
        "Their StorageClass. By default that of each cluster. It cannot be changed.",
        default="",
        variable="postgresql_storage_class",
        is_per_database=True,
    )
    resources: dict[str, Any] = option(
        "Requests and limits of each member. The defaults of C(shared_buffers) and others follow the memory.",
        default={"requests": {"cpu": "100m", "memory": "512Mi"}, "limits": {"cpu": "2", "memory": "2Gi"}},
        variable="postgresql_resources",
        is_per_database=True,
    )
    proxy_resources: dict[str, Any] = option(
        "Requests and limits of HAProxy and of PgBouncer, in each of the two proxies of a data plane.",
        default={"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "1", "memory": "256Mi"}},
        variable="postgresql_proxy_resources",
        is_per_database=True,
    )
    pool_size: int = option(
        "How many connections to the primary each of the six PgBouncers keeps for one user. C(0) chooses up to 10, "
        "so that the pools of all users fit C(max_connections).",
        default=0,
        variable="postgresql_pool_size",
        is_per_database=True,
    )
    parameters: dict[str, Any] = option(
        "Parameters of PostgreSQL, such as C(work_mem).",
        default={},
        variable="postgresql_parameters",
        is_per_database=True,
    )
    users: list[dict[str, Any]] = option(
        "Its users, each with C(name), and any of C(password), C(role_attr_flags), C(conn_limit), C(databases), "
        "C(secret_namespaces), C(secret_database) and C(state).",
        default=[],
        entries=UserSpec,
        variable="postgresql_users",
        is_per_database=True,
    )
    databases: list[dict[str, Any]] = option(
        "Its databases, each with C(name), and any of C(owner), C(extensions), C(encoding), C(lc_collate), "
        "C(lc_ctype), C(icu_locale), C(template), C(conn_limit) and C(state).",
        default=[],
        entries=SqlDatabaseSpec,
        variable="postgresql_databases",
        is_per_database=True,
    )
    slots: list[dict[str, Any]] = option(
        "Replication slots that survive a failover, each with C(name), and any of C(database), C(plugin) and C(state).",
        default=[],
        entries=SlotSpec,
        variable="postgresql_slots",
        is_per_database=True,
    )
    new_passwords: list[str] = option(
        "Users and accounts that get a new generated password in this run. Only for the command line.",
        default=[],
        variable="postgresql_new_passwords",
    )
    failover_seconds: int = option(
        "For how long both replicas must hear nothing of the primary before they replace it. 2 to 15.",
        default=3,
        variable="postgresql_failover_seconds",
        is_per_database=True,
    )
    drain_seconds: int = option(
        "For how long a member that is evicted goes on working until the two others can do without it. 0 to 3600. A "
        "change restarts the members.",
        default=600,
        variable="postgresql_drain_seconds",
        is_per_database=True,
    )
    termination_policy: str = option(
        "C(DoNotTerminate) keeps members and volumes if somebody deletes the Cluster.",
        default="Delete",
        choices=("DoNotTerminate", "Delete", "WipeOut"),
        variable="postgresql_termination_policy",
        is_per_database=True,
    )
    client_exposure: str = option(
        "For clients outside, C(none), C(node_port) or C(load_balancer). By default C(endpoints_client_exposure).",
        default="",
        choices=("", "none", "node_port", "load_balancer"),
        variable="postgresql_client_exposure",
        is_per_database=True,
    )
    tls_names: list[str] = option(
        "More host names and addresses for its certificate, such as your name for its load balancers.",
        default=[],
        variable="postgresql_tls_names",
        is_per_database=True,
    )
    load_balancer_class: str = option("Class of their load balancers.", default="")
    backup: BackupSettings = option("The members archive their WAL, and take a base backup each day.", default={})
    restore: RestoreSource | None = option(
        "Create it from the backups of a database in the same namespace. One that exists is never overwritten. "
        "Check mode lists the times that can be reached, for which it starts a temporary Pod. Without "
        "O(restore.backup) and O(restore.target_time), that is all it does.",
        default=None,
    )
    preflight: PlannedEtcd | None = option(
        "Write nothing, and fail if it could not be created. That needs no operator. One that exists is not "
        "checked. Most of these are the settings of its etcd, which need not exist yet.",
        default=None,
    )
    entries: list[dict[str, Any]] | None = option(
        "Several databases from the filter C(databases), in place of O(namespace), O(name) and O(etcd). "
        "They are read side by side, and changed one after the other. The values of an entry win over the variables. "
        "O(credentials_secret) is read in the namespace of each etcd.",
        default=None,
    )
    component: str = "postgresql"  # no option
