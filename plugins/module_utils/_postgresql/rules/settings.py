# Private to this collection.
"""The configuration of Patroni. Pure functions."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import Any

from ..._kubeblocks.rules.agreement import make_id
from ..._report import DAY
from ..pod import recovery, wal
from ..pod.commands import make_hold_command
from ..pod.places import (
    API_PORT,
    CA,
    CERTIFICATE,
    DATA,
    END_LOCK_WAITERS,
    ETCD_CA,
    ETCD_CLIENT,
    EXPORTER,
    FAILOVER_SECONDS,
    GUARD_SOCKET,
    KEY,
    PORT,
    STREAM_PASSWORD,
    TEMPORARY,
    make_standby_names,
)
from .programs import WRAPPERS, make_command

POSTGRESQL = "postgresql"  # name of the engine
ETCD_PORT = 2379
ARCHIVE_COMMAND = shlex.join(make_command(wal, "push", "%p"))
# With backups. Replicas archive too, because a primary that is lost may not have. The timeout leaves 15 s of a minute.
ARCHIVING = {"archive_mode": "always", "archive_command": ARCHIVE_COMMAND, "archive_timeout": "45s"}
# In Patroni's dynamic configuration. None of them runs a program or lets anybody in.
_LEFT_TO_PEOPLE = ("pause", "slots")
DECLARED = "declared"  # a key of our own in each of these slots that is in the inventory
FIXED_PARAMETERS = {
    "unix_socket_directories": str(TEMPORARY),
    "restart_after_crash": "off",  # each run of the server has to begin with the wrapper
    "ssl": "on",
    "ssl_cert_file": str(CERTIFICATE),
    "ssl_key_file": str(KEY),
}
ACCESS = [
    "local all all trust",
    "local replication all trust",  # only there does a standby say its timeline
    "hostssl replication all all scram-sha-256",
    f"hostssl postgres {EXPORTER} all scram-sha-256",
    f"hostssl all {EXPORTER} all reject",
    "hostssl all all all scram-sha-256",
]


def make_settings(parameters: Mapping[str, str], failover_seconds: int) -> dict[str, Any]:
    """Patroni's dynamic configuration, which is in etcd."""
    return {
        "ttl": 20,  # the shortest that Patroni allows
        "loop_wait": 2,
        "retry_timeout": 5,
        # The guards replace a primary that does not come up. Patroni would also kill a winner that still replays.
        "primary_start_timeout": DAY,
        # The guard compares the members. With the default, none would stand during a large import.
        "maximum_lag_on_failover": 2**50,
        "member_slots_ttl": 30 * DAY,  # by default, a member cannot catch up after half an hour
        # Patroni would drop those of subscribers, also in the middle of their first copy.
        "ignore_slots": [{"type": "logical"}],
        "synchronous_mode": False,  # with it, Patroni would change who confirms commits
        "failsafe_mode": True,
        FAILOVER_SECONDS: failover_seconds,
        "postgresql": {
            "use_pg_rewind": True,
            "remove_data_directory_on_rewind_failure": True,
            "use_slots": True,
            "parameters": dict(parameters),
        },
    }


def make_patch(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> dict[str, Any]:
    """What differs, besides what is left to people. Empty if nothing does."""
    return _select_different({name: each for name, each in observed.items() if name not in _LEFT_TO_PEOPLE}, desired)


def list_replacements(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> list[dict[str, Any]]:
    """The bodies for PUT, in their order. A PATCH could not remove a key whose value is null.

    Patroni compares values as text, and does not store 20 in the place of "20" unless something else differs too.
    """
    whole = {name: each for name, each in observed.items() if name in _LEFT_TO_PEOPLE} | dict(desired)
    return [whole | {"is_replaced": True}, whole] if _is_same_text(observed, whole) else [whole]


def _is_same_text(observed: Any, desired: Any) -> bool:
    if isinstance(observed, dict) and isinstance(desired, dict):
        return observed.keys() == desired.keys() and all(_is_same_text(observed[key], desired[key]) for key in desired)
    return str(observed) == str(desired)


def _select_different(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> dict[str, Any]:
    """None stands for a key that is not desired. As JSON, because 1.0 equals True for Python, and not for Patroni."""
    different: dict[str, Any] = dict.fromkeys(name for name in observed if name not in desired)
    for name, value in desired.items():
        if json.dumps(observed.get(name), sort_keys=True) != json.dumps(value, sort_keys=True):
            are_sections = isinstance(value, dict) and isinstance(observed.get(name), dict)
            different[name] = _select_different(observed[name], value) if are_sections else value
    return different


def list_foreign_settings(observed: Mapping[str, Any]) -> list[str]:
    """Those that no inventory can ask for. ``observed``: empty if it is unknown."""
    own = make_settings(get_parameters(observed), observed.get(FAILOVER_SECONDS, 0))
    patch = make_patch(observed, own) if observed else {}
    below = [f"postgresql.{name}" for name in patch.pop("postgresql", {})]
    return sorted([*patch, *below])


def get_slots(settings: Mapping[str, Any]) -> Mapping[str, Any]:
    return _get_section(settings, "slots")


def list_declared_slots(settings: Mapping[str, Any]) -> list[str]:
    return [name for name in get_slots(settings) if DECLARED in _get_section(get_slots(settings), name)]


def get_parameters(settings: Mapping[str, Any]) -> Mapping[str, Any]:
    return _get_section(_get_section(settings, "postgresql"), "parameters")


def _get_section(settings: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Empty if it has another form. Patroni stores any JSON."""
    section = settings.get(name)
    return section if isinstance(section, dict) else {}


def make_settings_id(settings: Mapping[str, Any]) -> str:
    """Of those that an inventory chooses. They can have a password, so status only gets this."""
    return make_id(json.dumps([get_parameters(settings), settings.get(FAILOVER_SECONDS)], sort_keys=True))


def make_bootstrap(settings: Mapping[str, Any], *, is_restored: bool) -> dict[str, Any]:
    """The part of Patroni's file that only counts when the database is created."""
    if is_restored:
        method = {"command": shlex.join(make_command(recovery)), "no_params": True}
        return {"dcs": settings, "method": "restore", "restore": method}
    return {"dcs": settings, "initdb": [{"encoding": "UTF8"}, {"locale": "C.UTF-8"}, "data-checksums"]}


def make_configuration(version: int, pod: str) -> dict[str, Any]:
    """The rest of that file, which wins over what is in etcd. ``pod``: any member."""
    verified = {"sslmode": "verify-full", "sslrootcert": str(CA)}
    return {
        "restapi": {
            "listen": f"0.0.0.0:{API_PORT}",
            "certfile": str(CERTIFICATE),
            "keyfile": str(KEY),
        },
        "ctl": {"cacert": str(CA)},
        "etcd3": {"protocol": "https", "cacert": str(ETCD_CA), "cert": str(ETCD_CLIENT)},
        "postgresql": {
            "authentication": dict.fromkeys(("superuser", "replication", "rewind"), verified),
            "pg_hba": ACCESS,
            "listen": f"0.0.0.0:{PORT}",
            "data_dir": str(DATA),
            "bin_dir": get_programs(version),
            "bin_name": WRAPPERS,
            "pgpass": str(STREAM_PASSWORD),  # without a password, Patroni only names it for the WAL receiver
            "pre_promote": shlex.join(make_guard_request("POST", "promote")),
            "before_stop": shlex.join(make_hold_command(END_LOCK_WAITERS)),
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "parameters": {
                **FIXED_PARAMETERS,
                "synchronous_standby_names": make_standby_names(pod),
            },
            "basebackup": [{"checkpoint": "fast"}],
        },
    }


def make_guard_request(method: str, path: str) -> list[str]:
    """A command for the container of a member. It fails unless the guard agrees."""
    options = ["-s", "--fail", "--noproxy", "*", "--unix-socket", str(GUARD_SOCKET), "--request", method]
    return ["curl", *options, f"http://guard/{path}"]


def get_programs(version: int) -> str:
    """Their folder in the image."""
    return f"/usr/lib/postgresql/{version}/bin"
