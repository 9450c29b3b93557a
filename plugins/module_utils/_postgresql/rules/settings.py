# Private to this collection.
"""Render the configuration of Patroni, and compare it with the configuration that Patroni has.

"Settings" are Patroni's dynamic configuration, which is in the coordinator. The functions are pure.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import Any

from ..._guard.backup import recovery, wal
from ..._guard.commands import make_hold_command
from ..._guard.election import end_stream
from ..._guard.places import (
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
    NEXT_TIMELINE,
    PORT,
    STREAM_PASSWORD,
    TEMPORARY,
    make_standby_names,
)
from ..._kubeblocks.rules.agreement import make_id
from ..._report import DAY
from .programs import WRAPPERS, make_command

POSTGRESQL = "postgresql"  # name of the engine
ETCD_PORT = 2379
ARCHIVE_COMMAND = shlex.join(make_command(wal, "push", "%p"))
# PostgreSQL takes the exit code 1 for a file that is not in the archive, and stops the standby after the code 255.
# The trap also works if the shell cannot start a process, after which it would exit with 2.
_RESTORE_COMMAND = (
    f'test -e {NEXT_TIMELINE} || exit 1; trap "exit 255" EXIT; '
    f"{shlex.join(make_command(end_stream))} && trap - EXIT; exit 1"
)
# The parameters of a database with backups. Replicas archive too, because a lost primary may not have archived its
# last WAL. The timeout leaves 15 s for the upload, so that a commit is in the store within a minute.
ARCHIVING = {"archive_mode": "always", "archive_command": ARCHIVE_COMMAND, "archive_timeout": "45s"}
# The keys of Patroni's dynamic configuration that people may set. None of them runs a program or lets anybody in.
_LEFT_TO_PEOPLE = ("pause", "slots")
DECLARED = "declared"  # a key of our own, in each slot of Patroni's configuration that is in the inventory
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
    """Return Patroni's dynamic configuration, with these parameters of PostgreSQL in it.

    Patroni keeps this configuration in the coordinator. ``failover_seconds`` is the time without a response after which
    the guards give up a primary.
    """
    return {
        "ttl": 20,  # the shortest that Patroni allows
        "loop_wait": 2,
        "retry_timeout": 5,
        # The guards replace a primary that does not come up. Patroni would also kill a winner that still replays.
        "primary_start_timeout": DAY,
        # The guard compares the members. With Patroni's default, none would be a candidate during a large import.
        "maximum_lag_on_failover": 2**50,
        "member_slots_ttl": 30 * DAY,  # by default, a member cannot catch up after half an hour
        # Patroni would drop the slots of subscribers, even while they copy their tables for the first time.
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
    """Return the desired settings of Patroni that differ from the observed ones, with None for a surplus key.

    The keys ``pause`` and ``slots`` are left to people, and are ignored. The result is empty if nothing differs.
    Sections are compared key by key, so the result only has those keys of a section that differ.
    """
    return _select_different({name: each for name, each in observed.items() if name not in _LEFT_TO_PEOPLE}, desired)


def list_replacements(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> list[dict[str, Any]]:
    """Return the bodies of the PUT requests, in their order, that give Patroni the desired settings.

    The keys ``pause`` and ``slots`` keep their observed values. PUT is needed because a PATCH could not remove a key
    whose value is null.

    Patroni compares values as text, and does not save 20 in the place of "20" unless something else differs too. In
    that case, a first body has an additional key.
    """
    whole = {name: each for name, each in observed.items() if name in _LEFT_TO_PEOPLE} | dict(desired)
    return [whole | {"is_replaced": True}, whole] if _is_same_text(observed, whole) else [whole]


def _is_same_text(observed: Any, desired: Any) -> bool:
    """Return whether two configurations are equal when their values are compared as text, as Patroni does."""
    if isinstance(observed, dict) and isinstance(desired, dict):
        return observed.keys() == desired.keys() and all(_is_same_text(observed[key], desired[key]) for key in desired)
    return str(observed) == str(desired)


def _select_different(observed: Mapping[str, Any], desired: Mapping[str, Any]) -> dict[str, Any]:
    """Return the desired values that differ from the observed ones, with None for a key that is not desired.

    The values are compared as JSON, because 1.0 equals True for Python, but not for Patroni.
    """
    different: dict[str, Any] = dict.fromkeys(name for name in observed if name not in desired)
    for name, value in desired.items():
        if json.dumps(observed.get(name), sort_keys=True) != json.dumps(value, sort_keys=True):
            are_sections = isinstance(value, dict) and isinstance(observed.get(name), dict)
            different[name] = _select_different(observed[name], value) if are_sections else value
    return different


def list_foreign_settings(observed: Mapping[str, Any]) -> list[str]:
    """Return the names of Patroni's settings that differ from ours in a way that no inventory can ask for.

    These are all missing, changed or additional keys, except for the parameters, the failover time, ``pause`` and
    ``slots``. A name can have a section, as in ``postgresql.pg_hba``. An empty ``observed`` means that the settings are
    unknown, and gives an empty list.
    """
    own = make_settings(get_parameters(observed), observed.get(FAILOVER_SECONDS, 0))
    patch = make_patch(observed, own) if observed else {}
    below = [f"postgresql.{name}" for name in patch.pop("postgresql", {})]
    return sorted([*patch, *below])


def get_slots(settings: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the replication slots in Patroni's dynamic configuration, by name."""
    return _get_section(settings, "slots")


def list_declared_slots(settings: Mapping[str, Any]) -> list[str]:
    """Return the names of the slots in Patroni's dynamic configuration that have come from the inventory."""
    return [name for name in get_slots(settings) if DECLARED in _get_section(get_slots(settings), name)]


def get_parameters(settings: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the parameters of PostgreSQL in Patroni's dynamic configuration, by name."""
    return _get_section(_get_section(settings, "postgresql"), "parameters")


def _get_section(settings: Mapping[str, Any], name: str) -> Mapping[str, Any]:
    """Return a section of Patroni's settings, or an empty dictionary if it is missing or has another form.

    Patroni saves any JSON that it is given.
    """
    section = settings.get(name)
    return section if isinstance(section, dict) else {}


def make_settings_id(settings: Mapping[str, Any]) -> str:
    """Return a hash of the settings of Patroni that an inventory chooses: the parameters and the failover time.

    A parameter can contain a password, so ``status`` only gets this hash.
    """
    return make_id(json.dumps([get_parameters(settings), settings.get(FAILOVER_SECONDS)], sort_keys=True))


def make_bootstrap(settings: Mapping[str, Any], *, is_restored: bool) -> dict[str, Any]:
    """Return the section ``bootstrap`` of Patroni's file, which only counts when the database is created.

    ``settings`` is Patroni's first dynamic configuration, and goes under ``dcs``. With ``is_restored``, Patroni runs
    _guard/backup/recovery.py instead of ``initdb``.
    """
    if is_restored:
        method = {"command": shlex.join(make_command(recovery)), "no_params": True}
        return {"dcs": settings, "method": "restore", "restore": method}
    return {"dcs": settings, "initdb": [{"encoding": "UTF8"}, {"locale": "C.UTF-8"}, "data-checksums"]}


def make_configuration(version: int, pod: str) -> dict[str, Any]:
    """Return Patroni's configuration file without its section ``bootstrap``.

    This file wins over the settings in the coordinator. It is the same for all members, so ``pod`` can be any of them.
    """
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
            "recovery_conf": {"restore_command": _RESTORE_COMMAND},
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
    """Return a curl command that sends a request to the guard, from inside the container of its member.

    ``method`` and ``path`` are such as ``POST`` and ``promote``, without a leading slash. The command is a list of
    words, and is not run here. It fails unless the guard agrees.
    """
    options = ["-s", "--fail", "--noproxy", "*", "--unix-socket", str(GUARD_SOCKET), "--request", method]
    return ["curl", *options, f"http://guard/{path}"]


def get_programs(version: int) -> str:
    """Return the folder of the image that has the programs of this major version of PostgreSQL."""
    return f"/usr/lib/postgresql/{version}/bin"
