# Private to this collection.
"""All that the objects of a PostgreSQL are made from. Pure functions."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Any

from ..._kube.errors import ModuleError
from ..._kube.quantities import parse_size
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.pod_settings import POD_OPTIONS, PodSettings, make_pod_settings
from ..pod.places import KEEP_DAYS, KEEP_PLACE
from .parameters import get_memory, make_parameters
from .settings import ARCHIVING, make_settings

DEFINITION = "multicluster-patroni-"
ANNOTATION = "kubeblocks.multicluster/postgresql"
# The options of the module that are in a Setup.
OPTIONS = (
    *("etcd", "version", "storage_class", "storage", "resources"),
    *("image", "proxy_image", "proxy_resources", "parameters", "failover_seconds", "primary", "pool_size"),
    *("drain_seconds", *POD_OPTIONS),
)


@dataclass(frozen=True)
class Setup:
    """It is in an annotation of the Cluster, and so in the copies for a new control plane.

    The fields up to ``storage_class`` never change. ``scope``: its name in etcd. ``etcd``: namespace/name.
    ``etcd_hosts``: host and port of each etcd member, first those beside the members. ``mesh``: annotations of the
    members' Services. ``etcd_contexts``: that of each etcd member if they use load balancers, and empty in a mesh.
    ``has_tls``: only false if an earlier version has created it.
    ``primary``: the context of its home, or empty. ``extensions``: that a database has got, and none has dropped.
    ``is_logical``: whether it has had a logical slot. A server does not start with one, unless its wal_level fits.
    ``backup_image``: the one with rclone, or empty without backups. ``restore``: what it is
    restored from, until that is finished. The last three are the result of a trial: ``tried`` is its ``trial_id``,
    ``patroni`` the version in the image, and ``values`` the parameters as PostgreSQL shows them.
    """

    scope: str
    etcd: str
    etcd_hosts: Sequence[str]
    mesh: Mapping[str, str]
    version: int
    storage_class: str
    storage: str
    resources: Mapping[str, Any]
    image: str
    proxy_image: str
    pull_secrets: Sequence[str]
    parameters: Mapping[str, Any]
    failover_seconds: int
    backup_image: str = ""
    # These four stay when backups are turned off.
    backup_place: str = ""  # the address of the bucket, with the prefix
    backup_keep_days: float = 0
    backup_former_days: Mapping[str, float] = field(default_factory=dict)  # of each place when it was left
    backup_changes: int = 0  # how often the place or the days have changed, or backups were turned on or off
    primary: str = ""
    pool_size: int = 0  # as it was requested, 0 for the default
    drain_seconds: int = 600  # for which a member that is evicted may wait for its turn
    # Context → UID of the cluster that has got the passwords for its member. See rules/fence.py.
    cluster_uids: Mapping[str, str] = field(default_factory=dict)
    user_count: int = 0  # of the inventory, without our own accounts
    proxy_resources: Mapping[str, Any] = field(default_factory=dict)
    tolerations: Sequence[Mapping[str, Any]] = field(default_factory=list)
    node_selector: Mapping[str, Any] = field(default_factory=dict)
    priority_class: str = ""
    pod_labels: Mapping[str, Any] = field(default_factory=dict)
    pod_annotations: Mapping[str, Any] = field(default_factory=dict)
    extensions: Sequence[str] = field(default_factory=list)
    locales: Sequence[str] = field(default_factory=list)  # of the databases in the inventory
    is_logical: bool = False
    has_tls: bool = False
    etcd_contexts: Mapping[str, str] = field(default_factory=dict)
    restore: Mapping[str, Any] = field(default_factory=dict)
    tried: str = ""
    patroni: str = ""
    values: Mapping[str, str] = field(default_factory=dict)

    @property
    def has_balancers(self) -> bool:
        return bool(self.etcd_contexts)

    @property
    def pod_settings(self) -> PodSettings:
        return make_pod_settings(vars(self))

    @property
    def definitions(self) -> str:
        """How the names of its ComponentDefinitions begin."""
        return f"{DEFINITION}{make_id(self.scope)[:6]}-"

    @property
    def prefix(self) -> str:
        """Of its keys in etcd."""
        return f"/service/{self.scope}/"

    @property
    def all_parameters(self) -> dict[str, str]:
        own = (ARCHIVING if self.backup_image else {}) | ({"wal_level": "logical"} if self.is_logical else {})
        if self.backup_image and self.backup_keep_days:
            own |= {KEEP_DAYS: str(self.backup_keep_days), KEEP_PLACE: make_id(self.backup_place)}
        if self.version >= 16:  # for those of our own accounts that are not superusers
            own["reserved_connections"] = "15"
        if self.version >= 17:  # by default, one listener that hangs lets notifications take 8 GB of the volume
            own["max_notify_queue_pages"] = "16384"
        sizes = (parse_size(self.storage), get_memory(self.resources))
        return make_parameters({**own, **self.parameters}, *sizes, self.extensions)

    @property
    def trial_id(self) -> str:
        return make_id(json.dumps([self.image, self.all_parameters, self.extensions, self.locales], sort_keys=True))

    @property
    def settings(self) -> dict[str, Any]:
        return make_settings(self.all_parameters, self.failover_seconds)

    def __str__(self) -> str:
        return json.dumps(asdict(self), sort_keys=True)


def get_setup(body: Mapping[str, Any]) -> Setup:
    """``body``: the Cluster. Raises ModuleError if this collection did not create it."""
    metadata = body["metadata"]
    try:
        return Setup(**json.loads(metadata["annotations"][ANNOTATION]))
    except (LookupError, TypeError, ValueError) as problem:
        raise ModuleError(
            f"{metadata['namespace']}/{metadata['name']}: cannot work on this Cluster: it has no valid annotation "
            f"{ANNOTATION}. If another version of this collection has written it, use that one. If it is another "
            "database, choose another name."
        ) from problem
