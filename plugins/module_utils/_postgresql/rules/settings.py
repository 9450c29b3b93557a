# Private to this collection.
"""The configuration of Patroni. Pure functions."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import Any

from ..._report import DAY
from ..pod.places import (
    API_PORT,
    DATA,
    FAILOVER_SECONDS,
    GUARD_SOCKET,
    PORT,
    STREAM_PASSWORD,
    TEMPORARY,
    make_standby_names,
)
from .programs import WRAPPERS

POSTGRESQL = "postgresql"  # name of the engine
ETCD_PORT = 2379
# Parameter → the values with which no commit is lost.
SAFE_VALUES = {
    "fsync": ("on",),
    "full_page_writes": ("on",),
    "wal_log_hints": ("on",),
    "synchronous_commit": ("on", "remote_apply"),
}
_OF_PATRONI = ("synchronous_standby_names", "listen_addresses", "port", "hot_standby", "unix_socket_directories")
_PARAMETERS = {
    **{name: values[0] for name, values in SAFE_VALUES.items()},
    # PostgreSQL waits this long for a lost member before it stops, or connects to another one.
    "wal_sender_timeout": "5s",
    "wal_receiver_timeout": "5s",
    "wal_retrieve_retry_interval": "200ms",  # a new primary cannot commit before a replica has connected
    # The sessions of a lost cluster end within a minute, and their locks with them. By default that takes two hours.
    "tcp_keepalives_idle": "20",
    "tcp_keepalives_interval": "5",
    "tcp_keepalives_count": "4",
    "tcp_user_timeout": "40s",
    "client_connection_check_interval": "5s",
    "archive_mode": "on",  # a later change would need a restart
    "archive_command": "/bin/true",
}
_ACCESS = [
    "local all all trust",
    "local replication all trust",  # only there does a standby say its timeline
    "host replication replicator all scram-sha-256",
    "host all all all scram-sha-256",
]


def make_settings(parameters: Mapping[str, Any], volume_bytes: int, failover_seconds: int) -> dict[str, Any]:
    """Patroni's dynamic configuration, which is in etcd. ``parameters``: the user's, for PostgreSQL."""
    # For a member that is away. Without a limit, it would fill the volumes of the others.
    kept = {"max_slot_wal_keep_size": f"{volume_bytes // 4 // 2**20}MB"}
    return {
        "ttl": 20,  # the shortest that Patroni allows
        "loop_wait": 2,
        "retry_timeout": 5,
        "primary_start_timeout": 20,
        # The guard compares the members. With the default, none would stand during a large import.
        "maximum_lag_on_failover": 2**50,
        "member_slots_ttl": 30 * DAY,  # by default, a member cannot catch up after half an hour
        "synchronous_mode": False,  # with it, Patroni would change who confirms commits
        "failsafe_mode": True,
        FAILOVER_SECONDS: failover_seconds,
        "postgresql": {
            "use_pg_rewind": True,
            "remove_data_directory_on_rewind_failure": True,
            "use_slots": True,
            "parameters": _PARAMETERS | kept | _normalize(parameters),
            "pg_hba": _ACCESS,
        },
    }


def _normalize(parameters: Mapping[str, Any]) -> dict[str, str]:
    """PostgreSQL ignores the case of names. YAML reads on and off as booleans."""
    return {
        name.lower(): ("on" if value else "off") if isinstance(value, bool) else str(value)
        for name, value in parameters.items()
    }


def find_unsafe_parameters(parameters: Mapping[str, Any]) -> list[str]:
    """Those with which commits could be lost, or that Patroni sets itself."""
    allowed = {**dict.fromkeys(_OF_PATRONI, ()), **SAFE_VALUES}
    return [name for name, value in _normalize(parameters).items() if value not in allowed.get(name, (value,))]


def make_patch(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> dict[str, Any]:
    """For Patroni's API. Empty if nothing differs. Other parameters are removed, and other settings stay."""
    others = observed.get("postgresql", {}).get("parameters", {}).keys() - desired["postgresql"]["parameters"].keys()
    patch = _select_different(observed, desired)
    if others:
        patch.setdefault("postgresql", {}).setdefault("parameters", {}).update(dict.fromkeys(sorted(others)))
    return patch


def _select_different(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> dict[str, Any]:
    different = {
        name: _select_different(observed.get(name) or {}, value) if isinstance(value, dict) else value
        for name, value in desired.items()
        if observed.get(name) != value
    }
    return {name: value for name, value in different.items() if value != {}}


def make_file(version: int, settings: Mapping[str, Any], pod: str) -> str:
    """Patroni's configuration file, which wins over what is in etcd. The ``settings`` in it only count when the
    database is created. ``pod``: any member."""
    initdb = [{"encoding": "UTF8"}, {"locale": "C.UTF-8"}, "data-checksums"]
    content = {
        "bootstrap": {"dcs": settings, "initdb": initdb},
        "restapi": {"listen": f"0.0.0.0:{API_PORT}", "request_queue_size": 64},  # all proxies may ask at once
        "postgresql": {
            "listen": f"0.0.0.0:{PORT}",
            "data_dir": str(DATA),
            "bin_dir": get_programs(version),
            "bin_name": WRAPPERS,
            "pgpass": str(STREAM_PASSWORD),  # without a password, Patroni only names it for the WAL receiver
            "pre_promote": shlex.join(make_guard_request("POST", "promote")),
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "parameters": {
                "unix_socket_directories": str(TEMPORARY),
                "synchronous_standby_names": make_standby_names(pod),
            },
            "basebackup": [{"checkpoint": "fast"}],
        },
    }
    return json.dumps(content).replace("$", "\\u0024")  # Kubernetes would replace $(NAME) and $$


def make_guard_request(method: str, path: str) -> list[str]:
    """A command for the container of a member. It fails unless the guard agrees."""
    options = ["-s", "--fail", "--noproxy", "*", "--unix-socket", str(GUARD_SOCKET), "--request", method]
    return ["curl", *options, f"http://guard/{path}"]


def get_programs(version: int) -> str:
    """Their folder in the image."""
    return f"/usr/lib/postgresql/{version}/bin"
