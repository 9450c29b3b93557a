# Private to this collection.
"""Run commands in the Pod of a member that ask or instruct its Patroni, its guard and its PostgreSQL.

Each command goes through the API server of the member's own cluster. An argument ``timeout`` is the seconds that
Patroni and the guard get for their answers, and the whole command may take several times as long.
"""

from __future__ import annotations

import json
import re
import statistics
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from .._guard import commands, volume
from .._guard.places import DISMISSED, STOP
from .._guard.report import MemberReport, VersionError, read_report
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.networks import format_host_port
from .._kube.parallel import query_all
from .._kube.probe_pod import parse_connect_times
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.engine import Target, Times
from .._kubeblocks.rules.members import MemberState
from .._report import make_line
from .rules.accounts import READ_ROLES
from .rules.backups import READ_ARCHIVING
from .rules.changes import READ_SETTINGS
from .rules.members import Report, list_closed_ports, parse_report, parse_state
from .rules.parameters import SAFE_VALUES
from .rules.programs import make_command
from .rules.settings import ARCHIVE_COMMAND, POSTGRESQL, make_guard_request

_READ_SECONDS = 4.0
_WRITE_SECONDS = 60.0
_CHECKPOINT_SECONDS = 300
_QUERY_CANCELED = "57014"  # the SQLSTATE after statement_timeout
# A parameter that waits for a restart counts as an error in pg_file_settings. pg_stat_archiver does not count an
# archive_command that hangs, is killed, or is not found. rules/backups.py checks our own archive_command.
_SERVER_QUERY = f"""
SELECT jsonb_build_object(
  'settings', (SELECT jsonb_object_agg(name, setting) FROM pg_settings
    WHERE name = ANY ('{{{",".join([*SAFE_VALUES, "synchronous_standby_names"])}}}')),
  'errors', (SELECT jsonb_agg(coalesce(name, error || ' in line ' || sourceline, error)) FROM pg_file_settings
    WHERE error IS NOT NULL AND coalesce(name, '') NOT IN (SELECT name FROM pg_settings WHERE pending_restart)),
  'lsn', CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0',
  'is_read_only', strpos(pg_read_file('postmaster.opts'), '--default_transaction_read_only=on') > 0,
  'cannot_archive', NOT pg_is_in_recovery() AND current_setting('archive_command') <> '{ARCHIVE_COMMAND}'
    AND EXISTS (SELECT FROM pg_ls_archive_statusdir()
      WHERE name LIKE '%.ready' AND modification < now() - interval '1 min'),
  'has_bad_pages', EXISTS (SELECT FROM pg_stat_database WHERE checksum_failures > 0),
  'in_use', jsonb_build_object(
    'max_prepared_transactions', (SELECT count(*) FROM pg_prepared_xacts),
    'max_replication_slots', (SELECT count(*) FROM pg_replication_slots),
    'wal_level', (SELECT count(*) FROM pg_replication_slots WHERE slot_type = 'logical')),
  'slots', (SELECT jsonb_object_agg(slot_name, ARRAY[coalesce(database, ''), coalesce(plugin, '')])
    FROM pg_replication_slots WHERE NOT temporary AND wal_status IS DISTINCT FROM 'lost'),
  'has_lost_slot', EXISTS (SELECT FROM pg_replication_slots WHERE wal_status = 'lost' AND slot_type = 'physical'))::text
"""  # noqa: S608 - constants
_SIZE_QUERY = "SELECT sum(pg_database_size(oid)) FROM pg_database"


def read_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
    """Ask one member for its state, and return it, or None if neither its Patroni nor its guard responds yet.

    The state has the role, the health, the sizes and the ``report`` of the member. ``timeout`` is the seconds for one
    answer. Raises ApiError.
    """
    queries = {"server": _SERVER_QUERY, "size": _SIZE_QUERY}
    return parse_state(pod, _read(client, namespace, pod, timeout, queries))


def describe_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberReport:
    """Ask a member for its report with the parameters and the roles of its server, and return it uninterpreted.

    The report is empty if the member prints no valid one. Never print the report, because it has the verifiers of
    passwords. Raises ApiError.
    """
    queries = {"server": _SERVER_QUERY, "settings": READ_SETTINGS, "roles": READ_ROLES}
    return _read(client, namespace, pod, timeout, queries)


def inspect_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
    """Return the state of one member with all that ``status`` needs, or None if the member does not respond yet.

    That includes its roles, the open ports of its proxies, its certificates and its backups. Raises ApiError.
    """
    queries = {"server": _SERVER_QUERY, "size": _SIZE_QUERY, "roles": READ_ROLES, "archives": READ_ARCHIVING}
    command = _make_command(commands.inspect, f"{timeout:g}", json.dumps(queries))
    return parse_state(pod, _ask(client, namespace, pod, command, 4 * timeout))


def try_ports(client: Client, namespace: str, pod: str) -> list[int]:
    """Let a member try to reach the primary through the proxies of its cluster, and return the ports that fail.

    The ports 5432 and 6432 are tried. Both count as failed if the member prints no valid report. Raises ApiError.
    """
    command = _make_command(commands.try_ports, f"{_READ_SECONDS:g}")
    return list_closed_ports(_ask(client, namespace, pod, command, 4 * _READ_SECONDS))


def time_addresses(client: Client, namespace: str, pod: str, targets: Sequence[Target], seconds: float) -> Times:
    """Measure how long a member takes to open a TCP connection to each target.

    Each target has a ``host`` and a ``port``. Returns the median in milliseconds by ``host:port``, with None for a
    target that was not reached. The result is empty if the command fails, as it does in a Pod that is too old for it.
    ``seconds`` is the timeout. Raises ApiError.
    """
    names = [*map(format_host_port, targets)]
    code, output = client.execute(namespace, pod, POSTGRESQL, _make_command(commands.time_connections, *names), seconds)
    times = {} if code else parse_connect_times(output, names)
    return {name: statistics.median(each) if each else None for name, each in times.items()}


def read_reports(clients: Mapping[str, Client], database: Database, *, asks_server: bool = False) -> dict[str, Report]:
    """Ask the members in these clusters at the same time, and return the reports of those that respond, by Pod.

    Only Patroni and the guard are asked, unless ``asks_server`` is set. A member that cannot be asked raises no error.
    """
    queries = {"server": _SERVER_QUERY} if asks_server else {}

    def query(pod: str) -> Report | None:
        client = clients[database.get_context(pod)]
        return parse_report(pod, _read(client, database.namespace, pod, _READ_SECONDS, queries))

    pods = [pod for pod in database.pods if database.get_context(pod) in clients]
    return {pod: report for pod, report in query_all(pods, query, 3 * _READ_SECONDS)[0].items() if report}


def _make_command(function: Callable[..., None], *arguments: str) -> list[str]:
    """Return the command that runs a function of _guard/commands.py in the container of a member."""
    return make_command(commands, function.__name__, *arguments)


def _read(client: Client, namespace: str, pod: str, timeout: float, queries: Mapping[str, str]) -> MemberReport:
    """Ask a member for its report, and let it run these SQL ``queries``, which are by name.

    The report has the value of each query that has succeeded in ``answers``, and is empty if the member prints no valid
    one. ``timeout`` is the seconds for one answer. Raises ApiError.
    """
    command = _make_command(commands.report, f"{timeout:g}", json.dumps(queries))
    return _ask(client, namespace, pod, command, 3 * timeout)


def _ask(client: Client, namespace: str, pod: str, command: Sequence[str], seconds: float) -> MemberReport:
    """Run a command that prints a report in a member, and return that report, or an empty one if it is invalid.

    Raises ApiError, also if the report has another version.
    """
    output = client.execute(namespace, pod, POSTGRESQL, command, seconds)[1]
    try:
        return read_report(output) or MemberReport()
    except VersionError as problem:
        hint = "Use the version of this collection that has last run site."
        raise ApiError(client.context, "ask", f"Pod {namespace}/{pod}", str(problem), hint=hint) from problem


def make_probe(apis: Mapping[str, str]) -> list[str]:
    """Return the command with which a member reports its state, and which members and API servers it reaches.

    ``apis`` maps contexts to the URLs of their API servers.
    """
    return _make_command(commands.probe, *(f"{context},{server}" for context, server in apis.items()))


def send(client: Client, namespace: str, pod: str, request: str, body: Mapping[str, Any]) -> None:
    """Send a request with a JSON body to the REST API of a member's Patroni.

    ``request`` is the method and the path, such as ``PATCH config``. Raises ApiError unless Patroni accepts the
    request.
    """
    command = _make_command(commands.send, *request.split(), f"{_WRITE_SECONDS:g}")
    output = client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS + 10, f"{json.dumps(body)}\n")[1]
    text, _newline, status = output.rpartition("\n")
    if status not in ("200", "202"):
        target = f"Patroni in Pod {namespace}/{pod}"
        reason = make_line(text) or "it does not respond"
        raise ApiError(client.context, f"send {request} to", target, reason, hint="Check the log of this Pod.")


def make_checkpoint(client: Client, namespace: str, pod: str) -> None:
    """Let a primary write its changed pages to disk, before a request to Patroni that stops this primary.

    Patroni makes a checkpoint too, but it has no time limit for that, and the stop cannot be cancelled once that
    checkpoint has begun. After this one, it has little to write. Raises ApiError after five minutes, or if the Pod
    cannot be reached. A checkpoint that fails is no error: a primary that lets nobody log in must still hand over.
    """
    # In a roll, the primary still has the programs of the previous version. psql is in each Pod.
    statements = [f"SET statement_timeout = '{_CHECKPOINT_SECONDS}s'", "CHECKPOINT"]
    options = [f"--command={statement}" for statement in statements]
    command = ["psql", "-Xq", "--set=VERBOSITY=sqlstate", *options, "connect_timeout=5"]
    if _QUERY_CANCELED in client.execute(namespace, pod, POSTGRESQL, command, _CHECKPOINT_SECONDS + 30)[1].split():
        reason = f"it has not ended within {_CHECKPOINT_SECONDS} s"
        hint = "The primary was not stopped. Check its disk, and run again."
        raise ApiError(client.context, "make a checkpoint in", f"Pod {namespace}/{pod}", reason, hint=hint)


def tell_guard(client: Client, namespace: str, pod: str, path: str) -> None:
    """Send a POST request to the guard of a member, and raise ApiError if it refuses or does not respond.

    _guard/daemon.py lists the paths, such as ``cancel-switchover``.
    """
    command = [*make_guard_request("POST", path), "--max-time", f"{_WRITE_SECONDS:g}"]
    if client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS + 10)[0]:
        target = f"the guard in Pod {namespace}/{pod}"
        reason = "it refuses, or does not respond"
        raise ApiError(client.context, f"send {path} to", target, reason, hint="Check the log of this Pod.")


def run_sql(client: Client, namespace: str, pod: str, statements: Sequence[str], database: str = "") -> str:
    """Run statements as the superuser in one session of a member, and return their rows as text, one in each line.

    An empty ``database`` means the SQL database postgres. Never print the result, because it can have secrets. Raises
    ApiError at the first statement that fails.
    """
    command = _make_command(commands.run_sql, *([] if database in ("", "postgres") else [database]))
    return _run(client, namespace, pod, "run SQL", command, f"{json.dumps(statements)}\n")


def hold(client: Client, namespace: str, pod: str) -> None:
    """Tell a member to stop its server, and not to start it again before ``release`` or a new Pod.

    This does not wait until the server has stopped. Raises ApiError.
    """
    _run(client, namespace, pod, "stop PostgreSQL", _make_command(commands.hold))


def dismiss(client: Client, namespace: str, pod: str) -> None:
    """Let this member stop without waiting for its turn, if its Pod is being deleted or will be within a minute.

    This only creates a file in the member's container, and stops nothing by itself. An ApiError is ignored.
    """
    with suppress(ApiError):  # a container that does not run does not wait either
        _run(client, namespace, pod, "dismiss PostgreSQL", ["touch", str(DISMISSED)])


def release(client: Client, namespace: str, pod: str) -> None:
    """Allow the server of a member to start again after ``hold``.

    Raises ApiError.
    """
    _run(client, namespace, pod, "start PostgreSQL", ["rm", "-f", str(STOP)])


def change_volume(client: Client, namespace: str, pod: str, command: str) -> None:
    """Delete the data of a member, or free or renew the reserve on its volume, as ``command`` says.

    ``command`` is ``delete-data``, ``use-reserve`` or ``renew-reserve``. The server starts read-only after
    ``use-reserve``, until ``renew-reserve``. For the first two, ``hold`` must have stopped the member. Raises ApiError
    if the command fails.
    """
    _run(client, namespace, pod, command.replace("-", " "), make_command(volume, command))


def find_own_transactions(client: Client, namespace: str, pod: str, primary: Report) -> str:
    """Return the WAL position after which this stopped member has transactions that the primary lacks.

    The position is ``TIMELINE.LSN``, such as ``3.5000A28``. Returns an empty string if the member has no such
    transactions, and ``unknown`` if its WAL cannot be read. Raises ApiError.
    """
    history = json.dumps([primary.timeline, primary.guard.forks if primary.guard else []])
    command = make_command(volume, "find-own-transactions", history)
    answer = client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS)[1].strip()
    if answer == "none":
        return ""
    return answer if re.fullmatch(r"\d{1,10}\.[0-9A-F]{1,16}", answer) else "unknown"


def may_copy(client: Client, namespace: str, pod: str, primary: str) -> bool:
    """Try from the member ``pod`` to connect to the member ``primary`` for replication, and return whether that works.

    Raises ApiError if the member cannot be asked.
    """
    command = _make_command(commands.try_copy, primary)
    return client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS)[0] == 0


def _run(client: Client, namespace: str, pod: str, verb: str, command: Sequence[str], stdin: str = "") -> str:
    """Run a command in a member and return its output, or raise ApiError with ``verb`` in the message if it fails.

    ``command`` begins with the program, and gets a minute. ``verb`` is a phrase for the action, such as ``run SQL``.
    """
    code, output = client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS, stdin)
    if code:
        reason = make_line(output) or f"exit code {code}"
        raise ApiError(client.context, f"{verb} in", f"Pod {namespace}/{pod}", reason, hint="Check its log.")
    return output
