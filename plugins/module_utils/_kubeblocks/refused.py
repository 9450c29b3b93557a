# Private to this collection.
"""Find objects that somebody has put into a data plane to look like a part of a database.

No playbook uses such objects.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.objects import collection_path
from .._kube.ownership import make_selector
from .._kube.parallel import query_all
from .cluster_copies import check_copies
from .missing_objects import read_owners
from .rules.database import Database
from .rules.missing_objects import find_foreign_services

_SECONDS = 30.0


def list_refused(
    control: Client, clients: Mapping[str, Client], cluster: Mapping[str, Any], database: Database
) -> list[Finding]:
    """Return a warning for each foreign Service with a database's labels, and each invalid or differing Cluster copy.

    ``clients`` are those of the data planes that respond, and a data plane that fails is skipped. ``cluster`` is the
    Cluster in the control plane. Raises ApiError for the control plane.
    """
    owners = read_owners(control, database)

    def query(context: str) -> list[Finding]:
        path = collection_path("v1", "Service", database.namespace)
        services = clients[context].list(path, labels=make_selector(database.labels))
        return find_foreign_services(context, services, owners) + check_copies(clients[context], cluster)

    return [finding for found in query_all(clients, query, _SECONDS)[0].values() for finding in found]
