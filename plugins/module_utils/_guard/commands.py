# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Run the commands that the playbooks execute in the container of a member.

The next version of the collection asks these Pods before it replaces them, so a command must keep its arguments.
Secrets come by standard input, because API servers log the command line.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from typing import Any
from urllib.parse import urlsplit

from . import places, tls
from .metrics import describe_archiving
from .passwords import list_passwords
from .patroni.patroni_api import make_authorization, reload
from .places import API_PORT, GUARD_SOCKET, HELD, HOLD_CHANNEL, HOLD_LOCK, HOLD_SECONDS, STOP, VOLUME
from .report import MemberReport, format_report

_REACH_SECONDS = 2.0
_BLOCKED_SECONDS = 5.0
_REPORT_TIMEOUTS = 2.5  # a whole report may take this many times the timeout of a single answer
_END_BLOCKERS = """
SELECT pg_terminate_backend(pid) FROM pg_stat_activity JOIN pg_roles ON pg_roles.oid = usesysid
WHERE pid = ANY (pg_blocking_pids(%s)) AND NOT rolsuper
"""
# Our statements only wait for the end of a transaction that has changed the same row of a catalog.
_LIST_PREPARED_BLOCKERS = """
SELECT p.database, p.transaction::text FROM pg_prepared_xacts p JOIN pg_roles ON rolname = owner
WHERE NOT rolsuper AND p.transaction IN (
  SELECT own.transactionid FROM pg_locks waiting
  JOIN pg_locks held ON held.transactionid = waiting.transactionid AND held.granted
  JOIN pg_locks own ON own.virtualtransaction = held.virtualtransaction
  WHERE waiting.pid = %s AND NOT waiting.granted)
"""
_LIST_REPLAYED = "SELECT application_name FROM pg_stat_replication WHERE usename = 'replicator' AND replay_lsn >= %s"
# Each user can take the advisory lock of the poolers, and all clients would then wait for that user.
_END_STRANGERS = (
    "SELECT pg_terminate_backend(pid) FROM pg_locks JOIN pg_stat_activity USING (pid) "  # noqa: S608 - constants
    f"WHERE locktype = 'advisory' AND classid::int8 << 32 | objid::int8 = {HOLD_LOCK} AND usename <> '{places.POOLER}'"
)


def _say(*words: object) -> None:
    """Print these words as one line, and flush the output."""
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


def _connect(seconds: int, **address: str) -> Any:
    """Connect to the local PostgreSQL as the superuser, with a timeout of ``seconds`` for each statement.

    Returns a connection of psycopg2 that commits each statement at once. ``address`` overrides its parameters, such as
    ``dbname``. Raises the errors of psycopg2.
    """
    import psycopg2  # the image has it, and the Ansible host does not

    own = {"host": str(places.TEMPORARY), "user": "postgres", "dbname": "postgres", "connect_timeout": min(seconds, 5)}
    # These win over what the owner of a database has set for it.
    options = f"-c statement_timeout={seconds}s -c search_path=pg_catalog -c client_encoding=UTF8 -c role=none"
    connection = psycopg2.connect(**own | address, options=options)
    connection.autocommit = True
    return connection


def _read_rows(connection: Any, statement: str) -> list[str]:
    """Run a statement, and return each of its rows as a line with spaces between the values.

    Invalid bytes are replaced, because a name that a team has chosen can have bytes that are not UTF-8.
    """
    from psycopg2.extensions import BYTES, register_type

    cursor = connection.cursor()
    register_type(BYTES, cursor)
    cursor.execute(statement)
    rows = cursor.fetchall() if cursor.description else ()
    return [
        " ".join(each.decode(errors="replace") if isinstance(each, bytes) else str(each) for each in row)
        for row in rows
    ]


def _connect_to_patroni(seconds: float) -> HTTPConnection:
    """Return an HTTPS connection to the local Patroni that does not check its certificate.

    The connection is only opened by the first request. ``seconds`` is its timeout.
    """
    return HTTPSConnection("127.0.0.1", API_PORT, timeout=seconds, context=tls.make_unverified_context())


def _get(path: str, seconds: float) -> str:
    """Return the first line of Patroni's answer for this path, or "" unless the status is 200.

    ``path`` has no leading slash. The path ``state`` is asked of the guard instead, and without the timeout
    ``seconds``. Raises OSError or HTTPException if there is no answer.
    """
    with closing(_connect_to_patroni(seconds)) as connection:
        if path == "state":
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.connect(str(GUARD_SOCKET))
        connection.request("GET", f"/{path}")
        response = connection.getresponse()
        return response.read().decode().partition("\n")[0] if response.status == HTTPStatus.OK else ""


def _reach(url: str) -> str:
    """Return ``yes`` if this URL gives any HTTP response, and raise the error of the connection otherwise.

    Nothing secret is sent, so the certificate is not checked.
    """
    parts = urlsplit(url)
    context = tls.make_unverified_context()
    connect = partial(HTTPSConnection, context=context) if parts.scheme == "https" else HTTPConnection
    with closing(connect(parts.netloc, timeout=_REACH_SECONDS)) as connection:
        connection.request("GET", parts.path)
        connection.getresponse()
    return "yes"


def _ask_all(questions: Mapping[str, Callable[[], str]], seconds: float) -> dict[str, str]:
    """Call all functions in parallel, and return by name the answers that arrive within ``seconds``.

    They run in parallel because some wait for etcd or for a lost cluster. A function that fails is left out.
    """
    answers = {}

    def ask(name: str) -> None:
        with suppress(OSError, HTTPException, ValueError):
            answers[name] = questions[name]()

    threads = [threading.Thread(target=ask, args=[name], daemon=True) for name in questions]
    end = time.monotonic() + seconds
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(0, end - time.monotonic()))
    return dict(answers)


def _describe_container() -> MemberReport:
    """Return a report with the facts of this container, such as its name, its free space and whether it is held.

    A member is held while a playbook keeps its server from starting. Neither Patroni nor PostgreSQL is asked.
    """
    names = {name.strip() for name in places.read_processes("comm").values()}
    is_held = STOP.exists()
    copy_error = ""
    with suppress(OSError):
        copy_error = places.COPY_ERROR.read_text()
    space = {}
    has_used_reserve = False
    with suppress(OSError):
        usage = shutil.disk_usage(VOLUME)
        space = {"free": usage.free, "capacity": usage.used + usage.free}
        has_used_reserve = places.USED_RESERVE.exists()
    return MemberReport(
        name=places.get_name(),
        definition=os.environ[places.DEFINITION_VARIABLE],
        is_refused=places.REFUSED in names,
        is_held=is_held,
        is_stopped=is_held and HELD in names and "postgres" not in names,
        segment=places.find_startup_segment(),
        copy_error=copy_error,
        space=space,
        has_used_reserve=has_used_reserve,
    )


def _read_state(seconds: float, apis: Mapping[str, str], peers: Mapping[str, str]) -> MemberReport:
    """Return a report with what Patroni and the guard say within ``seconds``, and with the container's facts.

    An answer that fails or comes too late is an empty text in the report. ``apis`` and ``peers`` map contexts and
    members to URLs. The report says which of those respond.
    """
    questions = {path: partial(_get, path, seconds) for path in ("patroni", "cluster", "config", "state")}
    questions |= {url: partial(_reach, url) for url in (*apis.values(), *peers.values())}
    answers = _ask_all(questions, seconds)
    return replace(
        _describe_container(),
        patroni=answers.get("patroni", ""),
        cluster=answers.get("cluster", ""),
        config=answers.get("config", ""),
        guard=answers.get("state", ""),
        reaches_apis={context: url in answers for context, url in apis.items()},
        reaches_peers={peer: url in answers for peer, url in peers.items()},
    )


def _query_until(end: float, queries: Mapping[str, str]) -> dict[str, str]:
    """Run SQL queries as the superuser, and return by name the value of each that has succeeded, as text.

    ``queries`` maps names to queries, each of which gets two seconds. A query that fails is left out, and so is one
    that has not ended at ``end``, a time of the monotonic clock. The result is empty if PostgreSQL accepts no
    connection.

    A server process that waits for its disk ignores ``statement_timeout``, so the client has to set the limit.
    """
    import psycopg2

    answers = {}

    def run_queries() -> None:
        with suppress(psycopg2.Error), closing(_connect(2)) as connection:
            for name, query in queries.items():
                with suppress(psycopg2.Error):
                    answers[name] = "".join(_read_rows(connection, query))

    thread = threading.Thread(target=run_queries, daemon=True)
    thread.start()
    thread.join(max(0, end - time.monotonic()))
    return answers.copy()


def _make_report(seconds: float, queries: Mapping[str, str]) -> MemberReport:
    """Return a report with the state of this member, and with the values of those SQL queries that succeed.

    Patroni and the guard get ``seconds`` for their answers, and the whole report gets 2.5 times as long. ``queries``
    maps names to queries, whose values the report has in ``answers``.
    """
    end = time.monotonic() + _REPORT_TIMEOUTS * seconds
    state = _read_state(seconds, {}, {})
    if not queries:
        return state
    return replace(state, answers=_query_until(end, queries))


def report(seconds: str, queries: str) -> None:
    """Print the report of this member.

    ``queries`` is a JSON object that maps names to SQL queries, each of which returns one value. Patroni and the guard
    get ``seconds`` for their answers. The caller must wait at least three times as long.
    """
    _say(format_report(_make_report(float(seconds), json.loads(queries))))


def _log_in(user: str, **address: Any) -> Any:
    """Connect to PostgreSQL as ``user``, trying its passwords in turn, and return the first connection that works.

    ``address`` has further parameters for psycopg2, such as ``host`` and ``port``. This uses the settings of a normal
    client, because PgBouncer refuses those of ``_connect``. Raises the error of psycopg2 if the last password fails
    too.
    """
    import psycopg2

    *first, last = list_passwords(user)
    for password in first:
        with suppress(psycopg2.OperationalError):
            return psycopg2.connect(user=user, password=password, connect_timeout=5, **address)
    return psycopg2.connect(user=user, password=last, connect_timeout=5, **address)


def _is_primary_behind(port: int) -> str:
    """Return ``yes`` if this port of the Service for clients leads to a primary, and "" otherwise."""
    import psycopg2

    host = places.get_host(places.get_database_name(places.get_name()))
    with (
        suppress(psycopg2.Error),
        closing(_log_in(places.REWINDER, host=host, port=port, dbname="postgres")) as connection,
    ):
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute("SELECT WHERE NOT pg_catalog.pg_is_in_recovery()")
        return "yes" if cursor.rowcount else ""
    return ""


def _find_open_ports(seconds: float) -> list[int]:
    """Return the ports on which a client in this cluster reaches the primary within ``seconds``.

    The ports that are tried are those of PostgreSQL and PgBouncer, in the Service for clients.
    """
    questions = {str(port): partial(_is_primary_behind, port) for port in (places.PORT, places.POOL_PORT)}
    return [int(port) for port, answer in _ask_all(questions, seconds).items() if answer]


def try_ports(seconds: str) -> None:
    """Print a report that only has the ports on which a client in this cluster reaches the primary in ``seconds``."""
    _say(format_report(MemberReport(open_ports=_find_open_ports(float(seconds)))))


def _read_certificates() -> list[str]:
    """Return the certificates that PostgreSQL and Patroni show, and those in the mounted files, in PEM.

    The files count too, because some programs read them again for each connection. A server that does not listen adds
    an empty text to the list. What cannot be read for another reason is left out.
    """
    found = []
    with suppress(OSError):  # a Secret is being replaced
        found += tls.read_all_certificates()
    for port in (places.PORT, API_PORT):
        with suppress(OSError):
            found.append(tls.read_shown(port))
    return found


def inspect(seconds: str, queries: str) -> None:
    """Print the report of this member with its open ports, its certificates and the state of archiving, for ``status``.

    Patroni and the guard get ``seconds`` for their answers. ``queries`` is a JSON object that maps names to SQL
    queries, whose values are in the report too. This is one command because starting a command in a Pod takes longer
    than any of these parts.
    """
    found = _make_report(float(seconds), json.loads(queries))
    found = replace(found, open_ports=_find_open_ports(_REACH_SECONDS), certificates=_read_certificates())
    if places.MEMBER_VARIABLE in os.environ:
        with suppress(OSError, ValueError):  # the notes are being written, or the volume has failed
            found = replace(found, archiving=json.dumps(describe_archiving()))
    _say(format_report(found))


def probe(*apis: str) -> None:
    """Print a report that also says which of the other members and of these API servers this member reaches.

    Each argument is the text ``CONTEXT,URL`` for one API server. Any HTTP response within two seconds counts.
    """
    servers = dict(each.split(",", 1) for each in apis)
    urls = {context: f"{url}/livez" for context, url in servers.items()}
    others = {*places.list_siblings(places.get_name())} - {places.get_name()}
    peers = {peer: f"https://{places.get_host(peer)}:{API_PORT}/liveness" for peer in others}
    _say(format_report(_read_state(_REACH_SECONDS, urls, peers)))


def _time_connection(target: str) -> str:
    """Open five TCP connections to ``HOST:PORT``, and return the microseconds of each, separated by spaces.

    The name is resolved before that, because DNS can take longer than the network, and clients seldom ask it. Raises
    OSError if the name is unknown, or if a connection fails or takes more than a second.
    """
    host, _colon, port = target.rpartition(":")
    address = socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM)[0][4]
    times = []
    for _attempt in range(5):
        began = time.monotonic()
        with socket.create_connection((str(address[0]), int(port)), 1.0):
            times.append(f"{1e6 * (time.monotonic() - began):.0f}")
    return " ".join(times)


def time_connections(*targets: str) -> None:
    """Print a line for each ``HOST:PORT`` that can be reached, with the microseconds of five TCP connects.

    A line begins with its target. A target is left out unless all five connections are made within two seconds.
    """
    for target, times in _ask_all({each: partial(_time_connection, each) for each in targets}, _REACH_SECONDS).items():
        _say(target, times)


def _end_blockers(pid: int) -> None:
    """End the sessions and prepared transactions that block the server process ``pid``, every five seconds.

    This never returns, and leaves superusers alone. A team can lock the row of its user or of a SQL database in an open
    transaction, and so keep a right or a password.
    """
    import psycopg2

    while True:
        time.sleep(_BLOCKED_SECONDS)
        with suppress(psycopg2.Error), closing(_connect(5)) as connection:
            cursor = connection.cursor()
            cursor.execute(_END_BLOCKERS, [pid])
            cursor.execute(_LIST_PREPARED_BLOCKERS, [pid])
            for database, transaction in cursor.fetchall():
                _roll_back_prepared(database, transaction)


def _roll_back_prepared(database: str, transaction: str) -> None:
    """Roll back a prepared transaction in the SQL database ``database``, if the transaction still exists.

    ``transaction`` is the numeric ID as text, and not the name. PostgreSQL only allows the rollback in the SQL database
    in which the transaction was prepared.
    """
    with closing(_connect(5, dbname=database)) as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT gid FROM pg_prepared_xacts WHERE transaction::text = %s", [transaction])
        for (name,) in cursor.fetchall():
            cursor.execute("ROLLBACK PREPARED %s", [name])


def run_sql(database: str = "postgres") -> None:
    """Run SQL statements as the superuser in this SQL database, and print nothing but their rows.

    The statements come from standard input, as one line with a JSON list. After an error, this prints the message of
    PostgreSQL without the statements, and exits with 1. In the SQL database ``postgres``, sessions of other users that
    block a statement are ended.
    """
    import psycopg2

    statements = json.loads(sys.stdin.readline())
    # libpq prints the warnings of a login there. The owner of a database can cause one, which would spoil the answer.
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stderr.fileno())
    try:
        with closing(_connect(30, dbname=database)) as connection:
            if database == "postgres":
                threading.Thread(target=_end_blockers, args=[connection.get_backend_pid()], daemon=True).start()
            for statement in statements:
                for line in _read_rows(connection, statement):
                    _say(line)
    except psycopg2.Error as problem:
        _say(": ".join(filter(None, [problem.diag.message_primary or str(problem), problem.diag.message_detail])))
        raise SystemExit(1) from None


def send(method: str, path: str, seconds: str) -> None:
    """Send a request to the local Patroni, with one line of standard input as its body.

    ``method`` is an HTTP method, and ``path`` has no leading slash. Prints the body of the response, and its HTTP
    status in the last line. Prints nothing if the connection fails, or times out after ``seconds``.
    """
    headers = {"Authorization": make_authorization()}
    with suppress(OSError, HTTPException):
        connection = _connect_to_patroni(float(seconds))
        connection.request(method, f"/{path}", sys.stdin.readline().encode(), headers)
        response = connection.getresponse()
        sys.stdout.write(f"{response.read().decode(errors='replace')}\n{response.status}")


def make_hold_command(*last: str) -> list[str]:
    """Return the words of a psql command that asks the poolers to pause, for a primary that is about to stop.

    Nothing is run here. The command notifies the poolers, and waits up to three seconds for the advisory lock that each
    releases when it has paused. It ends the sessions of other users with that lock. ``last`` are further SQL
    statements, which run at the end. psql is used because it starts fast.
    """
    statements = (
        f"SET statement_timeout = '{HOLD_SECONDS}s'; SET synchronous_commit = local; SET search_path = pg_catalog",
        f"SELECT pg_notify('{HOLD_CHANNEL}', '') WHERE NOT pg_is_in_recovery()",
        _END_STRANGERS,  # after the notification, because it reads shared catalogs, which each user can block
        f"SELECT pg_advisory_lock({HOLD_LOCK})",
        *last,
    )
    psql = ["psql", "-Xq", f"--output={os.devnull}", *(f"--command={each}" for each in statements)]
    return ["timeout", str(HOLD_SECONDS + 1), *psql]


def await_replay(seconds: float) -> bool:
    """Wait until both other members have replayed what this primary has now, and return whether they did in time.

    The result is also False if the local PostgreSQL does not answer, or is no primary.
    """
    import psycopg2

    end = time.monotonic() + seconds
    peers = {*places.list_siblings(places.get_name())} - {places.get_name()}
    with suppress(psycopg2.Error), closing(_connect(2)) as connection:
        cursor = connection.cursor()
        cursor.execute("SELECT pg_current_wal_flush_lsn()")
        position = cursor.fetchone()
        while time.monotonic() < end:
            cursor.execute(_LIST_REPLAYED, position)
            if peers <= {name for (name,) in cursor.fetchall()}:
                return True
            time.sleep(0.1)
    return False


def hold() -> None:
    """Ask the launcher to stop Patroni and PostgreSQL, and keep them stopped while the file ``STOP`` exists.

    This does not wait for the stop. See launcher.py.
    """
    STOP.touch()
    os.kill(1, signal.SIGUSR1)


def try_copy(primary: str) -> None:
    """Check that this member could copy the member ``primary``, by opening and closing a replication connection.

    Nothing is copied or printed. Raises the error of psycopg2 if the replicator cannot log in there.
    """
    _log_in("replicator", host=places.get_host(primary), replication="true").close()


def try_patroni() -> None:
    """Ask Patroni to reload, and exit with 1 if it refuses the present password of its API.

    A Patroni that does not answer is no failure.
    """
    with suppress(OSError):
        if reload() == HTTPStatus.UNAUTHORIZED:
            raise SystemExit(1)


COMMANDS: list[Callable[..., None]] = [
    report,
    try_ports,
    inspect,
    probe,
    run_sql,
    send,
    hold,
    try_copy,
    try_patroni,
    time_connections,
]

if __name__ == "__main__":
    {each.__name__: each for each in COMMANDS}[sys.argv[1]](*sys.argv[2:])
