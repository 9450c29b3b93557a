# Private to this collection.
"""Makes and renews the certificates of a database, and changes its CA.

Each step is written to the control plane first, with what is left to do. So the next run goes on where a killed one
has ended.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Any

from .._kube import certificates
from .._kube.certificates import join_certificates, split_certificates
from .._kube.client import Client
from .._kube.compare import contains
from .._kube.errors import ApiError, ModuleError
from .._kube.networks import is_host, is_ip
from .._kube.objects import Change, collection_path, decode_secret, object_path, summarize_steps
from .._kube.ownership import describe_foreign_object, is_own_object, make_selector
from .._kube.parallel import query_all
from .._kube.wait import wait_until
from .._module import Module
from .._report import DAY, shorten_list
from .authority import Authority, create_authority, read_authority, require_usable, save_authority
from .members import list_member_pods
from .rules import tls as rules
from .rules.agreement import choose_version, list_versions
from .rules.database import Database
from .rules.members import Expiry, find_expiry, get_pod_phase, is_evicted
from .rules.services import get_load_balancer_addresses
from .rules.tls import CERTIFICATE, KEY, PENDING, PUBLISHED, SIGNERS, TRUSTED, Copy, Files, Reader
from .services import list_client_services, list_peer_services

_SECONDS = 30.0
_MOST_ADDRESSES = 32  # that one data plane can ask for
_ASKED = "kubeblocks.multicluster/files-asked"  # annotation, whose change lets the kubelet update the files of a Pod


def _get_path(database: Database) -> str:
    return object_path(rules.make_secret(database, rules.get_files_name(database.name), {}))


def _parse_files(secret: Mapping[str, Any] | None) -> dict[str, str]:
    """Empty unless they are whole."""
    files = decode_secret(secret)
    is_whole = files.keys() >= {CERTIFICATE, KEY, SIGNERS, TRUSTED, PUBLISHED, PENDING}
    return files if is_whole and certificates.get_fingerprint(files[CERTIFICATE].encode()) else {}


def read_files(control: Client, database: Database, clients: Mapping[str, Client] | None = None) -> dict[str, str]:
    """Those in the control plane. If that is new, those that most members have in ``clients``. Never print them.
    Raises ModuleError."""
    path, places = _get_path(database), {database.get_context(pod) for pod in database.pods}
    if files := _parse_files(control.get(path)):
        return files
    known = {name: client for name, client in (clients or {}).items() if name in places}
    versions = list_versions(query_all(known, lambda name: _parse_files(known[name].get(path)), _SECONDS)[0])
    version = versions[0] if len(places) == len(versions) == 1 else choose_version(versions, len(places), ())
    if not (version and version.content):
        raise ModuleError(
            f"{database.key}: cannot read its certificates: the control plane lacks the Secret "
            f"{rules.get_files_name(database.name)}. Run site, which takes it from most data planes. If these differ, "
            "copy the right one to the control plane."
        )
    return dict(version.content)


def read_expiry(control: Client, database: Database) -> Expiry:
    """Return the times of its certificates in the control plane. It is empty without any. Raises ApiError."""
    files = _parse_files(control.get(_get_path(database)))
    return find_expiry(files[CERTIFICATE] + files[TRUSTED]) if files else {}


def plan_writes(client: Client, bodies: Iterable[dict[str, Any]]) -> list[Change]:
    """In a control plane with members, the operator has put its own labels on one of the copies."""
    changes = []
    for body in bodies:
        observed = client.get(object_path(body))
        if observed and contains(observed.get("data"), body["data"]):
            continue
        if observed and not (is_own_object(observed) or observed["metadata"].get("ownerReferences")):
            raise ModuleError(describe_foreign_object(client.context, observed))
        changes.append(Change(observed, body))
    return changes


def write_all(client: Client, bodies: Iterable[dict[str, Any]]) -> None:
    for change in plan_writes(client, bodies):
        client.apply(object_path(change.desired), change.desired)


def recover_files(control: Client, clients: Mapping[str, Client], database: Database) -> None:
    """For a new control plane. Raises ModuleError."""
    files = read_files(control, database, clients)
    write_all(control, [rules.make_secret(database, rules.get_files_name(database.name), files)])


def update_copies(module: Module, clients: Iterable[Client], copies: Sequence[Copy]) -> bool:
    """In clusters that return, whose certificates may have expired meanwhile. Returns whether any was old. Raises
    ModuleError."""
    control, is_changed = module.client(), False
    for client, copy in product(clients, copies):
        if copy.database.members_in(client.context):
            namespace, _slash, name = copy.source.partition("/")
            files = _parse_files(control.get(_get_path(Database(namespace, name, ""))))
            for change in plan_writes(client, [copy.make_secret(files)] if files else []):
                is_changed = True
                module.display(
                    f"{client.context}: Secret {copy.database.namespace}/{copy.name} gets the new certificates"
                )
                if not module.check_mode:
                    client.apply(object_path(change.desired), change.desired)
    return is_changed


def list_addresses(client: Client, database: Database, peer_port: int) -> list[str]:
    """Of its load balancers in one cluster, and of the nodes of its members if clients use ports of these."""
    if not database.members_in(client.context):
        return []
    services = [*list_client_services(client, database).values(), *list_peer_services(client, database, peer_port)]
    addresses = [address for body in services for address in get_load_balancer_addresses(body)]
    if any(body["spec"].get("type") == "NodePort" for body in services):
        pods = list_member_pods(client, database.namespace, database.name, database.component)
        addresses += [pod["status"].get("hostIP", "") for pod in pods]
    return sorted({*filter(is_host, addresses)})[:_MOST_ADDRESSES]


@dataclass
class Renewal:
    """Of one database. ``clients``: of the data planes that are not marked. ``names``: of its Services. ``copies``: all
    with its files. ``load_trust``: lets those programs read the trusted CAs that only do so when they start. It gets
    the files, and whether the database is down until then. ``lock``: takes the Lease."""

    module: Module
    clients: Mapping[str, Client]
    database: Database
    names: Sequence[str]
    copies: Sequence[Copy]
    peer_port: int
    has_clients: bool
    load_trust: Callable[[Files, bool], None]
    lock: Callable[[], object]
    files: dict[str, str] = field(default_factory=dict, init=False)
    _changes: list[Change] = field(default_factory=list, init=False)

    def create(self) -> dict[str, Any]:
        """For a database without members. Raises ModuleError."""
        authority = self._require_authority()
        require_usable(self.module.client(), self.database, authority, self._list_requested())
        self._save(authority.make_files(self._list_requested(), has_clients=self.has_clients))
        return summarize_steps(self._changes)

    def update(self) -> dict[str, Any]:
        """Until the members use certificates of the CA with all their names. Raises ModuleError."""
        self.files = read_files(self.module.client(), self.database, self.clients)
        authority = self._require_authority()
        names = self._list_requested() | self._list_addresses(authority)
        if self.files[TRUSTED] != authority.chain or not (authority.is_own or names <= self._names):
            require_usable(self.module.client(), self.database, authority, names)
        self._save(self.files | {PUBLISHED: join_certificates(self.files[TRUSTED], authority.chain)}, is_locked=True)
        was_loaded = False
        while step := rules.choose_step(self._describe(authority, names, was_loaded=was_loaded)):
            self.module.display(f"{self.database.key}: {'would ' if self.module.check_mode else ''}{step}")
            was_loaded = step == rules.LOAD
            self._save(self._load() if was_loaded else self._take(step, authority, names), is_locked=True)
        self._report(authority, names)
        return summarize_steps(self._changes)

    @property
    def _has_marked(self) -> bool:
        databases = [self.database, *(each.database for each in self.copies)]
        return any(each.get_context(pod) not in self.clients for each in databases for pod in each.pods)

    def _require_authority(self) -> Authority:
        control = self.module.client()
        authority = read_authority(control, self.database)
        if authority is None:
            authority = create_authority()
            self._changes.append(Change(None, rules.make_secret(self.database, self._ca_name, {})))
            if not self.module.check_mode:
                save_authority(control, self.database, authority)
        return authority

    @property
    def _ca_name(self) -> str:
        return rules.get_ca_name(self.database.name)

    def _list_requested(self) -> set[str]:
        more = self.module.params.get("tls_names") or []
        if invalid := [repr(name) for name in more if not is_host(name.removeprefix("*."))]:
            raise ModuleError(
                f"{self.database.key}: cannot put {shorten_list(invalid)} into its certificate. In "
                f"{self.database.component}_tls_names, write host names and addresses, without scheme and port."
            )
        return {*map(certificates.normalize_name, [*self.names, *more])}

    def _list_addresses(self, authority: Authority) -> set[str]:
        """A data plane could ask for any name, and a CA that people have brought may be trusted elsewhere too."""
        found = [list_addresses(client, self.database, self.peer_port) for client in self.clients.values()]
        addresses = {certificates.normalize_name(each) for some in found for each in some}
        is_known = authority.has_signed(self.files) or "tls_names" not in self.module.params
        allowed = self._list_requested() | (self._names if is_known else set())
        doubtful = sorted(each for each in addresses - allowed if not is_ip(each))
        if doubtful and not authority.is_own:
            raise ModuleError(
                f"{self.database.key}: your CA does not sign names that only a data plane asks for. If these are its "
                f"load balancers, add them to {self.database.component}_tls_names: {', '.join(doubtful)}"
            )
        return addresses

    @property
    def _names(self) -> set[str]:
        return certificates.read_names(self.files[CERTIFICATE].encode())

    def _count_days(self) -> float:
        """Until the certificate expires, or a CA above it."""
        used = split_certificates(self.files[CERTIFICATE])
        for trusted in split_certificates(self.files[TRUSTED]):  # each comes before its signer
            if any(certificates.is_signed_by(each.encode(), trusted.encode()) for each in used):
                used.append(trusted)
        return (certificates.get_seconds_left("".join(used).encode()) or 0) / DAY

    def _describe(self, authority: Authority, names: set[str], *, was_loaded: bool) -> rules.Facts:
        signers, days = split_certificates(self.files[SIGNERS]), self._count_days()
        own_days = certificates.get_days_left(self.files[CERTIFICATE].encode()) or 0
        has_old_chain = split_certificates(self.files[CERTIFICATE])[1:] != authority.intermediates
        return rules.Facts(
            is_signer=authority.has_signed(self.files),
            is_trusted=authority.certificate in signers,
            trusts_others=(signers, self.files[TRUSTED]) != ([authority.certificate], authority.chain),
            is_accepted=authority.risk in self.module.params["accept"],
            is_outdated=own_days < rules.RENEWAL_DAYS or not names <= self._names or has_old_chain,
            is_expired=days <= 0,
            is_pending=bool(self.files[PENDING]) and not was_loaded,
            has_marked=self._has_marked,
        )

    def _take(self, step: str, authority: Authority, names: Collection[str]) -> dict[str, str]:
        files = dict(self.files)
        if step != rules.ISSUE:
            files |= authority.trust(files if step == rules.TRUST else {})
        if step in (rules.ISSUE, rules.REPLACE):
            knows_all = "tls_names" in self.module.params and not self._has_marked
            files |= authority.issue({*names, *([] if knows_all else self._names)}, has_clients=self.has_clients)
        return files | {PENDING: rules.find_pending(step, self.files, files)}

    def _load(self) -> dict[str, str]:
        """While a cluster is marked, a restart would stop writes, and its member would miss it."""
        pending = self.files[PENDING]
        if not self.module.check_mode:
            self.lock()
            timeout = self.module.params["wait_timeout"]
            await_files(self.module, self.clients, self.copies, self.files, "certificates", timeout=timeout)
            if pending == rules.ALL_NEW or (pending == rules.NEW_TRUST and not self._has_marked):
                self.load_trust(self.files, pending == rules.ALL_NEW)
        return self.files | {PENDING: rules.NEW_TRUST if self._has_marked and pending != rules.NEW_FILES else ""}

    def _save(self, files: dict[str, str], *, is_locked: bool = False) -> None:
        control = self.module.client()
        own = rules.make_secret(self.database, rules.get_files_name(self.database.name), files)
        writes = [(control, change) for change in plan_writes(control, [own])]
        for context, client in self.clients.items():
            bodies = rules.make_objects(self.database, self.copies, files, context)
            writes += [(client, change) for change in plan_writes(client, bodies)]
        self._changes += [change for _client, change in writes]
        if writes and not self.module.check_mode:
            if is_locked:
                self._lock(control)
            for client, change in writes:
                client.apply(object_path(change.desired), change.desired)
        self.files = files

    def _lock(self, control: Client) -> None:
        self.lock()
        if _parse_files(control.get(_get_path(self.database))) not in ({}, self.files):
            raise ModuleError(f"{self.database.key}: another run has just changed its certificates. Run again.")

    def _report(self, authority: Authority, names: set[str]) -> None:
        """Raises ModuleError if the certificates cannot stay as they are."""
        key, secret = self.database.key, f"Secret {self.database.namespace}/{self._ca_name}"
        if not authority.has_signed(self.files):
            is_saved = authority == read_authority(self.module.client(), self.database)
            risk = authority.risk if is_saved else "the id that a run without --check shows"
            after = "run failback, " if self._has_marked else ""
            message = (
                f"{key}: its certificates cannot be renewed, because {secret} in the control plane has another CA. "
                f"Put the earlier one back. Or give the CA file of endpoints to all clients, {after}and run site with "
                f"{risk} in kubeblocks_accept."
            )
            if self._count_days() < rules.WARNING_DAYS or not names <= self._names:
                raise ModuleError(message, changed=bool(self._changes))
            self.module.warn(message)
        elif self._has_marked and (self.files[PENDING] or self.files[SIGNERS] != authority.certificate):
            self.module.warn(f"{key}: the change of its CA is not finished. Run site after failback.")
        # A new CA is not made without a person, because all clients must get it first.
        due_days = certificates.RENEWAL_SHARE * certificates.CA_DAYS if authority.is_own else rules.RENEWAL_DAYS
        if (days := (certificates.get_seconds_left(authority.chain.encode()) or 0) / DAY) < due_days:
            self.module.warn(f"{key}: its CA expires in {days:.0f} days. Replace or delete {secret}, and run site.")


def await_files(
    module: Module, clients: Mapping[str, Client], copies: Sequence[Copy], files: Files, what: str, *, timeout: float
) -> None:
    """Until their readers in these clusters use them. ``what``: they are, in a word. Raises ModuleError."""

    def find_missing() -> list[str]:
        return [
            line
            for copy in copies
            for context, client in clients.items()
            for reader in (copy.readers if copy.database.members_in(context) else ())
            for line in _find_old_files(client, copy, reader, files)
        ]

    key = copies[0].source if copies else ""
    if missing := wait_until(find_missing, timeout, module.display, subject=key, back_off=True):
        raise ModuleError(
            f"{key}: cannot go on with its {what} after {timeout:g} s: {'; '.join(missing)}. Check these Pods, then "
            "run again. The run continues from here."
        )


def _find_old_files(client: Client, copy: Copy, reader: Reader, files: Files) -> list[str]:
    """Containers that do not run yet get the new files when they start."""
    namespace, selected = copy.database.namespace, copy.select(files)
    path, lines = collection_path("v1", "Pod", namespace), []
    digests = [hashlib.sha256(text.encode()).hexdigest() for text in selected.values()]
    members = copy.database.members_in(client.context)
    command = ["sha256sum", *(f"{copy.folder}/{name}" for name in selected)]
    for pod in client.list(path, labels=make_selector(reader.labels)):
        name = pod["metadata"]["name"]
        is_reader = is_host(name) and name.startswith(reader.prefix) if reader.prefix else name in members
        # A kubelet no longer updates the files of a Pod that is being deleted, and such a member may work for minutes.
        is_stranded = name in members and is_evicted(pod, reader.container)
        if not is_reader or not (is_stranded or get_pod_phase(pod, reader.container) == "Running"):
            continue
        try:
            if client.execute(namespace, name, reader.container, command, _SECONDS)[1].split()[::2] != digests:
                lines.append(f"{client.context} {name} waits for its new {'Pod' if is_stranded else 'files'}")
                client.patch(f"{path}/{name}", {"metadata": {"annotations": {_ASKED: f"{time.time():.0f}"}}})
            elif reader.check and client.execute(namespace, name, reader.container, reader.check, _SECONDS)[0]:
                lines.append(f"{client.context} {name} does not use its new files yet")
        except ApiError as problem:
            lines.append(f"{client.context} {name}: {problem.reason}")
    return lines
