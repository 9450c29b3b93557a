"""Insert rows through each of the given addresses, and print the rows that were acknowledged.

This program runs in a Pod. The arguments are the seconds between two rows, and the addresses. Through the address
``IMPATIENT``, the program cancels each statement that takes two seconds.
"""

from __future__ import annotations

import json
import os
import sys
import threading
import time
import uuid
from contextlib import suppress
from typing import Any

import psycopg2

SECONDS = 6 * 3600
IMPATIENT = "db:5432"
INSERT = """INSERT INTO written VALUES (%s)
RETURNING left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), host(inet_server_addr())"""


def cancel(connection: Any) -> None:
    """Ask the server to cancel the statement of this connection, and ignore an error."""
    with suppress(psycopg2.Error):  # the proxy does not let the request to cancel through
        connection.cancel()


def insert(connection: Any, key: str, *, has_timeout: bool) -> Any:
    """Insert a row with this key, and return the timeline and the address of the server.

    With ``has_timeout``, the statement is cancelled after two seconds.
    """
    connection.notices.clear()
    cursor, timer = connection.cursor(), threading.Timer(2, cancel, [connection])
    if has_timeout:
        timer.start()
    try:
        cursor.execute(INSERT, [key])
    finally:
        timer.cancel()
    return cursor.fetchone()


def write(address: str, pause: float) -> None:
    """Insert rows through this address for six hours, and print each acknowledged row as a line of JSON.

    ``pause`` is the seconds between two rows, and ``written_rows.parse_rows`` reads the output. If the server reports
    success after the wait for a replica was cancelled, the line begins with ``CANCELLED:`` instead.
    """
    end, connection, failures = time.time() + SECONDS, None, 0
    while time.time() < end:
        key, began = uuid.uuid4().hex, time.time()
        try:
            connection = connection or psycopg2.connect(f"postgresql://postgres@{address}/postgres?connect_timeout=3")
            connection.autocommit = True
            timeline, server = insert(connection, key, has_timeout=address == IMPATIENT)
            if any("canceling wait for synchronous replication" in each for each in connection.notices):
                sys.stdout.write(f"CANCELLED: {key} {began}\n")
            else:
                sys.stdout.write(json.dumps([address, key, began, time.time(), timeline, server, failures]) + "\n")
            failures = 0
        except psycopg2.errors.ReadOnlySqlTransaction:
            failures += 1
            if address.startswith(("db.", "db:")):  # a proxy may lead to another member next time
                connection = None
            else:
                time.sleep(1)
        except psycopg2.Error:
            connection, failures = None, failures + 1
        time.sleep(pause)


if __name__ == "__main__":
    # The impatient client has a process of its own, because psycopg2 stops all threads while it cancels.
    if IMPATIENT in sys.argv and not os.fork():
        write(IMPATIENT, float(sys.argv[1]))
        sys.exit()
    for each in sys.argv[2:]:
        if each != IMPATIENT:
            threading.Thread(target=write, args=[each, float(sys.argv[1])]).start()
