# Private to this collection.
"""Define the setup of a PostgreSQL, from which all its Kubernetes objects are rendered.

The functions are pure.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from typing import Any

from ..._guard.places import KEEP_DAYS, KEEP_PLACE
from ..._kube.errors import ModuleError
from ..._kube.quantities import parse_size
from ..._kubeblocks.rules.agreement import make_id
from ..._kubeblocks.rules.formats import FORMAT, select_known
from ..._kubeblocks.rules.pod_settings import PodSettings, make_pod_settings
from ..._spec.option import list_options, make_spec
from ..._spec.postgresql import PostgresqlSpec
from ..._spec.shared import PodOptions
from .parameters import get_memory, make_parameters
from .settings import ARCHIVING, make_settings

DEFINITION = "multicluster-patroni-"
ANNOTATION = "kubeblocks.multicluster/postgresql"


@dataclass(frozen=True)
class Setup:
    """Hold all settings of one PostgreSQL.

    The setup is saved as JSON in an annotation of the Cluster, and so it is also in the copies of the Cluster for a new
    control plane. The fields up to ``storage_class`` never change. The last three fields are the result of a trial.
    """

    scope: str  # The name of the database in its coordinator.
    etcd: str  # The coordinator, as namespace/name.
    etcd_hosts: Sequence[str]  # The host:port of each etcd member, first those beside the members of the PostgreSQL.
    mesh: Mapping[str, str]  # The annotations of the members' Services.
    version: int
    storage_class: str
    storage: str
    resources: Mapping[str, Any]
    image: str
    proxy_image: str
    pull_secrets: Sequence[str]
    parameters: Mapping[str, Any]
    failover_seconds: int
    backup_image: str = ""  # The image with rclone, or empty without backups.
    # The next four fields keep their values when backups are turned off.
    backup_place: str = ""  # the address of the bucket, with the prefix
    backup_keep_days: float = 0
    # Place → its backup_keep_days at the time when the backups left that place.
    backup_former_days: Mapping[str, float] = field(default_factory=dict)
    backup_changes: int = 0  # how often the place or the days have changed, or backups were turned on or off
    primary: str = ""  # The context that is the home of the primary, or empty.
    pool_size: int = 0  # as it was requested, 0 for the default
    drain_seconds: int = 600  # for which a member that is evicted may wait for its turn
    # Context → UID of the cluster that has got the passwords for its member. See rules/fence.py.
    cluster_uids: Mapping[str, str] = field(default_factory=dict)
    user_count: int = 0  # the number of users in the inventory, without our own accounts
    proxy_resources: Mapping[str, Any] = field(default_factory=dict)
    tolerations: Sequence[Mapping[str, Any]] = field(default_factory=list)
    node_selector: Mapping[str, Any] = field(default_factory=dict)
    priority_class: str = ""
    pod_labels: Mapping[str, Any] = field(default_factory=dict)
    pod_annotations: Mapping[str, Any] = field(default_factory=dict)
    # The extensions that the inventory has given to a SQL database, and has not dropped since.
    extensions: Sequence[str] = field(default_factory=list)
    locales: Sequence[str] = field(default_factory=list)  # of the databases in the inventory
    # Whether the database has ever had a logical slot. A server with such a slot only starts if its wal_level fits.
    is_logical: bool = False
    # Etcd member → its context, if the members use load balancers. It is empty in a mesh.
    etcd_contexts: Mapping[str, str] = field(default_factory=dict)
    # What the database is restored from. It is empty when the restore is finished.
    restore: Mapping[str, Any] = field(default_factory=dict)
    format: int = FORMAT  # of this record
    tried: str = ""  # The trial_id of the setup that was last tried.
    patroni: str = ""  # The version of Patroni in the image.
    values: Mapping[str, str] = field(default_factory=dict)  # The parameters as PostgreSQL shows them.

    @property
    def has_balancers(self) -> bool:
        """Return whether the members reach each other through load balancers instead of a mesh."""
        return bool(self.etcd_contexts)

    @property
    def pod_settings(self) -> PodSettings:
        """Return the settings that all Pods of the database get, such as tolerations and labels."""
        return make_pod_settings(make_spec(PodOptions, vars(self)))

    @property
    def definitions(self) -> str:
        """Return the prefix with which the names of all ComponentDefinitions of this database begin."""
        return f"{DEFINITION}{make_id(self.scope)[:6]}-"

    @property
    def prefix(self) -> str:
        """Return the prefix of the database's keys in its coordinator, such as ``/service/db-1a2b3c4d/``."""
        return f"/service/{self.scope}/"

    @property
    def all_parameters(self) -> dict[str, str]:
        """Return all parameters of PostgreSQL that the members get, by name.

        The requested parameters win over the defaults, which depend on the version, the sizes, the backups and the
        slots. All values are text. The parameter ``kubeblocks.parameters`` has a hash of all the others.
        """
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
        """Return a hash of all that a trial tests: the image, the parameters, the extensions and the locales."""
        return make_id(json.dumps([self.image, self.all_parameters, self.extensions, self.locales], sort_keys=True))

    @property
    def settings(self) -> dict[str, Any]:
        """Return the dynamic configuration that Patroni is to have, including the parameters of PostgreSQL."""
        return make_settings(self.all_parameters, self.failover_seconds)

    def __str__(self) -> str:
        return json.dumps(asdict(self), sort_keys=True)


def select_settings(spec: PostgresqlSpec) -> dict[str, Any]:
    """Return the fields of a setup that have the name of an option, with the values of those options.

    The field ``restore`` is left out, because it has what was chosen from the bucket, and not what was asked for.
    """
    names = {each.name for each in fields(Setup)} & list_options(PostgresqlSpec).keys() - {"restore"}
    return {name: getattr(spec, name) for name in names}


def parse_setup(text: str) -> Setup:
    """Return the setup that is saved as this JSON text, without the fields that only a later release knows.

    Raises ValueError or TypeError if the text is no setup.
    """
    return Setup(**select_known(Setup, json.loads(text)))


def get_setup(body: Mapping[str, Any]) -> Setup:
    """Return the setup that is saved in an annotation of the Cluster ``body``.

    Raises ModuleError if the annotation is missing or invalid, as in a Cluster that this collection did not create.
    """
    metadata = body["metadata"]
    try:
        return parse_setup(metadata["annotations"][ANNOTATION])
    except (LookupError, TypeError, ValueError) as problem:
        raise ModuleError(
            f"{metadata['namespace']}/{metadata['name']}: cannot work on this Cluster: it has no valid annotation "
            f"{ANNOTATION}. If another version of this collection has written it, use that one. If it is another "
            "database, choose another name."
        ) from problem
