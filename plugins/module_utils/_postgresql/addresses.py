# Private to this collection.
"""Try the local address of a PostgreSQL in each data plane, as a client there would."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

from .._findings import commands
from .._findings.finding import Finding
from .._guard.places import PORT
from .._kube.client import Client
from .._kube.errors import ApiError, get_reason
from .._kube.objects import collection_path
from .._kube.ownership import make_selector
from .._kube.parallel import query_all
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import get_pod_phase
from .patroni import try_ports
from .rules.objects import LABEL

_SECONDS = 20.0
_NOTICE_SECONDS = 2.0  # in which a proxy notices a new primary
# A cluster without a member has no password. So this script only asks for TLS, which PostgreSQL answers with a letter.
_ASK_PROXY = r"""
ask() { { printf '\0\0\0\10\4\322\26\57'; sleep 1; } | timeout 4 nc "$0" "$1" 2>/dev/null | grep -q '^[NS]'; }
ask "$1" || { sleep 2; ask "$1"; } || echo "closed $1"
"""


def find_closed_addresses(clients: Mapping[str, Client], database: Database) -> list[Finding]:
    """Return a failure for each cluster in which clients do not reach the primary, or that could not be tried.

    A Pod in each of the clusters in ``clients`` tries the local address ``NAME.NAMESPACE.svc`` of the database, which
    takes up to 40 seconds. A cluster that does not respond gives a failure too, and raises no error.
    """
    found, errors = query_all(clients, lambda context: _try_address(clients[context], database), 2 * _SECONDS)
    host = f"{database.name}.{database.namespace}.svc"
    findings = []
    for context, error in errors.items():
        message = f"in {context}, {host} could not be tried: {get_reason(error)}"
        findings.append(Finding("status.closed_address", database.key, message))
    for context, ports in found.items():
        if ports:
            message = f"in {context}, {host} does not lead to the primary on port {' and '.join(map(str, ports))}"
            cure = f"Check the Pods of Deployment {database.name}-proxy there, or run site"
            findings.append(Finding("status.closed_address", database.key, message, "", cure, command=commands.SITE))
    return findings


def _try_address(client: Client, database: Database) -> list[int]:
    """Return the ports on which the local address in one cluster does not lead to the primary.

    The member in this cluster tries the ports 5432 and 6432 after a pause, because its first try has just failed. If no
    member runs here, a proxy tries port 5432, which also counts as closed if no proxy runs. Raises ApiError.
    """
    host = f"{database.name}.{database.namespace}.svc"
    execute = partial(client.execute, database.namespace)
    for pod in database.members_in(client.context):
        with suppress(ApiError):  # its container does not run
            time.sleep(_NOTICE_SECONDS)
            return try_ports(client, database.namespace, pod)
    pods = client.list(collection_path("v1", "Pod", database.namespace), labels=make_selector({LABEL: database.name}))
    running = [pod["metadata"]["name"] for pod in pods if get_pod_phase(pod, "haproxy") == "Running"]
    if (
        running
        and "closed" not in execute(running[0], "haproxy", ["sh", "-c", _ASK_PROXY, host, str(PORT)], _SECONDS)[1]
    ):
        return []
    return [PORT]
