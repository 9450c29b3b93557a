"""Runs in a Pod: inserts rows through each of the given addresses, and prints those that were acknowledged.

Arguments: the seconds between two rows, and the addresses.
"""

from __future__ import annotations

import json
import sys
import threading
import time
import uuid

import psycopg2

SECONDS = 3600
INSERT = """INSERT INTO written VALUES (%s)
RETURNING left(pg_walfile_name(pg_current_wal_insert_lsn()), 8), host(inet_server_addr())"""


def write(address: str, pause: float) -> None:
    end, connection, failures = time.time() + SECONDS, None, 0
    while time.time() < end:
        key, began = uuid.uuid4().hex, time.time()
        try:
            connection = connection or psycopg2.connect(f"postgresql://postgres@{address}/postgres?connect_timeout=3")
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(INSERT, [key])
            sys.stdout.write(json.dumps([address, key, began, time.time(), *cursor.fetchone(), failures]) + "\n")
            failures = 0
        except psycopg2.errors.ReadOnlySqlTransaction:
            failures += 1
            if address.startswith("db."):  # a proxy may lead to another member next time
                connection = None
            else:
                time.sleep(1)
        except psycopg2.Error:
            connection, failures = None, failures + 1
        time.sleep(pause)


if __name__ == "__main__":
    for each in sys.argv[2:]:
        threading.Thread(target=write, args=[each, float(sys.argv[1])]).start()
