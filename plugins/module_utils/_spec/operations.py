# Private to this collection.
"""Declare the options of the modules that back up, restore, repair, switch over and uninstall databases."""

from __future__ import annotations

from dataclasses import dataclass

from .option import Spec, option
from .shared import ClusterSpec, DatabaseSpec, SharedSpec


@dataclass(frozen=True, kw_only=True)
class BucketSpec(Spec):
    """Declare the keys that name a bucket, and the access to it."""

    bucket: str = option("Name of the bucket. It must exist.")
    prefix: str = option("Beginning of the names of all objects, such as V(backups/).", default="")
    endpoint_url: str | None = option("Address of the store, if it is not that of AWS.", default=None)
    region: str | None = option("Region of the bucket.", default=None)
    profile: str | None = option("Profile in the files of the AWS CLI.", default=None)
    secret: str | None = option("Only for PostgreSQL. See M(kubeblocks.multicluster.postgresql_cluster).", default=None)
    ca_cert: str | None = option(
        "PEM file with the CA of the store, if the system does not have it.", default=None, is_path=True
    )
    addressing_style: str | None = option(
        "Where the name of the bucket is in the address of the store. Some stores only accept V(virtual), for "
        "example Alibaba Cloud OSS. The default is V(path) with C(endpoint_url), and V(virtual) for AWS.",
        default=None,
        choices=("path", "virtual"),
    )


@dataclass(frozen=True, kw_only=True)
class StoreSpec(DatabaseSpec):
    """Hold the place of the backups of an etcd. Each role has its own variables for it."""

    folder: str | None
    s3: BucketSpec | None


@dataclass(frozen=True, kw_only=True)
class BackupSpec(StoreSpec):
    """Hold the options of the module ``database_backup``."""

    folder: str = option(
        "Folder on this host for the backups. With C(backup_s3), snapshots are only there until they are uploaded.",
        default="~/kubeblocks-backups",
        is_path=True,
        variable="backup_folder",
    )
    s3: BucketSpec | None = option(
        "S3 store for the backups, with C(bucket), C(prefix), C(endpoint_url), C(region), C(profile), C(ca_cert) "
        "and C(addressing_style). For PostgreSQL also C(secret), which names a Secret with the credentials. Never "
        "set credentials here.",
        default=None,
        variable="backup_s3",
        role_default={},
        omits_empty=True,
    )
    keep: int = option("How many backups of this etcd to keep. C(0) keeps all.", default=14, variable="backup_keep")
    keep_days: float = option(
        "For how many days to keep backups. C(0) sets no limit. The newest one is always kept.",
        default=0,
        variable="backup_keep_days",
    )
    restore_test: bool = option(
        "Whether to also restore it as a test. For etcd that is in the member's Pod, and needs twice the room. For "
        "PostgreSQL it is in a temporary Pod in another cluster.",
        default=False,
        variable="backup_restore_test",
    )
    timeout: int = option("Seconds to take a backup, and to test it.", default=3600, variable="backup_timeout")


@dataclass(frozen=True, kw_only=True)
class RestoreSpec(ClusterSpec, StoreSpec):
    """Hold the options of the module ``database_restore``."""

    folder: str | None = option(
        "Folder with the backups of etcd, C(backup_folder).",
        default=None,
        is_path=True,
        variable="restore_folder",
        role_default="{{ backup_folder | default('~/kubeblocks-backups') }}",
    )
    s3: BucketSpec | None = option(
        "S3 store with the backups of etcd, C(backup_s3).",
        default=None,
        variable="restore_s3",
        role_default="{{ backup_s3 | default({}) }}",
        omits_empty=True,
    )
    give_up: list[str] = option(
        "The lost members, by the names of their Pods, exactly. Writes that only they have are lost. For a "
        "PostgreSQL, those that cannot start. It is refused in an inventory.",
        default=[],
        variable="restore_give_up",
        is_for_one_run=True,
    )
    wait_timeout: int = option(
        "Seconds to wait for lost members if C(restore_give_up) is empty.", default=600, variable="restore_wait_timeout"
    )
    backup: str = option(
        "Name of a backup to restore into a new database, or C(latest).", default="", variable="restore_backup"
    )
    timeout: int = option(
        "Seconds to copy and restore the data of one member.", default=3600, variable="restore_timeout"
    )


@dataclass(frozen=True, kw_only=True)
class RepairSpec(ClusterSpec):
    """Hold the options of the module ``database_repair``."""

    marked: list[str] = option(
        "Marked clusters that respond again, and whose members are repaired too.",
        default=[],
        variable="repair_marked",
        names_contexts=True,
    )
    new_volumes: list[str] = option(
        "Members whose volume is full, broken, lost, or smaller than C(etcd_storage). It is deleted and created "
        "again. This is refused in an inventory.",
        default=[],
        variable="repair_new_volumes",
        is_for_one_run=True,
    )
    storage: str = option("Size of new volumes. By default as before.", default="")
    compact: bool = option(
        "Whether to compact and defragment the database even if it is not full.",
        default=False,
        variable="repair_compact",
    )
    cluster_id: str = option(
        "If the members belong to several etcds, the cluster ID of the one to keep. The data of the others is "
        "renamed, and stays in their volumes.",
        default="",
        variable="repair_cluster_id",
    )
    wait_timeout: int = option(
        "Seconds to wait for each step. A large database may need more until a new member has caught up.",
        default=900,
        variable="repair_wait_timeout",
    )


@dataclass(frozen=True, kw_only=True)
class SwitchoverSpec(ClusterSpec):
    """Hold the options of the module ``database_leader``."""

    member: str = option(
        "Pod that should lead, for example C(etcd-etcd-0). By default one outside C(switchover_avoid).",
        default="",
        variable="switchover_member",
    )
    avoid: list[str] = option(
        "Clusters in which the leader should not be.", default=[], variable="switchover_avoid", names_contexts=True
    )


@dataclass(frozen=True, kw_only=True)
class UninstallSpec(SharedSpec):
    """Hold the options of the module ``uninstall``."""

    level: str = option(
        "C(databases), C(operator), C(load_balancers), C(namespaces) or C(cilium). Each includes those before it.",
        default="namespaces",
        choices=("databases", "operator", "load_balancers", "namespaces", "cilium"),
        variable="uninstall_level",
    )
    databases: list[str] = option(
        "Databases to delete with all their data, as C(namespace/name).", default=[], variable="uninstall_databases"
    )
    namespaces: list[str] = option("More namespaces that C(site) has created for databases.", default=[])
    only_data_planes: bool = option(
        "Clean only the data planes in O(contexts), which the operator must not use any more. Deletes no data.",
        default=False,
    )
    record: str = option(
        "File that says what is left in dead clusters. By default a hidden one in the inventory.",
        is_path=True,
        variable="uninstall_record",
        role_default="{{ inventory_dir | default('~', true) }}"
        "/.uninstall-{{ inventory_file | default('', true) | basename }}.json",
    )
