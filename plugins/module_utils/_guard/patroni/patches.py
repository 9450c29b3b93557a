# Private to this collection.
"""Patch Patroni in memory, against its known bugs, for security and for speed.

No commit depends on any of the patches. Each patch ends the program if it does not fit this version of Patroni. Run as
a program, this file only checks that all patches fit. For that it is also passed to an image as text, so it imports
nothing of the collection.
"""

from __future__ import annotations

import http.client
import inspect
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any

FITS = "the patches fit"
_UNAVAILABLE = 14  # a status of gRPC, on which Patroni asks the next etcd member


class EtcdLoginError(Exception):
    """Report that Patroni could not log in to etcd at its start, before it has touched PostgreSQL."""


def _get_function(owner: Any, name: str, *parameters: str) -> Any:
    """Return the function ``name`` of ``owner``, a class or module of Patroni, after checking its signature.

    Raises SystemExit if the function is missing, or if the names of its first parameters are not ``parameters``.
    """
    function = getattr(owner, name, None)
    if not callable(function) or [*inspect.signature(function).parameters][: len(parameters)] != [*parameters]:
        raise SystemExit(
            f"cannot patch this Patroni: {owner.__name__} has no function {name}({', '.join(parameters)}). "
            "Use an image with another version."
        )
    return function


def fix_etcd_errors() -> None:
    """Patch a Patroni before 4.1.3 so that it understands the errors of etcd.

    Before 4.1.1, Patroni does not understand the errors of etcd 3.6, and so never replaces an expired token. Before
    4.1.3, it demotes the primary if etcd loses its leader while a lease is renewed (patroni/patroni#3595).
    """
    from patroni.dcs import etcd3
    from patroni.version import __version__

    version = tuple(int(part) for part in __version__.split(".")[:3])
    if version >= (4, 1, 3):
        return
    parse = _get_function(etcd3, "_raise_for_data", "data", "status_code")

    def translate(data: Any, status_code: int | None = None) -> Any:
        if isinstance(data, dict):
            error = data.setdefault("error", data.get("message"))
            if isinstance(error, dict):
                error.setdefault("grpc_code", error.get("code"))
                if "not a primary lessor" in str(error.get("message")):
                    error["grpc_code"] = _UNAVAILABLE
        return parse(data, status_code)

    etcd3._raise_for_data = translate
    if not hasattr(etcd3.Etcd3Client, "authenticate_on_start"):
        renew = _get_function(etcd3.Etcd3Client, "lease_keepalive", "self", "ID")
        etcd3.Etcd3Client.lease_keepalive = _get_function(etcd3, "_handle_auth_errors", "func")(renew)


def give_up_first_login() -> None:
    """Make Patroni raise EtcdLoginError if it cannot log in to etcd at its start.

    Patroni would try the same etcd member for ever, even if that member is cut off while the others have a quorum.
    """
    from patroni.dcs.etcd3 import PatroniEtcd3Client

    connect = _get_function(PatroniEtcd3Client, "__init__", "self")

    def connect_once(self: Any, *arguments: Any, **options: Any) -> None:
        try:
            connect(self, *arguments, **options)
        except Exception as problem:
            raise EtcdLoginError(problem) from problem

    PatroniEtcd3Client.__init__ = connect_once


def drop_token_after_errors() -> None:
    """Make Patroni forget its token for etcd whenever it fails to read its keys, so that it logs in again.

    A restored etcd does not refuse a token of the earlier etcd. Each request with that token runs into its timeout.
    """
    from patroni.dcs.etcd3 import Etcd3, Etcd3Client

    read = _get_function(Etcd3, "get_cluster", "self")
    if "_token" not in _get_function(Etcd3Client, "authenticate", "self").__code__.co_names:
        raise SystemExit("cannot patch this Patroni: it keeps its token elsewhere. Use an image with another version.")

    def read_or_drop(self: Any) -> Any:
        try:
            return read(self)
        except Exception:
            self._client._token = None
            raise

    Etcd3.get_cluster = read_or_drop


def try_etcd_passwords(list_passwords: Callable[[], Sequence[str]]) -> None:
    """Make Patroni try each password that ``list_passwords`` returns when it logs in to etcd.

    Patroni demotes a primary at once if etcd refuses its password, long before it could reload a new password.
    """
    from patroni.dcs.etcd3 import AuthFailed, Etcd3Client

    authenticate = _get_function(Etcd3Client, "authenticate", "self")

    def try_each(self: Any, **options: Any) -> Any:
        *first, last = list_passwords()
        for password in first:
            self.password = password
            with suppress(AuthFailed):
                return authenticate(self, **options)
        self.password = last
        return authenticate(self, **options)

    Etcd3Client.authenticate = try_each


def return_to_etcd_member(host: str, is_healthy: Callable[[str], bool]) -> None:
    """Make Patroni return to the etcd member at ``host``, in its own cluster, whenever that member is healthy.

    ``host`` is ``HOST:PORT``. ``is_healthy`` is called with it in each loop in which Patroni uses another member. After
    one error, Patroni would stay with another etcd member. If that member is lost together with the primary, the
    failover takes seconds longer.
    """
    from patroni.dcs.etcd3 import Etcd3, PatroniEtcd3Client

    watch = _get_function(Etcd3, "watch", "self", "leader_version", "timeout")
    _get_function(PatroniEtcd3Client, "set_base_uri", "self", "value")

    def return_and_watch(self: Any, leader_version: Any, timeout: float) -> Any:
        own = f"{self._client.protocol}://{host}"
        if self._client.base_uri == own or not is_healthy(host):
            return watch(self, leader_version, timeout)
        self._client.set_base_uri(own)
        # Patroni reads all keys again, and would sleep through a change of the leader key that happens meanwhile.
        watch(self, None, 0.1)
        return True

    Etcd3.watch = return_and_watch


def widen_failsafe(hears_a_member: Callable[[], bool]) -> None:
    """Make Patroni keep a primary without etcd for as long as ``hears_a_member`` returns True.

    Without etcd, Patroni demotes a primary unless all members answer at once, which a few lost packets prevent. With
    the guard, one other member is enough.
    """
    from patroni.ha import Ha

    check = _get_function(Ha, "check_failsafe_topology", "self")
    Ha.check_failsafe_topology = lambda self: check(self) or hears_a_member()


def keep_slots_on_their_timeline() -> None:
    """Make Patroni advance and copy a replica's logical slots only to positions that fit the replica's WAL.

    Patroni moves the logical slots of a replica to the positions that it has last heard of. The positions of a former
    primary can lie past changes of the new primary, which a reader would skip after the next failover. Patroni also
    copies a slot to a replica that lacks the WAL up to the slot's position, where the slot is useless after a failover.
    """
    from patroni.dcs import Cluster
    from patroni.postgresql import Postgresql
    from patroni.postgresql.slots import SlotsAdvanceThread, SlotsHandler

    sync = _get_function(SlotsHandler, "sync_replication_slots", "self", "cluster", "tags")
    advance = _get_function(SlotsAdvanceThread, "schedule", "self", "advance_slots")
    _get_function(Cluster, "get_member", "self", "member_name", "fallback_to_leader")
    _get_function(Postgresql, "received_timeline", "self")
    _get_function(Postgresql, "last_operation", "self")

    def note_and_sync(self: Any, cluster: Any, tags: Any) -> list[str]:
        # A leader writes the positions of its slots before it calls itself the primary.
        leader = cluster.get_member(cluster.leader.name, fallback_to_leader=False) if cluster.leader else None
        said = leader.data if leader else {}
        self.timeline_of_positions = said.get("timeline") if said.get("role") == "primary" else None
        copies = sync(self, cluster, tags)
        return [name for name in copies if cluster.slots.get(name, 0) <= self._postgresql.last_operation()]

    def advance_on_same_timeline(self: Any, advance_slots: Any) -> Any:
        timeline = self._slots_handler.timeline_of_positions
        is_same = timeline and timeline == self._slots_handler._postgresql.received_timeline()
        return advance(self, advance_slots if is_same else {})

    SlotsHandler.sync_replication_slots = note_and_sync
    SlotsAdvanceThread.schedule = advance_on_same_timeline


def limit_headers() -> None:
    """Limit the HTTP headers that Patroni accepts to 24 lines of 2,048 bytes.

    Python keeps 6 MB of headers for each connection to Patroni, so a few hundred strangers would end the container.
    """
    for name, limit in {"_MAXLINE": 2048, "_MAXHEADERS": 24}.items():
        if not hasattr(http.client, name):
            raise SystemExit(f"cannot patch this Patroni: its Python has no {name}. Use an image with another version.")
        setattr(http.client, name, limit)


def verify_members() -> None:
    """Make Patroni check the certificate and the name of another member before it sends the password of its API.

    Its daemon checks neither. With ``ctl.certfile`` it would check the CA, but no setting makes it check the name.
    """
    from patroni.request import PatroniRequest

    create = _get_function(PatroniRequest, "__init__", "self", "config", "insecure")
    PatroniRequest.__init__ = lambda self, config, insecure=None: create(self, config, False)


def notice_stop_at_once() -> None:
    """Make Patroni watch for up to two seconds whether PostgreSQL has stopped, right after it has asked for that.

    In a switchover, Patroni would only look once a second whether the primary has stopped, while all clients wait.
    """
    from patroni.postgresql.postmaster import PostmasterProcess

    signal_stop = _get_function(PostmasterProcess, "signal_stop", "self", "mode")

    def signal_and_wait(self: Any, *arguments: Any) -> Any:
        result = signal_stop(self, *arguments)
        end = time.monotonic() + 2
        while self.is_running() and time.monotonic() < end:
            time.sleep(0.01)
        return result

    PostmasterProcess.signal_stop = signal_and_wait


if __name__ == "__main__":
    import sys

    fix_etcd_errors()
    give_up_first_login()
    drop_token_after_errors()
    try_etcd_passwords(list)
    return_to_etcd_member("", bool)
    widen_failsafe(bool)
    keep_slots_on_their_timeline()
    limit_headers()
    verify_members()
    notice_stop_at_once()
    sys.stdout.write(f"{FITS}\n")
