"""Stream WAL from a server like a client that stays alive, but whose consumer is stuck and so confirms nothing.

This program runs in the container of a member. Its arguments are a connection string, and the name of a logical slot,
or "" for physical replication. It sends status messages, and reads no data. It prints ``closed`` when the server has
closed the connection, and ``open`` if that has not happened after a minute.
"""

import select
import sys
import time

import psycopg2
from psycopg2.extras import LogicalReplicationConnection, PhysicalReplicationConnection

_SECONDS = 60
_PAUSE_MILLISECONDS = 200


def main() -> str:
    """Start the stream, report the same old position again and again, and return the word to print."""
    address, slot = sys.argv[1:]
    kind = LogicalReplicationConnection if slot else PhysicalReplicationConnection
    cursor = psycopg2.connect(address, connection_factory=kind).cursor()
    if slot:
        cursor.start_replication(slot)
    else:
        cursor.execute("IDENTIFY_SYSTEM")
        cursor.start_replication(start_lsn=cursor.fetchone()[2])
    # libpq reports a failed write only after it has read all that came before, one TLS record for each further write.
    # That can take minutes, so the socket is asked directly.
    hangup = select.poll()
    hangup.register(cursor.connection, select.POLLRDHUP)
    end = time.monotonic() + _SECONDS
    while time.monotonic() < end:
        try:
            cursor.send_feedback(write_lsn=1, flush_lsn=1, force=True)
        except psycopg2.Error:
            return "closed"
        if hangup.poll(_PAUSE_MILLISECONDS):
            return "closed"
    return "open"


if __name__ == "__main__":
    sys.stdout.write(main())
