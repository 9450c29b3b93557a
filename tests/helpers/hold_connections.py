"""Open transactions, and keep them open in the background for ten minutes.

This program runs in the container of a member. The arguments are the number of connections for each URI, and the URIs.
It prints the ID of the process that keeps the connections.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from contextlib import suppress

import psycopg2

connections = []
for uri in int(sys.argv[1]) * sys.argv[2:]:
    with suppress(psycopg2.OperationalError):  # the server is full
        connections.append(psycopg2.connect(uri))
if pid := os.fork():
    sys.stdout.write(f"{pid}\n")
    sys.stdout.flush()
    os._exit(0)  # a normal end would close the connections
for stream in (sys.stdout, sys.stderr):
    os.close(stream.fileno())
for connection in connections:
    threading.Thread(target=connection.cursor().execute, args=["SELECT"], daemon=True).start()
time.sleep(600)
