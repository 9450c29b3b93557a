# Private to this collection.
"""Patroni's keys in etcd, through etcd's HTTP gateway. The leader key only decides who tries to be elected."""

from __future__ import annotations

import base64
import json
import os
from collections.abc import Mapping
from typing import Any, NamedTuple

from .passwords import list_passwords
from .patroni_api import send
from .peers import Peers
from .places import list_etcd_hosts

_LEASE_SECONDS = 10  # for the Patroni that gets the leader key, to put its own lease on it
_AWAY_SECONDS = 1.5


class Keys(NamedTuple):
    """``holder`` and ``revision``: of the leader key, empty and 0 without one. ``settings``: the key config."""

    holder: str
    revision: int
    settings: Mapping[str, Any]

    @property
    def is_paused(self) -> bool:
        return bool(self.settings.get("pause"))


def _encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def _get_key(name: str) -> str:
    return _encode(f"/service/{os.environ['PATRONI_SCOPE']}/{name}")


def _log_in(host: str, password: str) -> str:
    """A token. Empty if etcd refuses, or needs none. Raises OSError."""
    login = {"name": os.environ["PATRONI_ETCD3_USERNAME"], "password": password}
    status, answer = send(host, "/v3/auth/authenticate", login, seconds=5.0)
    return str(json.loads(answer)["token"]) if status == 200 else ""


class Etcd:
    """All methods raise OSError."""

    def __init__(self, peers: Peers) -> None:
        self._peers, self._token = peers, ""

    def read(self) -> Keys:
        ranges = [{"request_range": {"key": _get_key(name)}} for name in ("leader", "config")]
        responses = self._call("kv/txn", {"success": ranges})["responses"]
        leader, config = (each["response_range"].get("kvs", [{}])[0] for each in responses)
        holder, text = (base64.b64decode(each.get("value", "")).decode(errors="replace") for each in (leader, config))
        try:
            settings = dict(json.loads(text))
        except (ValueError, TypeError):
            settings = {}
        return Keys(holder, int(leader.get("mod_revision", 0)), settings)

    def give_leader_key(self, member: str, seen: Keys) -> bool:
        """Only if it has not changed since. Deleting it would leave the choice to Patroni, which may find nobody."""
        lease = self._call("lease/grant", {"TTL": _LEASE_SECONDS})["ID"]
        key = _get_key("leader")
        compare = {"key": key, "target": "MOD", "mod_revision": seen.revision}
        put = {"request_put": {"key": key, "value": _encode(member), "lease": lease}}
        return bool(self._call("kv/txn", {"compare": [compare], "success": [put]}).get("succeeded"))

    def delete(self, name: str) -> None:
        self._call("kv/deleterange", {"key": _get_key(name)})

    def _call(self, method: str, request: Mapping[str, Any]) -> Any:
        """The etcd member in this cluster is asked first, and none in a cluster whose guard does not answer."""
        away, problems = self._peers.list_unreachable(_AWAY_SECONDS), []
        for host in (host for host, neighbour in list_etcd_hosts().items() if neighbour not in away):
            try:
                return self._call_host(host, method, request)
            except OSError as problem:
                self._token = ""  # a restored etcd does not answer to one of the earlier etcd
                problems.append(f"{host}: {problem}")
        raise ConnectionError(f"cannot call {method} of etcd: {'; '.join(problems)}")

    def _call_host(self, host: str, method: str, request: Mapping[str, Any]) -> Any:
        status, answer = send(host, f"/v3/{method}", request, self._token, 3.0)
        if 400 <= status < 500:  # a token has expired, or authentication was switched on or off
            tokens = (_log_in(host, each) for each in list_passwords("etcd"))
            self._token = next(filter(None, tokens), "")
            status, answer = send(host, f"/v3/{method}", request, self._token, 3.0)
        if status != 200:
            raise ConnectionError(answer.decode(errors="replace").strip())
        return json.loads(answer)
