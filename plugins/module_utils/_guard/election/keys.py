# Private to this collection.
"""Read and change Patroni's keys in its coordinator, through the HTTP gateway of etcd.

The leader key only decides which member tries to be elected.
"""

from __future__ import annotations

import base64
import json
import os
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, NamedTuple

from ..passwords import list_passwords
from ..patroni.patroni_api import send
from ..places import get_name, list_etcd_hosts, list_siblings
from .peers import Peers

_AWAY_SECONDS = 1.5


class Keys(NamedTuple):
    """Hold what was read of Patroni's keys in the coordinator."""

    holder: str  # the member that has the leader key. Empty if there is none
    revision: int  # the revision in which the leader key was last changed, or 0
    settings: Mapping[str, Any]  # Patroni's dynamic configuration, from the key config
    leases: Mapping[str, str]  # member → the lease of its Patroni, if that has one

    @property
    def is_paused(self) -> bool:
        """Check whether Patroni's dynamic configuration says that Patroni is paused."""
        return bool(self.settings.get("pause"))


def _encode(text: str) -> str:
    """Encode a text in Base64, as the HTTP gateway of etcd expects keys and values."""
    return base64.b64encode(text.encode()).decode()


def _get_key(name: str) -> str:
    """Return the full name, in Base64, of one of the keys of this database's Patroni, such as ``leader``."""
    return _encode(f"/service/{os.environ['PATRONI_SCOPE']}/{name}")


def _log_in(host: str, password: str) -> str:
    """Log in to an etcd member and return the token, or "" if etcd refuses or needs none. Raises OSError."""
    login = {"name": os.environ["PATRONI_ETCD3_USERNAME"], "password": password}
    status, answer = send(host, "/v3/auth/authenticate", login, seconds=5.0)
    return str(json.loads(answer)["token"]) if status == 200 else ""


class Etcd:
    """Read and change the keys of this database's Patroni in its coordinator. All methods raise OSError."""

    def __init__(self, peers: Peers) -> None:
        self._peers, self._token = peers, ""

    def read(self) -> Keys:
        """Return the holder of the leader key, the dynamic configuration and the members' leases, in one transaction.

        The holder is "" if there is no leader key, and the settings are empty if they are missing or invalid. A member
        without a lease is left out of ``leases``.
        """
        members = list_siblings(get_name())
        names = ["leader", "config", *(f"members/{each}" for each in members)]
        ranges = [{"request_range": {"key": _get_key(name)}} for name in names]
        responses = self._call("kv/txn", {"success": ranges})["responses"]
        leader, config, *entries = (each["response_range"].get("kvs", [{}])[0] for each in responses)
        holder, text = (base64.b64decode(each.get("value", "")).decode(errors="replace") for each in (leader, config))
        try:
            settings = dict(json.loads(text))
        except (ValueError, TypeError):
            settings = {}
        leases = {name: entry["lease"] for name, entry in zip(members, entries, strict=True) if "lease" in entry}
        return Keys(holder, int(leader.get("mod_revision", 0)), settings, leases)

    def give_leader_key(self, member: str, seen: Keys) -> bool:
        """Give the leader key to ``member``, under the lease of its Patroni, and return whether that worked.

        Returns False if the key has changed since ``seen`` was read, or if that Patroni has no lease. Deleting the key
        would leave the choice to Patroni, which may find nobody. With a new lease, Patroni would have to write the key
        once more before the promotion.
        """
        if member not in seen.leases:
            return False
        key = _get_key("leader")
        compare = {"key": key, "target": "MOD", "mod_revision": seen.revision}
        put = {"request_put": {"key": key, "value": _encode(member), "lease": seen.leases[member]}}
        return bool(self._call("kv/txn", {"compare": [compare], "success": [put]}).get("succeeded"))

    def delete(self, name: str) -> None:
        """Delete one of the keys of this database's Patroni, such as ``initialize`` or ``failover``."""
        self._call("kv/deleterange", {"key": _get_key(name)})

    def _call(self, method: str, request: Mapping[str, Any]) -> Any:
        """Call a method of etcd at one etcd member after the other, and return the first successful answer.

        ``method`` is the path after ``/v3/``, such as ``kv/txn``, and ``request`` is sent as JSON. The etcd member in
        this cluster is asked first. No etcd member is asked in a cluster whose guard does not answer. The answer is
        decoded from JSON. Raises ConnectionError with the problem of each etcd member if none succeeds.
        """
        problems = []
        for host, neighbour in list_etcd_hosts().items():
            if neighbour in self._peers.list_unreachable(_AWAY_SECONDS):
                continue
            try:
                return self._call_host(host, method, request)
            except OSError as problem:
                self._token = ""  # a restored etcd does not answer a request with a token of the earlier etcd
                problems.append(f"{host}: {problem}")
        raise ConnectionError(f"cannot call {method} of etcd: {'; '.join(problems)}")

    def _call_host(self, host: str, method: str, request: Mapping[str, Any]) -> Any:
        """Call a method at one etcd member, and return its decoded JSON answer.

        ``host`` is ``HOST:PORT``, and ``method`` is the path after ``/v3/``, such as ``kv/txn``. The call is repeated
        once after an election in etcd, and once after a new login, whose token is kept. Raises OSError unless the last
        status is 200.
        """
        status, answer = send(host, f"/v3/{method}", request, self._token, 3.0)
        # etcd answers this if it has just elected a new leader. The next member may be the old one, which is lost.
        if status == HTTPStatus.SERVICE_UNAVAILABLE:
            status, answer = send(host, f"/v3/{method}", request, self._token, 3.0)
        if 400 <= status < 500:  # a token has expired, or authentication was switched on or off
            tokens = (_log_in(host, each) for each in list_passwords("etcd"))
            self._token = next(filter(None, tokens), "")
            status, answer = send(host, f"/v3/{method}", request, self._token, 3.0)
        if status != 200:
            raise ConnectionError(answer.decode(errors="replace").strip())
        return json.loads(answer)
