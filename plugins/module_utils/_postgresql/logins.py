# Private to this collection.
"""Keeps the passwords of users, and writes their Secrets."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import Change, Removal, Writes, decode_secret, object_path, plan_changes
from .._kube.ownership import describe_foreign_object
from .._kube.parallel import query_all
from .._kubeblocks.credentials import list_logins
from .._kubeblocks.rules.agreement import choose_version, list_versions
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.tls import PUBLISHED
from .._kubeblocks.tls import read_files
from .._report import remember_secrets
from .pod.election import MEMBERS
from .rules.logins import Login, Logins, make_record, make_secrets, parse_record

_SECONDS = 30.0


def read_logins(control: Client, clients: Mapping[str, Client], database: Database) -> dict[str, Login] | None:
    """None if it has never had any. A new control plane takes the passwords that most members have, but no data plane
    says where Secrets go. Raises ApiError, and ModuleError if they cannot be known."""
    path = object_path(make_record(database, {}))
    texts = decode_secret(control.get(path))
    logins = parse_record(texts)
    if not texts:
        places = [name for name in database.placement if name in clients]
        found, errors = query_all(places, lambda name: decode_secret(clients[name].get(path)), _SECONDS)
        if not (errors or any(found.values())):
            return None
        if version := choose_version(list_versions(found), MEMBERS, ()):
            if not version.content:
                return None
            logins = parse_record(version.content)
        logins = logins and {name: replace(each, namespaces=()) for name, each in logins.items()}
    if logins is None:
        raise ModuleError(
            f"{database.key}: cannot read the passwords of its users: the control plane has no valid Secret "
            f"{path.rpartition('/')[2]}, and no two data planes have the same. Copy the right one to the control plane."
        )
    remember_secrets(each.password for each in logins.values())
    return logins


def plan_record(control: Client, clients: Mapping[str, Client], database: Database, logins: Logins) -> Writes:
    """The control plane first. Raises ApiError and ModuleError."""
    places = [control, *(client for name, client in clients.items() if database.members_in(name))]
    return [(client, change) for client in places for change in _plan(client, make_record(database, logins))]


def plan_secrets(
    control: Client, clients: Mapping[str, Client], database: Database, logins: Logins, failures: set[str]
) -> Writes:
    """Also the namespaces that are missing. Others can write there, so a Secret that is not ours is only added to
    ``failures``. Raises ApiError and ModuleError."""
    desired, writes = make_secrets(database, logins, read_files(control, database)[PUBLISHED]), Writes()
    names = sorted({body["metadata"]["namespace"] for body in desired})
    namespaces = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in names]
    for client in clients.values():
        writes += [(client, Change(None, body)) for body in namespaces if not client.get(object_path(body))]
        for body in desired:
            try:
                writes += [(client, step) for step in _plan(client, body)]
            except ModuleError as problem:
                failures.add(str(problem))
        for body in list_logins(client, database.key):
            if object_path(body) not in map(object_path, desired) and "deletionTimestamp" not in body["metadata"]:
                writes.append((client, Removal(body)))
    return writes


def _plan(client: Client, body: dict[str, Any]) -> Sequence[Change | Removal]:
    """A PostgreSQL of the same name in another namespace has other labels."""
    observed, labels = client.get(object_path(body)), body["metadata"]["labels"]
    if observed and not labels.items() <= (observed["metadata"].get("labels") or {}).items():
        raise ModuleError(describe_foreign_object(client.context, observed, labels))
    changes = plan_changes([observed], [body])
    return [Removal(observed), Change(None, body)] if changes and observed and observed.get("immutable") else changes
