# Private to this collection.
"""Keep the passwords of users in the record of logins, and write the Secrets for their applications."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import product
from typing import Any

from .._guard.election.election import MEMBERS
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import Change, Removal, Writes, decode_secret, object_path, plan_changes, write_steps
from .._kube.ownership import describe_foreign_object
from .._kube.parallel import query_all
from .._kubeblocks.credentials import list_logins
from .._kubeblocks.rules.agreement import choose_version, list_versions
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.tls import PUBLISHED
from .._kubeblocks.tls import read_files
from .._module import Module
from .._report import remember_secrets
from .rules.logins import Login, Logins, is_obsolete, make_record, make_secrets, parse_record

_SECONDS = 30.0


def read_logins(control: Client, clients: Mapping[str, Client], database: Database) -> dict[str, Login] | None:
    """Return the record of logins by user, or None if the database has never had one.

    If the control plane lacks the record, as a new one does, the version that most members' data planes have is taken.
    Its namespaces are dropped, because no data plane may say where Secrets go. Raises ApiError, and ModuleError if the
    passwords cannot be known.
    """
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
        logins = logins and {name: replace(each, namespaces=None) for name, each in logins.items()}
    if logins is None:
        raise ModuleError(
            f"{database.key}: cannot read the passwords of its users: the control plane has no valid Secret "
            f"{path.rpartition('/')[2]}, and no two data planes have the same. Copy the right one to the control plane."
        )
    remember_secrets(each.password for each in logins.values())
    return logins


def plan_record(control: Client, clients: Mapping[str, Client], database: Database, logins: Logins) -> Writes:
    """Return the writes that save the record of logins in the control plane, and then beside each member.

    Raises ApiError, and ModuleError if a Secret of that name belongs to somebody else.
    """
    places = [control, *(client for name, client in clients.items() if database.members_in(name))]
    return [(client, change) for client in places for change in _plan(client, make_record(database, logins))]


@dataclass
class LoginSecrets:
    """Write and delete the Secrets with which applications log in.

    A team controls its namespace, and can make any request there fail. So no method stops at such an error, which is
    added to ``failures`` instead.
    """

    module: Module
    clients: Mapping[str, Client]
    database: Database
    lock: Callable[[], object]  # is called before each write
    written: Writes = field(default_factory=list)  # in check mode, what would be written
    failures: list[str] = field(default_factory=list)

    @cached_property
    def _authorities(self) -> str:
        """Return the CA certificates that clients must trust, from the control plane."""
        return read_files(self.module.client(), self.database)[PUBLISHED]

    def write(self, user: str, login: Login, *, is_ready: bool = True) -> None:
        """Write the Secrets of this user in each data plane, and create the namespaces that are missing.

        ``is_ready`` says whether the user's SQL database may be used. If not, only the Secrets that already lead to
        that database are updated. Nothing is written for a login without namespaces or without a SQL database, or in
        check mode. An immutable Secret that differs is deleted and created again, with a warning. What fails for one
        Secret is added to ``failures``.
        """
        if not login.namespaces:
            return
        for client, body in product(self.clients.values(), make_secrets(self.database, user, login, self._authorities)):
            namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": body["metadata"]["namespace"]}}
            with self._noting_errors():
                if not is_ready and decode_secret(client.get(object_path(body))).get("dbname") != login.database:
                    continue
                missing = [] if client.get(object_path(namespace)) else [Change(None, namespace)]
                steps = _plan(client, body)
                if any(isinstance(each, Removal) for each in steps):
                    self._warn_of_immutable(client, body)
                self._apply(client, [*missing, *steps])

    def delete_obsolete(self, logins: Logins) -> None:
        """Delete the Secrets of these users in the namespaces that they no longer have.

        The Secrets of a user stay if ``logins`` lacks that user, or does not know its namespaces. A deletion that fails
        is added to ``failures``. Raises ApiError if the Secrets cannot be listed.
        """
        for client in self.clients.values():
            for body in list_logins(client, self.database.key):
                if is_obsolete(self.database, logins, body) and "deletionTimestamp" not in body["metadata"]:
                    with self._noting_errors():
                        self._apply(client, [Removal(body)])

    def _warn_of_immutable(self, client: Client, body: Mapping[str, Any]) -> None:
        """Warn that an immutable Secret is replaced, and that nodes can keep its old content."""
        name = "{namespace}/{name}".format(**body["metadata"])
        self.module.warn(
            f"{client.context}: the Secret {name} is immutable, so it is replaced. A node can keep its old content, "
            "even for a new Pod. Stop all Pods that use it at the same time, and do not make it immutable again."
        )

    @contextmanager
    def _noting_errors(self) -> Iterator[None]:
        """Catch an ApiError or ModuleError in the block, and add its text to ``failures``."""
        try:
            yield
        except (ApiError, ModuleError) as problem:
            self.failures.append(str(problem))

    def _apply(self, client: Client, steps: Sequence[Change | Removal]) -> None:
        """Carry out these writes and deletions in one cluster, after taking the Lease, and add them to ``written``.

        Check mode only adds them.
        """
        for step in steps:
            if not self.module.check_mode:
                self.lock()
                write_steps([(client, step)])
            self.written.append((client, step))


def _plan(client: Client, body: dict[str, Any]) -> Sequence[Change | Removal]:
    """Return the steps that write a Secret, which delete it first if it differs and is immutable.

    ``body`` is the desired Secret. The existing one is read, nothing is written, and there are no steps if the two
    agree. Raises ModuleError if the existing Secret lacks our labels. The Secret of a PostgreSQL of the same name in
    another namespace has other labels too.
    """
    observed = client.get(object_path(body))
    labels = body["metadata"]["labels"]
    if observed and not labels.items() <= (observed["metadata"].get("labels") or {}).items():
        raise ModuleError(describe_foreign_object(client.context, observed, labels))
    changes = plan_changes([observed], [body])
    return [Removal(observed), Change(None, body)] if changes and observed and observed.get("immutable") else changes
