"""Hold a session whose server process blocks on its last error message, because the client reads nothing.

This program runs in the container of a member. Its argument is a connection string. It prints ``closed`` when the
server has closed the connection, and ``open`` if that has not happened after a minute.
"""

import os
import sys
import time
from contextlib import suppress

import psycopg2
from psycopg2.extras import wait_select

_SECONDS = 60
# The error message at the end of the session quotes the statement, which is more than the connection can hold.
_STATEMENT = "DO $$BEGIN EXECUTE 'SELECT pg_sleep(1000) /*' || repeat('x', 20000000) || '*/'; END$$"


def main() -> str:
    """Start the statement, wait until the connection is closed, and return the word to print."""
    connection = psycopg2.connect(sys.argv[1], options="-c tcp_user_timeout=1000000", async_=True)
    wait_select(connection)
    cursor = connection.cursor()
    cursor.execute(_STATEMENT)
    end = time.monotonic() + _SECONDS
    with suppress(ConnectionError):
        while time.monotonic() < end:
            os.write(connection.fileno(), b"x")  # only a write notices the end without reading
            time.sleep(0.2)
        return "open"
    return "closed"


if __name__ == "__main__":
    sys.stdout.write(main())
