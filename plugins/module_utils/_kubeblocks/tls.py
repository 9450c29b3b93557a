# Private to this collection.
"""Create, distribute and renew the certificates of a database, and change its CA.

Each step is written to the control plane first, together with what is left to do. So the next run goes on where a
killed run has ended.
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
from .._spec.shared import DeclaredSpec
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
_MOST_ADDRESSES = 32  # one data plane can put at most so many addresses into a certificate
_ASKED = "kubeblocks.multicluster/files-asked"  # a change of this annotation makes the kubelet update a Pod's files


def _get_path(database: Database) -> str:
    """Return the API path of the Secret with all TLS files of a database."""
    return object_path(rules.make_secret(database, rules.get_files_name(database.name), {}))


def _parse_files(secret: Mapping[str, Any] | None) -> dict[str, str]:
    """Return the decoded TLS files in a Secret, or {} if a file is missing or the certificate is unreadable."""
    files = decode_secret(secret)
    is_whole = files.keys() >= {CERTIFICATE, KEY, SIGNERS, TRUSTED, PUBLISHED, PENDING}
    return files if is_whole and certificates.get_fingerprint(files[CERTIFICATE].encode()) else {}


def read_files(control: Client, database: Database, clients: Mapping[str, Client] | None = None) -> dict[str, str]:
    """Return the TLS files of a database, which include private keys and must never be printed.

    The result maps names such as ``cert.pem`` to their text. The files come from the Secret in the control plane. If
    that lacks them, for example because the control plane is new, they come from the data planes in ``clients``: most
    data planes with members must have the same files. Raises ApiError, and ModuleError if neither has the files.
    """
    path = _get_path(database)
    places = {database.get_context(pod) for pod in database.pods}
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
    """Return when the first certificate of a database in the control plane ``expires``, and is ``overdue``.

    The trusted CAs count too. The times are seconds since the epoch, and the result is empty without certificates.
    Raises ApiError.
    """
    files = _parse_files(control.get(_get_path(database)))
    return find_expiry(files[CERTIFICATE] + files[TRUSTED]) if files else {}


def plan_writes(client: Client, bodies: Iterable[dict[str, Any]]) -> list[Change]:
    """Return a change for each of these Secrets and ConfigMaps whose data is missing or different in a cluster.

    Raises ApiError, and ModuleError if a foreign object would be overwritten. An object with an owner does not count as
    foreign: in a control plane with members, the operator has put its own labels on one of the Secrets with TLS files.
    """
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
    """Write those of these Secrets and ConfigMaps whose data is missing or different in a cluster.

    Raises ApiError, and ModuleError before writing if a foreign object would be overwritten.
    """
    for change in plan_writes(client, bodies):
        client.apply(object_path(change.desired), change.desired)


def recover_files(control: Client, clients: Mapping[str, Client], database: Database) -> None:
    """Copy the TLS files of a database from its data planes into a new control plane that lacks them.

    Raises ApiError, and ModuleError if too few data planes have the same files.
    """
    files = read_files(control, database, clients)
    write_all(control, [rules.make_secret(database, rules.get_files_name(database.name), files)])


def update_copies(module: Module, clients: Iterable[Client], copies: Sequence[Copy]) -> bool:
    """Update the Secrets that ``copies`` describe in these data planes to the TLS files of the control plane.

    This is for clusters that return, whose certificates may have expired meanwhile. A copy is skipped in a cluster
    without a member of its database, and if the control plane lacks its files. Each write is displayed. Returns whether
    any Secret was missing or outdated. In check mode, nothing is written. Raises ApiError, and ModuleError if a Secret
    is foreign.
    """
    control = module.client()
    is_changed = False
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
    """Return the addresses of a database's load balancers in one data plane, for its certificate.

    The Services for clients count, and those of single members that have ``peer_port``. If one of them has the type
    NodePort, the addresses of the members' nodes are included. The result is sorted, has at most 32 entries, and is
    empty for a data plane without a member. Raises ApiError.
    """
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
    """Create or renew the certificates of one database, and lead it step by step through a change of its CA."""

    module: Module
    clients: Mapping[str, Client]  # the clients of the data planes that are not marked, by context
    database: Database
    names: Sequence[str]  # the DNS names of its Services, which the certificate must have
    copies: Sequence[Copy]  # all mounted Secrets with its files, including those of other databases
    peer_port: int
    has_clients: bool  # whether clients must show a certificate, as in etcd
    # This makes programs read the trusted CAs if they only do so when they start. It gets the files, and whether the
    # database is down until then.
    load_trust: Callable[[Files, bool], None]
    lock: Callable[[], object]  # this takes the Lease
    files: dict[str, str] = field(default_factory=dict, init=False)
    _changes: list[Change] = field(default_factory=list, init=False)

    def create(self) -> dict[str, Any]:
        """Issue the first certificates of a database without members, and write them to its clusters.

        A CA is created if the control plane has none. Returns ``changed``, ``objects`` and ``diff``. In check mode,
        nothing is written. Raises ApiError, and ModuleError if the CA or a requested name cannot be used.
        """
        authority = self._require_authority()
        require_usable(self.module.client(), self.database, authority, self._list_requested())
        self._save(authority.make_files(self._list_requested(), has_clients=self.has_clients))
        return summarize_steps(self._changes)

    def update(self) -> dict[str, Any]:
        """Renew a database's certificates if they are due or lack a name, and make its programs load them.

        A CA is created if the control plane has none. A change to another CA waits until a person has accepted it and
        no cluster is marked, and can restart members. This takes the Lease before it writes TLS files, and displays
        each step. Returns ``changed``, ``objects`` and ``diff``. In check mode, nothing is written. Raises ApiError,
        and ModuleError if the CA cannot be used, if Pods do not load the files in time, or if a renewal is urgent but
        not possible.
        """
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
        """Return whether a member that uses the TLS files is in a data plane that is marked, and so has no client."""
        databases = [self.database, *(each.database for each in self.copies)]
        return any(each.get_context(pod) not in self.clients for each in databases for pod in each.pods)

    def _require_authority(self) -> Authority:
        """Return the CA of the database. If there is none, create it, and save it except in check mode."""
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
        """Return the name of the Secret that holds the CA of the database."""
        return rules.get_ca_name(self.database.name)

    def _list_requested(self) -> set[str]:
        """Return the set of names that the certificate must have: ``names``, and those in the option ``tls_names``.

        The names are normalized. Only a module that declares the database has that option. Raises ModuleError if an
        entry of the option is neither a host name nor an address.
        """
        more = self.module.spec.tls_names if isinstance(self.module.spec, DeclaredSpec) else []
        if invalid := [repr(name) for name in more if not is_host(name.removeprefix("*."))]:
            raise ModuleError(
                f"{self.database.key}: cannot put {shorten_list(invalid)} into its certificate. In "
                f"{self.database.component}_tls_names, write host names and addresses, without scheme and port."
            )
        return {*map(certificates.normalize_name, [*self.names, *more])}

    def _list_addresses(self, authority: Authority) -> set[str]:
        """Return the addresses under which the data planes expose the database, for its certificate.

        Raises ModuleError if the CA is the user's and only a data plane asks for a host name. A data plane could ask
        for any name, and the user's CA may be trusted elsewhere too.
        """
        found = [list_addresses(client, self.database, self.peer_port) for client in self.clients.values()]
        addresses = {certificates.normalize_name(each) for some in found for each in some}
        is_known = authority.has_signed(self.files) or not isinstance(self.module.spec, DeclaredSpec)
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
        """Return the host names and addresses in the present certificate of the members."""
        return certificates.read_names(self.files[CERTIFICATE].encode())

    def _count_days(self) -> float:
        """Return the days until the members' certificate or a CA above it expires, whichever is first.

        The number has a fraction, and is 0 or negative after the expiry.
        """
        used = split_certificates(self.files[CERTIFICATE])
        for trusted in split_certificates(self.files[TRUSTED]):  # each comes before its signer
            if any(certificates.is_signed_by(each.encode(), trusted.encode()) for each in used):
                used.append(trusted)
        return (certificates.get_seconds_left("".join(used).encode()) or 0) / DAY

    def _describe(self, authority: Authority, names: set[str], *, was_loaded: bool) -> rules.Facts:
        """Return the facts about the present files and the CA from which ``choose_step`` decides.

        ``names`` are those that the certificate must have. ``was_loaded`` says that the last step was LOAD, so that
        nothing counts as pending.
        """
        signers = split_certificates(self.files[SIGNERS])
        days = self._count_days()
        own_days = certificates.get_days_left(self.files[CERTIFICATE].encode()) or 0
        has_old_chain = split_certificates(self.files[CERTIFICATE])[1:] != authority.intermediates
        return rules.Facts(
            is_signer=authority.has_signed(self.files),
            is_trusted=authority.certificate in signers,
            trusts_others=(signers, self.files[TRUSTED]) != ([authority.certificate], authority.chain),
            is_accepted=authority.risk in self.module.spec.accept,
            is_outdated=own_days < rules.RENEWAL_DAYS or not names <= self._names or has_old_chain,
            is_expired=days <= 0,
            is_pending=bool(self.files[PENDING]) and not was_loaded,
            has_marked=self._has_marked,
        )

    def _take(self, step: str, authority: Authority, names: Collection[str]) -> dict[str, str]:
        """Return the TLS files as they are after one step, with PENDING updated, without writing them.

        TRUST adds ``authority`` to the trusted CAs, DISTRUST trusts it alone, ISSUE signs new certificates for
        ``names``, and REPLACE does the last two. New certificates also keep the old names while a cluster is marked, or
        if the module does not declare the database.
        """
        files = dict(self.files)
        if step != rules.ISSUE:
            files |= authority.trust(files if step == rules.TRUST else {})
        if step in (rules.ISSUE, rules.REPLACE):
            knows_all = isinstance(self.module.spec, DeclaredSpec) and not self._has_marked
            files |= authority.issue({*names, *([] if knows_all else self._names)}, has_clients=self.has_clients)
        return files | {PENDING: rules.find_pending(step, self.files, files)}

    def _load(self) -> dict[str, str]:
        """Make the running programs use the present TLS files, and return the files with PENDING updated.

        This takes the Lease, waits until the Pods have the files, and calls ``load_trust`` if the trusted CAs are new,
        which can restart members. In check mode, none of that is done. The returned files are not saved.

        New trusted CAs stay pending while a cluster is marked: a restart would stop writes, and the member there would
        miss it. After ALL_NEW they are loaded all the same, because the database is down until then.
        """
        pending = self.files[PENDING]
        if not self.module.check_mode:
            self.lock()
            timeout = self.module.spec.wait_timeout
            await_files(self.module, self.clients, self.copies, self.files, "certificates", timeout=timeout)
            if pending == rules.ALL_NEW or (pending == rules.NEW_TRUST and not self._has_marked):
                self.load_trust(self.files, pending == rules.ALL_NEW)
        return self.files | {PENDING: rules.NEW_TRUST if self._has_marked and pending != rules.NEW_FILES else ""}

    def _save(self, files: dict[str, str], *, is_locked: bool = False) -> None:
        """Make these the present files, and write them to the control plane and then to the data planes.

        With ``is_locked``, the Lease is taken before the first write. In check mode, the changes are only noted.
        """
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
        """Take the Lease, and raise ModuleError if another run has changed the TLS files since they were read."""
        self.lock()
        if _parse_files(control.get(_get_path(self.database))) not in ({}, self.files):
            raise ModuleError(f"{self.database.key}: another run has just changed its certificates. Run again.")

    def _report(self, authority: Authority, names: set[str]) -> None:
        """Warn of a change of the CA that is not accepted or not finished, and of a CA that expires soon.

        Raises ModuleError if the present CA has not signed the certificates, and they lack a name or expire within 30
        days.
        """
        key = self.database.key
        secret = f"Secret {self.database.namespace}/{self._ca_name}"
        if not authority.has_signed(self.files):
            is_saved = authority == read_authority(self.module.client(), self.database)
            risk = authority.risk if is_saved else "the id that a run without --check shows"
            after = "run failback, " if self._has_marked else ""
            message = (
                f"{key}: its certificates cannot be renewed, because {secret} in the control plane has another CA. "
                f"Put the earlier one back. Or give the CA file of endpoints to all clients, {after}and run site with "
                f"{risk} in kubeblocks_accept_once."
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
    """Wait until all running containers that mount these Secrets in these clusters use the given files.

    Pods with old files get an annotation, which makes the kubelet update them. ``what`` names the files in the error,
    such as "certificates" or "passwords". Raises ApiError, and ModuleError after ``timeout`` seconds.
    """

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
    """Return a line for each Pod of a reader that does not use the new files yet, and annotate Pods that lack them.

    This compares checksums in the container, and then runs the reader's ``check``. The annotation makes the kubelet
    update the files. Containers that do not run are skipped, because they get the new files when they start.
    """
    namespace = copy.database.namespace
    selected = copy.select(files)
    path = collection_path("v1", "Pod", namespace)
    lines = []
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
