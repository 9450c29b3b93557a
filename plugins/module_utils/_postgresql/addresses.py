# Private to this collection.
"""Tries the address of a PostgreSQL in each data plane, as a client there would."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.objects import collection_path
from .._kube.ownership import make_selector
from .._kube.parallel import query_all
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import get_pod_phase
from .pod.places import GUARDED, POOL_PORT, PORT, REWINDER
from .rules.objects import LABEL
from .rules.settings import POSTGRESQL

_SECONDS = 20.0
# Both print the ports that fail twice: a proxy needs a moment to notice a new primary.
_ASK_MEMBER = rf"""
export PGPASSWORD=${GUARDED[REWINDER]} PGUSER={REWINDER} PGDATABASE=postgres PGCONNECT_TIMEOUT=3
ask() {{ [ "$(timeout 4 psql -h "$0" -p "$1" -wXAtc 'SELECT pg_is_in_recovery()' 2>/dev/null)" = f ]; }}
for port; do {{ ask "$port" || {{ sleep 2; ask "$port"; }} || echo "closed $port"; }} & done
wait
"""
# There is no password in such a cluster. PostgreSQL answers a request for TLS with one letter.
_ASK_PROXY = r"""
ask() { { printf '\0\0\0\10\4\322\26\57'; sleep 1; } | timeout 4 nc "$0" "$1" 2>/dev/null | grep -q '^[NS]'; }
ask "$1" || { sleep 2; ask "$1"; } || echo "closed $1"
"""


def find_closed_addresses(clients: Mapping[str, Client], database: Database) -> list[str]:
    """A line for each cluster in which clients do not reach the primary, or in which that could not be tried."""
    found, errors = query_all(clients, lambda context: list_closed_ports(clients[context], database), 2 * _SECONDS)
    host = f"{database.name}.{database.namespace}.svc"
    return [f"in {context}, {host} could not be tried: {error}" for context, error in errors.items()] + [
        f"in {context}, {host} does not lead to the primary on port "
        f"{' and '.join(map(str, ports))}. Check the Pods of Deployment {database.name}-proxy there, or run site"
        for context, ports in found.items()
        if ports
    ]


def list_closed_ports(client: Client, database: Database) -> list[int]:
    """From the member in this cluster, or else from a proxy. Raises ApiError."""
    host, execute = f"{database.name}.{database.namespace}.svc", partial(client.execute, database.namespace)
    for pod in database.members_in(client.context):
        try:
            output = execute(pod, POSTGRESQL, ["bash", "-c", _ASK_MEMBER, host, str(PORT), str(POOL_PORT)], _SECONDS)[1]
        except ApiError:  # its container does not run
            break
        return [port for port in (PORT, POOL_PORT) if f"closed {port}" in output]
    pods = client.list(collection_path("v1", "Pod", database.namespace), labels=make_selector({LABEL: database.name}))
    running = [pod["metadata"]["name"] for pod in pods if get_pod_phase(pod, "haproxy") == "Running"]
    if (
        running
        and "closed" not in execute(running[0], "haproxy", ["sh", "-c", _ASK_PROXY, host, str(PORT)], _SECONDS)[1]
    ):
        return []
    return [PORT]
