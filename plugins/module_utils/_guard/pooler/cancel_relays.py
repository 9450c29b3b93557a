# Private to this collection.
"""Carry requests to cancel a query from this PgBouncer to its peers.

PgBouncer opens one connection to a peer at a time, and opens none for a request that arrives in the meantime (see
``launch_new_connection`` in version 1.24). So of several requests that arrive together, only one would be passed on. A
connection to a Unix socket is open at once. Therefore PgBouncer knows each peer by a Unix socket of this Pod.
"""

from __future__ import annotations

import select
import shutil
import socket
import socketserver
import threading
from collections.abc import Set as AbstractSet
from contextlib import suppress
from pathlib import Path
from typing import Any

from ..places import POOL_PORT, TEMPORARY

MOST_REQUESTS = 1000  # to one peer at the same time
_SECONDS = 10.0  # as long as PgBouncer waits for such a request
_CHUNK_BYTES = 4096


def get_folder(address: str) -> Path:
    """Return the folder with the socket that leads to the PgBouncer at this IP address."""
    return TEMPORARY / f"peer-{address}"


class _Relay(socketserver.ThreadingUnixStreamServer):
    """Forward each connection to a Unix socket of this Pod to the PgBouncer at one IP address."""

    daemon_threads = True
    request_queue_size = MOST_REQUESTS

    def __init__(self, address: str) -> None:
        self._address = address
        path = get_folder(address) / f".s.PGSQL.{POOL_PORT}"
        path.parent.mkdir(exist_ok=True)
        path.unlink(missing_ok=True)  # an earlier container in this Pod may have left its socket
        super().__init__(str(path), socketserver.BaseRequestHandler)

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Copy bytes in both directions until one side closes, or nothing arrives for ten seconds.

        The peer closes its side when the PostgreSQL server has the request.
        """
        with suppress(OSError), socket.create_connection((self._address, POOL_PORT), _SECONDS) as peer:
            directions = {request.fileno(): (request, peer), peer.fileno(): (peer, request)}
            poller = select.poll()
            for number in directions:
                poller.register(number, select.POLLIN)
            while events := poller.poll(1000 * _SECONDS):
                source, target = directions[events[0][0]]
                chunk = source.recv(_CHUNK_BYTES)
                if not chunk:
                    return
                target.sendall(chunk)


class Relays:
    """Keep a Unix socket open for each peer of this PgBouncer, which forwards requests to that peer."""

    def __init__(self) -> None:
        self._by_address: dict[str, _Relay] = {}

    def update(self, addresses: AbstractSet[str]) -> None:
        """Keep a Unix socket that forwards to the PgBouncer at each of these IP addresses, and close all others.

        Each new socket gets a folder and a thread. Raises OSError.
        """
        for address in addresses - self._by_address.keys():
            relay = self._by_address[address] = _Relay(address)
            threading.Thread(target=relay.serve_forever, daemon=True).start()
        for address in self._by_address.keys() - addresses:
            relay = self._by_address.pop(address)
            relay.shutdown()
            relay.server_close()
            shutil.rmtree(get_folder(address))
