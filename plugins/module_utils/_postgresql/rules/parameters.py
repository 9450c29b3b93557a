# Private to this collection.
"""Compute the parameters of PostgreSQL, refuse harmful ones, and compare them with those in effect.

The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ..._kube.quantities import parse_size
from ..._kubeblocks.rules.agreement import make_id
from ..._report import format_size

# A parameter of our own, whose value shows which of the others a server has read.
LOADED = "kubeblocks.parameters"
STATISTICS = "pg_stat_statements"
# Extensions that only work if the library of their name is loaded when the server starts.
_PRELOADED = (
    *("citus", "timescaledb", "credcheck", "pg_auth_mon", "pg_cron", "pg_mon", "pg_qualstats", "pg_squeeze"),
    *("pg_stat_kcache", "pg_stat_monitor", "pg_tle", "pg_wait_sampling", "pgaudit", "pglogical", "set_user"),
)
# Parameter → the values with which no commit is lost.
SAFE_VALUES = {
    "fsync": ("on",),
    "full_page_writes": ("on",),
    "wal_log_hints": ("on",),
    "synchronous_commit": ("on", "remote_apply"),
}
# Parameter → the objects with which a server does not start if that is too low. The trial has none of them.
NEEDED_BY = {
    "max_prepared_transactions": "prepared transactions",
    "max_replication_slots": "replication slots",
    "wal_level": "logical replication slots",
}
# A standby does not start with less than its primary runs with. The values are Patroni's defaults.
_AT_LEAST_THE_PRIMARYS = {
    "max_connections": "100",
    "max_locks_per_transaction": "64",
    "max_prepared_transactions": "0",
    "max_wal_senders": "10",
    "max_worker_processes": "8",
}
_DEFAULTS = {
    **{name: values[0] for name, values in SAFE_VALUES.items()},
    **_AT_LEAST_THE_PRIMARYS,
    "max_connections": "200",  # with 100, the pools of two applications would not fit
    "superuser_reserved_connections": "5",  # Patroni, the guard and the playbooks need some of them too
    # Patroni passes these on the command line too, so PostgreSQL does not notice when one is removed.
    "wal_level": "replica",
    "max_replication_slots": "10",
    "track_commit_timestamp": "off",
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
# These say where the files are, whom a member follows, and how it is reached.
_RESERVED = re.compile(
    r"synchronous_standby_names|listen_addresses|port|hot_standby|unix_socket_\w+|cluster_name|data_directory"
    r"|restart_after_crash|ssl|ssl_(cert|key)_file"
    r"|(hba|ident|config|external_pid|promote_trigger)_file|include\w*|primary_\w+|kubeblocks\..*"
    r"|(restore|recovery_end|archive_cleanup)_command|recovery_(target\w*|min_apply_delay)"
)
_OFF = "0|no?|off?|f|fa|fal|false?"  # PostgreSQL accepts each prefix that is not ambiguous
# Parameter → the values that the trial accepts, because it has no replica, and what they would do.
_HARMFUL = {
    "allow_alter_system": (_OFF, "the guard could not set synchronous_standby_names"),
    "update_process_title": (_OFF, "repair could not see which WAL a starting member waits for"),
    "default_transaction_isolation": ("serializable", "replicas would answer no query, and elect no primary"),
    "wal_receiver_status_interval": (r"0+\s*[a-z]*", "replicas would not confirm commits in time"),
    "superuser_reserved_connections": ("0+", "clients could leave no connection for Patroni and the guard"),
}
_NAME = re.compile(r"[a-z_][a-z0-9_]*(\.[a-z_][a-z0-9_]*)*")
_SIZE = re.compile(r"([-+]?(?:0x[\da-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d\d?)?))\s*([kMGT]?B)?")
_MIB = 2**20
_UNITS = {"B": 1, "kB": 2**10, "MB": _MIB, "GB": 2**30, "TB": 2**40}
# Parameter → the bytes of a value without a unit.
_IN_MEMORY = {"shared_buffers": 8192, "work_mem": 1024, "maintenance_work_mem": 1024}
_ON_VOLUME = {"max_wal_size": _MIB, "min_wal_size": _MIB, "wal_keep_size": _MIB, "max_slot_wal_keep_size": _MIB}
_MOST = 0.75  # of the memory for one parameter, and of the volume for the WAL
# Values from these sources only hold for the session that asks.
_OF_SESSION = ("client", "user", "database", "database user", "global", "session", "override")
Problem = tuple[str, str, str]  # what is wrong, its impact, and its cure


def get_memory(resources: Mapping[str, Any]) -> int:
    """Return the bytes of memory that a member may use: its limit, or else its request, or else 0."""
    limit, request = (str((resources.get(kind) or {}).get("memory", "")) for kind in ("limits", "requests"))
    return parse_size(limit) or parse_size(request)


def make_parameters(
    requested: Mapping[str, Any], volume: int, memory: int, extensions: Collection[str] = ()
) -> dict[str, str]:
    """Return all parameters that the members get: the requested ones, and our defaults for the others.

    Some defaults are computed from ``volume`` and ``memory``, which are in bytes. A ``memory`` of 0 is unknown. The
    libraries that the ``extensions`` need are added to ``shared_preload_libraries``. The parameter LOADED gets a hash
    of all the others.
    """
    between_checkpoints = min(volume // 8, 16 * 2**30)
    sizes = {
        "max_wal_size": between_checkpoints,
        # To rewind a former primary, pg_rewind reads its WAL back to the last checkpoint before the failover.
        "wal_keep_size": between_checkpoints,
        "max_slot_wal_keep_size": volume // 4,  # without a limit, a member that is away fills the volumes of the others
    }
    if memory:
        sizes |= {"shared_buffers": memory // 4, "effective_cache_size": memory * 3 // 4}
        sizes |= {"maintenance_work_mem": min(memory // 16, 2**30)}
    parameters = _DEFAULTS | {name: f"{size // _MIB}MB" for name, size in sizes.items()} | _normalize(requested)
    parameters["shared_preload_libraries"] = _add_libraries(parameters.get("shared_preload_libraries", ""), extensions)
    return parameters | {LOADED: make_id(json.dumps(parameters, sort_keys=True))}


def _add_libraries(requested: str, extensions: Collection[str]) -> str:
    """Return ``shared_preload_libraries`` with pg_stat_statements and the libraries of these extensions.

    ``requested`` is the value from the inventory, whose libraries stay. It and the result are separated by commas. Only
    the extensions that must be preloaded add a library. citus must be the first library, and pg_stat_kcache must come
    after pg_stat_statements.
    """
    own = [name.strip() for name in requested.split(",") if name.strip()]
    libraries = dict.fromkeys([STATISTICS, *own, *(name for name in _PRELOADED if name in extensions)])
    return ", ".join(sorted(libraries, key=lambda name: name != "citus"))


def _normalize(parameters: Mapping[str, Any]) -> dict[str, str]:
    """Return parameters with their values as text, and their names in lower case, since PostgreSQL ignores case."""
    return {str(name).lower(): _format_value(value) for name, value in parameters.items()}


def _format_value(value: Any) -> str:
    """Return a value from the inventory as the text that PostgreSQL expects.

    YAML reads on and off as booleans, so booleans are turned back into these words. A list becomes its items, separated
    by commas.
    """
    if isinstance(value, bool):
        return "on" if value else "off"
    return ", ".join(map(_format_value, value)) if isinstance(value, list) else str(value)


def find_refused(requested: Mapping[str, Any]) -> Iterator[Problem]:
    """Yield a problem for each requested parameter that is malformed, reserved, unsafe or harmful.

    Examples are ``port``, which this collection sets, and ``fsync: off``. Each problem is a tuple of what is wrong, its
    impact and its cure. A trial would not find these problems, because PostgreSQL would accept the parameter, or could
    not even be asked about it.
    """
    names = [str(name).lower() for name in requested]
    for name, value in zip(names, requested.values(), strict=True):
        start = f"postgresql_parameters has {name!r}"
        text = _format_value(value)
        parts = value if isinstance(value, list) else [value]
        if not _NAME.fullmatch(name) or names.count(name) > 1:
            yield start, "this is not the name of a parameter, or it is there twice", "Correct it"
        elif _RESERVED.fullmatch(name):
            yield start, "this collection or Patroni sets it, and the members depend on that", "Remove it"
        elif text not in SAFE_VALUES.get(name, (text,)):
            yield start, "commits could be lost with this value", "Remove it"
        elif name in _HARMFUL and re.fullmatch(_HARMFUL[name][0], text.strip().lower()):
            yield start, _HARMFUL[name][1], "Remove it"
        elif not all(isinstance(part, (str, int, float)) for part in parts):
            yield start, "its value is not a text, a number or a list of these", 'For an empty text, write ""'
        elif not text.isprintable():
            yield start, "its value has a line break or a tab", "In YAML, begin a long value with >- instead of >"


def _parse_bytes(text: str, unit: int) -> int:
    """Return the bytes of a size such as ``128MB``, where a plain number counts in units of ``unit`` bytes.

    Returns 0 for a text that is no size, which the trial refuses later. A negative number, such as -1 for no limit,
    gives a negative result.
    """
    match = _SIZE.fullmatch(text.strip())
    if not match:
        return 0
    number = int(match[1], 16) if "x" in match[1] else float(match[1])
    return int(number * (_UNITS[match[2]] if match[2] else unit))


def select_too_large(parameters: Mapping[str, str], memory: int) -> dict[str, int]:
    """Return the memory parameters that need more than three quarters of ``memory``, each with its size.

    Only ``shared_buffers``, ``work_mem`` and ``maintenance_work_mem`` are checked, each by itself. The result is by
    name, and all sizes are in bytes. The result is empty if ``memory`` is 0, which means unknown.
    """
    sizes = {name: _parse_bytes(parameters.get(name, ""), unit) for name, unit in _IN_MEMORY.items()}
    return {name: size for name, size in sizes.items() if memory and size > _MOST * memory}


def find_misfits(parameters: Mapping[str, str], volume: int, memory: int) -> Iterator[Problem]:
    """Yield a problem for each way in which the parameters could exhaust a member's memory or fill its volume.

    The problems are a parameter that needs more than three quarters of the memory, WAL that may take more than three
    quarters of the volume, slots that keep WAL without a limit, and archiving with an empty command. ``parameters`` is
    a result of ``make_parameters``. ``volume`` and ``memory`` are in bytes.
    """
    for name, size in select_too_large(parameters, memory).items():
        message = f"{name} is {format_size(size)}, but a member has {format_size(memory)} of memory"
        yield message, "the members would be killed", "Lower it, or raise the limit in postgresql_resources"
    sizes = {name: _parse_bytes(parameters.get(name, ""), unit) for name, unit in _ON_VOLUME.items()}
    if sizes["max_slot_wal_keep_size"] < 0:
        yield "max_slot_wal_keep_size has no limit", "a member that is away would fill the other volumes", "Remove it"
    is_archiving = not re.fullmatch(_OFF, parameters["archive_mode"].strip().lower())
    if is_archiving and not (parameters["archive_command"].strip() or parameters.get("archive_library")):
        yield "archive_command is empty", "the WAL would be kept until the volumes are full", "Remove it"
    largest = sorted(_ON_VOLUME, key=sizes.__getitem__)[-2:]
    if (wal := sum(sizes[name] for name in largest)) > _MOST * volume:
        message = f"{' and '.join(largest)} allow {format_size(wal)} of WAL, but a volume has {format_size(volume)}"
        yield message, "the WAL would fill all three volumes", "Lower them, or raise postgresql_storage"


class Setting(NamedTuple):
    """Hold one parameter of a running server, from its row of pg_settings."""

    value: str
    context: str
    source: str
    file: str  # The configuration file from which the value was read.
    is_pending: bool  # A new value waits for a restart.


@dataclass(frozen=True)
class Differences:
    """List the parameters in which a running server differs from what it should run with."""

    restart: list[str] = field(default_factory=list)  # The parameters that a restart applies.
    # The parameters in restart that a standby only takes after its primary.
    lowered: list[str] = field(default_factory=list)
    # Name → why that parameter is not in effect, although it needs no restart.
    overridden: dict[str, str] = field(default_factory=dict)


def is_less(first: str, second: str) -> bool:
    """Return whether two values of parameters are both whole numbers, and the first is the lower one."""
    return all(re.fullmatch("[0-9]{1,18}", each) for each in (first, second)) and int(first) < int(second)


def compare(values: Mapping[str, str], running: Mapping[str, Setting]) -> Differences:
    """Return which parameters of a server wait for a restart, and which are overridden.

    ``values`` are the desired values, as the trial has shown them. ``running`` must be from a server that has already
    read these parameters. A value that only holds for the asking session is ignored. A desired parameter that the
    server does not know counts as waiting for a restart, and so does a pending parameter that ``values`` lacks.
    """
    found = Differences([name for name, each in running.items() if each.is_pending and name not in values])
    for name, value in values.items():
        setting = running.get(name)
        if setting is None:
            found.restart.append(name)  # it belongs to a library that the server has not loaded yet
        elif setting.value == value or setting.source in _OF_SESSION:
            continue
        elif setting.file.endswith("postgresql.auto.conf") and not setting.is_pending:
            found.overridden[name] = f"ALTER SYSTEM has set it. Run ALTER SYSTEM RESET {name} there"
        elif setting.context == "postmaster" or setting.source == "command line":
            found.restart.append(name)
            if name in _AT_LEAST_THE_PRIMARYS and is_less(value, setting.value):
                found.lowered.append(name)
        else:
            found.overridden[name] = "it has another value. Check the log of this Pod"
    return found
