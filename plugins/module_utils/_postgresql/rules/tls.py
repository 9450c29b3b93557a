# Private to this collection.
"""List the names in the certificate of a PostgreSQL, and the Secrets with certificates that its Pods mount.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ..._guard import places, tls
from ..._kubeblocks.rules.cluster_object import parse_database
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.tls import CERTIFICATE, CLIENT, KEY, TRUSTED, Copy, Reader, get_files_name, list_service_names
from .objects import LABEL, get_etcd_secret_name
from .programs import make_command
from .settings import POSTGRESQL
from .setup import get_setup


def list_names(database: Database) -> list[str]:
    """Return the DNS names for the certificate of the members: those of the members and of the proxies' Services.

    HAProxy passes TLS through, so clients look for the name of its Service in the certificate of a member.
    """
    return list_service_names(database.namespace, [database.name, f"{database.name}-external", *database.pods])


def list_copies(cluster: Mapping[str, Any]) -> list[Copy]:
    """Return descriptions of the two Secrets with certificates that are kept beside each member.

    The first Secret has the certificate of the PostgreSQL, and the second has the client certificate for its
    coordinator.
    """
    database = parse_database(cluster, POSTGRESQL)
    setup = get_setup(cluster)
    members = (POSTGRESQL, database.labels)
    poolers = ("pgbouncer", {LABEL: database.name}, f"{database.name}-proxy-")
    readers = [
        Reader(*members, check=make_command(tls, str(places.PORT), str(places.API_PORT))),
        Reader(*poolers, make_command(tls, str(places.POOL_PORT))),
    ]
    own, of_etcd = ({name: name for name in names} for names in ((TRUSTED, CERTIFICATE, KEY), (TRUSTED, CLIENT)))
    return [
        Copy(database.key, database, get_files_name(database.name), own, str(places.TLS), readers),
        Copy(setup.etcd, database, get_etcd_secret_name(database), of_etcd, str(places.ETCD_TLS), [Reader(*members)]),
    ]
