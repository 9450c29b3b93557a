# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Run PgBouncer, and hold back its transactions while the primary stops on purpose.

This program is the first process in the container of PgBouncer. It keeps a shared advisory lock on the primary. Before
the primary stops, it sends a notification and waits for that lock: see ``make_hold_command`` in commands.py. So nobody
needs to know where the poolers are, and no pooler stays paused.
"""

from __future__ import annotations

import os
import select
import signal
import socket
import subprocess
import threading
import time
from contextlib import closing, suppress
from ipaddress import IPv4Address
from typing import Any

from ..files import allow_many_files, write_file
from ..passwords import choose_password, get_password
from ..places import (
    CA,
    CERTIFICATE,
    HOLD_CHANNEL,
    HOLD_LOCK,
    HOLD_SECONDS,
    PEERS_VARIABLE,
    POOL_PORT,
    POOL_SETTINGS,
    POOL_SIZE,
    POOL_USERS,
    POOLER,
    PORT,
    PROGRAMS,
    TEMPORARY,
)
from .cancel_relays import MOST_REQUESTS, Relays, get_folder

_PAUSE_SECONDS = 10.0  # at most until the primary stops, and again until there is a new one
_LEAVE_SECONDS = 3.0  # in which the Service stops sending clients to a Pod that is being deleted
_MAX_PEER_ID = 16383
# The user postgres has the ID 10. The view with the names reads shared catalogs, which each user can block.
_IS_SUPERUSER = "SELECT FROM pg_stat_get_activity(NULL) WHERE pid = ANY (%s) AND usesysid = 10"


def _try_connection(password: str) -> Any:
    """Connect to the primary through the HAProxy of this Pod, and return the connection, or None if that fails."""
    import psycopg2  # the image has it, and the Ansible host does not

    address = f"host=127.0.0.1 port={PORT} dbname=postgres user={POOLER} connect_timeout=3"
    with suppress(psycopg2.Error):
        options = "-c search_path=pg_catalog -c idle_session_timeout=0"
        connection = psycopg2.connect(address, password=password, options=options)
        connection.autocommit = True
        return connection
    return None


def _connect(seconds: float) -> Any:
    """Return a connection to the primary, or None if all attempts within ``seconds`` have failed."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        with suppress(OSError):  # its Secret is just being replaced
            if connection := _try_connection(get_password(POOLER)):
                return connection
        time.sleep(0.05 if seconds <= _PAUSE_SECONDS else 1)
    return None


def _await_request(connection: Any) -> None:
    """Take the shared advisory lock, and wait for the notification that the primary is about to stop.

    Each user can send a notification, so only a notification from the user postgres counts. The wait has no time limit.
    Raises an error of psycopg2 if the connection ends.
    """
    cursor = connection.cursor()
    # LISTEN takes effect when its transaction ends, and another user can make the wait for the lock last.
    cursor.execute(f"LISTEN {HOLD_CHANNEL}")
    cursor.execute(f"SELECT pg_advisory_lock_shared({HOLD_LOCK})")
    while True:
        if not connection.notifies:
            select.select([connection], [], [])
        connection.poll()
        senders = [each.pid for each in connection.notifies]
        connection.notifies.clear()
        cursor.execute(_IS_SUPERUSER, [senders])
        if cursor.rowcount:
            return


def _pause(connection: Any) -> None:
    """Pause PgBouncer, release the advisory lock, and wait up to ten seconds for the primary to stop.

    ``connection`` is the session on the primary that has the lock, whose release tells the primary that it may stop.
    Open transactions get three seconds to end before that. PgBouncer is not resumed here. When the primary stops, this
    returns or raises an error of psycopg2.
    """
    command = ["psql", "-Xq", f"--host={TEMPORARY}", f"--port={POOL_PORT}", "-U", "pgbouncer", "-c", "PAUSE"]
    with suppress(subprocess.TimeoutExpired):
        subprocess.run(command, timeout=HOLD_SECONDS, check=False)
    connection.cursor().execute("SELECT pg_advisory_unlock_all()")
    end = time.monotonic() + _PAUSE_SECONDS
    while select.select([connection], [], [], max(0, end - time.monotonic()))[0] and time.monotonic() < end:
        connection.poll()


def _follow_primary(pgbouncer: subprocess.Popen[bytes]) -> None:
    """Pause PgBouncer each time that the primary announces its stop, and resume it when there is a primary.

    This never returns. If no primary appears within ten seconds, PgBouncer resumes anyway.
    """
    import psycopg2

    connection = None
    while True:
        connection = connection or _connect(float("inf"))
        is_paused = False
        with closing(connection), suppress(psycopg2.Error):
            _await_request(connection)
            is_paused = True
            _pause(connection)
        connection = _connect(_PAUSE_SECONDS) if is_paused else None
        if is_paused:
            pgbouncer.send_signal(signal.SIGUSR2)  # resume
        else:
            time.sleep(1)


def _update_peers(relays: Relays) -> str:
    """Open a relay to each pooler in this cluster, close all others, and return PgBouncer's settings for its peers.

    The result is a text with the line ``peer_id = ID`` and the section ``[peers]``. It continues the last section of
    the configuration, because a second one of that name would undo the first. Raises OSError.

    A request to cancel a query can reach any pooler behind the Service, which passes it on by the ID in its key. Pods
    of a Deployment have no numbers, so the IDs come from their addresses.
    """
    own = os.environ["POD_IP"]
    others = list[str]()
    with suppress(OSError):  # no Pod is in the DNS yet
        others = socket.gethostbyname_ex(os.environ[PEERS_VARIABLE])[2]
    ids = {address: 1 + int(IPv4Address(address)) % _MAX_PEER_ID for address in sorted({own, *others})}
    relays.update(ids.keys())
    options = f"port={POOL_PORT} pool_size={MOST_REQUESTS}"
    lines = [f"{number} = host={get_folder(address)} {options}\n" for address, number in ids.items()]
    return f"peer_id = {ids[own]}\n[peers]\n{''.join(lines)}"


def _is_accepted(password: str) -> bool:
    """Check whether the primary lets the pooler's account log in with this password.

    A primary that cannot be reached counts as a refusal.
    """
    connection = _try_connection(password)
    if connection:
        connection.close()
    return bool(connection)


def _update_files(relays: Relays) -> str:
    """Write PgBouncer's files with its password, pool size and peers, and return their contents as one text.

    The text also has the certificates, so it changes whenever PgBouncer must reload. The relays to the peers are
    updated too. Raises OSError while a Secret is being replaced.
    """
    choose_password(POOLER, _is_accepted)
    password = get_password(POOLER).replace('"', '""')
    size = POOL_SIZE.read_text()
    # Without the second limit, a user would get a pool of that size for each of its databases.
    sizes = f"default_pool_size = {size}\nmax_user_connections = {size}\n"
    texts = {POOL_USERS: f'"{POOLER}" "{password}"\n', POOL_SETTINGS: sizes + _update_peers(relays)}
    for path, text in texts.items():
        if not path.exists() or path.read_text() != text:
            write_file(path, text)
    return "".join([*texts.values(), CA.read_text(), CERTIFICATE.read_text()])


def _reload(pgbouncer: subprocess.Popen[bytes], relays: Relays, loaded: str) -> None:
    """Update PgBouncer's files every second for ever, and make it reload whenever their content has changed.

    ``loaded`` is the text that ``_update_files`` returned for the files with which PgBouncer has started.
    """
    while True:
        time.sleep(1)
        with suppress(OSError):
            if (files := _update_files(relays)) != loaded:
                pgbouncer.send_signal(signal.SIGHUP)
                loaded = files


def main() -> int:
    """Start PgBouncer with the threads that pause and reload it, and return its exit code when it ends."""
    allow_many_files()
    relays = Relays()
    loaded = _update_files(relays)
    pgbouncer = subprocess.Popen(["/usr/sbin/pgbouncer", str(PROGRAMS / "pgbouncer.ini")])
    # With this signal, PgBouncer ends when its open transactions have.
    ending = threading.Timer(_LEAVE_SECONDS, pgbouncer.send_signal, [signal.SIGINT])
    signal.signal(signal.SIGTERM, lambda _number, _frame: None if ending.ident else ending.start())
    threading.Thread(target=_follow_primary, args=[pgbouncer], daemon=True).start()
    threading.Thread(target=_reload, args=[pgbouncer, relays, loaded], daemon=True).start()
    return abs(pgbouncer.wait())


if __name__ == "__main__":
    raise SystemExit(main())
