"""Insert rows like an application, each through a new connection, and print the acknowledged rows.

This program runs in a Pod, and knows nothing but the files of its Secret. The arguments are the folder of that Secret,
and the ports to write through.
"""

from __future__ import annotations

import json
import sys
import threading
import time
import uuid
from contextlib import closing
from pathlib import Path

import psycopg2

SECONDS = 3600
INSERT = "INSERT INTO written (key) VALUES (%s)"


def write(folder: Path, port: str) -> None:
    """Insert a row through this port every 0.4 seconds for an hour, and print each acknowledged row as JSON.

    The files ``uri`` and ``ca.crt`` in ``folder`` are read again for each row. ``written_rows.parse_rows`` can read the
    output, in which the timeline and the server are empty.
    """
    end, failures = time.time() + SECONDS, 0
    while time.time() < end:
        key, began, uri = uuid.uuid4().hex, time.time(), (folder / "uri").read_text()
        try:
            with closing(psycopg2.connect(uri, port=port, sslrootcert=folder / "ca.crt", connect_timeout=3)) as link:
                link.autocommit = True
                link.cursor().execute(INSERT, [key])
                sys.stdout.write(
                    json.dumps([f"{link.info.host}:{port}", key, began, time.time(), "", "", failures]) + "\n"
                )
                failures = 0
        except psycopg2.Error:
            failures += 1
        time.sleep(0.4)


if __name__ == "__main__":
    for each in sys.argv[2:]:
        threading.Thread(target=write, args=[Path(sys.argv[1]), each]).start()
