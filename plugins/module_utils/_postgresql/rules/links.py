# Private to this collection.
"""List the members that the Pods of a PostgreSQL must reach through load balancers.

The functions are pure.
"""

from __future__ import annotations

from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.links import Link
from ..._kubeblocks.rules.services import DATABASE_LABEL
from .objects import LABEL, PORTS
from .settings import ETCD_PORT
from .setup import Setup


def list_links(database: Database, setup: Setup) -> list[Link]:
    """Return the links to the members of a PostgreSQL and to the members of its coordinator.

    The list is empty if the clusters are connected by a mesh.
    """
    if not setup.has_balancers:
        return []
    namespace, _slash, name = setup.etcd.partition("/")
    etcd, labels = Database(namespace, name, "etcd"), {LABEL: database.name}
    own = [
        Link(database, pod, database.get_context(pod), PORTS, labels, annotations=setup.mesh) for pod in database.pods
    ]
    return own + [
        Link(etcd, pod, context, {"client": ETCD_PORT}, {DATABASE_LABEL: etcd.workload}, database.placement)
        for pod, context in setup.etcd_contexts.items()
    ]
