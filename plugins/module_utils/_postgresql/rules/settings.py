# Private to this collection.
"""The configuration of Patroni. Pure functions."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from ..._report import DAY

POSTGRESQL = "postgresql"  # name of the engine
MEMBERS = 3
PORT, API_PORT, ETCD_PORT = 5432, 8008, 2379
TEMPORARY = "/tmp"  # noqa: S108 - in a container
VOLUME = "/home/postgres/pgdata"
# On these depends that no commit is lost.
SAFETY = {
    "synchronous_mode": "quorum",
    "synchronous_mode_strict": True,
    "synchronous_node_count": 1,
    "check_timeline": True,
    "failsafe_mode": True,
}
_FIXED_PARAMETERS = {"fsync": "on", "full_page_writes": "on", "wal_log_hints": "on"}
_OF_PATRONI = ("synchronous_standby_names", "listen_addresses", "port", "hot_standby", "unix_socket_directories")
_PARAMETERS = {
    "synchronous_commit": "on",
    # PostgreSQL waits this long for a lost member before it stops, or connects to another one.
    "wal_sender_timeout": "5s",
    "wal_receiver_timeout": "5s",
    "wal_retrieve_retry_interval": "200ms",  # a new primary cannot commit before a replica has connected
    "archive_mode": "on",  # a later change would need a restart
    "archive_command": "/bin/true",
}
_ACCESS = [
    "local all all trust",
    "local replication all trust",  # for check_timeline. Without it, every switchover is refused
    "host replication replicator all scram-sha-256",
    "host all all all scram-sha-256",
]


def make_settings(parameters: Mapping[str, Any], volume_bytes: int) -> dict[str, Any]:
    """Patroni's dynamic configuration, which is in etcd. ``parameters``: the user's, for PostgreSQL."""
    # For a member that is away. Without a limit, it would fill the volumes of the others.
    kept = {"max_slot_wal_keep_size": f"{volume_bytes // 4 // 2**20}MB"}
    return {
        "ttl": 20,  # the shortest that Patroni allows
        "loop_wait": 5,
        "retry_timeout": 5,
        "primary_start_timeout": 20,
        # The quorum has all commits. With the default, nobody would be promoted during a large import.
        "maximum_lag_on_failover": 2**50,
        "member_slots_ttl": 30 * DAY,  # by default, a member cannot catch up after half an hour
        **SAFETY,
        "postgresql": {
            "use_pg_rewind": True,
            "remove_data_directory_on_rewind_failure": True,
            "use_slots": True,
            "parameters": _PARAMETERS | kept | _normalize(parameters) | _FIXED_PARAMETERS,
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
    allowed: dict[str, tuple[str, ...]] = dict.fromkeys(_OF_PATRONI, ())
    allowed |= {name: (value,) for name, value in _FIXED_PARAMETERS.items()}
    allowed["synchronous_commit"] = ("on", "remote_apply")
    return [name for name, value in _normalize(parameters).items() if value not in allowed.get(name, (value,))]


def find_unsafe_settings(settings: Mapping[str, Any]) -> list[str]:
    """The same for a whole dynamic configuration."""
    names = [name for name, value in SAFETY.items() if settings.get(name) != value]
    return names + find_unsafe_parameters(settings.get("postgresql", {}).get("parameters", {}))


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


def make_file(version: int, settings: Mapping[str, Any]) -> str:
    """Patroni's configuration file. The ``settings`` in it only count when the database is created."""
    initdb = [{"encoding": "UTF8"}, {"locale": "C.UTF-8"}, "data-checksums"]
    content = {
        "bootstrap": {"dcs": settings, "initdb": initdb},
        "restapi": {"listen": f"0.0.0.0:{API_PORT}", "request_queue_size": 64},  # all proxies may ask at once
        "postgresql": {
            "listen": f"0.0.0.0:{PORT}",
            "data_dir": f"{VOLUME}/pgroot/data",
            "bin_dir": get_programs(version),
            "pgpass": f"{TEMPORARY}/pgpass",
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "parameters": {"unix_socket_directories": TEMPORARY},
            "basebackup": [{"checkpoint": "fast"}],
        },
    }
    return json.dumps(content).replace("$", "\\u0024")  # Kubernetes would replace $(NAME) and $$


def get_programs(version: int) -> str:
    """Their folder in the image."""
    return f"/usr/lib/postgresql/{version}/bin"
