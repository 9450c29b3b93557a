"""Runs in a Pod: inserts rows through each of the given addresses, and prints those that were acknowledged.

Arguments: the seconds between two rows, and the addresses. Through IMPATIENT, it cancels what takes two seconds.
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
    with suppress(psycopg2.Error):  # the proxy does not let it through
        connection.cancel()


def insert(connection: Any, key: str, *, has_timeout: bool) -> Any:
    """Return the timeline and the address of the server."""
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
    # In a process of its own, because psycopg2 stops all threads while it cancels.
    if IMPATIENT in sys.argv and not os.fork():
        write(IMPATIENT, float(sys.argv[1]))
        sys.exit()
    for each in sys.argv[2:]:
        if each != IMPATIENT:
            threading.Thread(target=write, args=[each, float(sys.argv[1])]).start()
