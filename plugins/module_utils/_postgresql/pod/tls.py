# Private to this collection.
"""TLS in a Pod. Its files can change at any time.

As a program, it fails while a server on one of the given ports shows another certificate than the file has.
"""

from __future__ import annotations

import re
import socket
import ssl
import struct
import sys
from collections.abc import Iterable
from functools import cache, lru_cache
from pathlib import Path

from .places import API_PORT, CA, CERTIFICATE, ETCD_CA, ETCD_CLIENT, KEY

_SSL_REQUEST = struct.pack("!ii", 8, 80877103)  # of PostgreSQL's protocol
_PEM = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")
_SECONDS = 2.0


def load_member_context() -> ssl.SSLContext:
    """For connections to other members."""
    return _make_client_context(CA.read_text())


def load_etcd_context() -> ssl.SSLContext:
    return _make_client_context(ETCD_CA.read_text(), ETCD_CLIENT.read_text())


def load_server_context() -> ssl.SSLContext:
    return _make_server_context(CERTIFICATE.read_text())


@lru_cache(maxsize=4)
def _make_client_context(trusted: str, own: str = "") -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=trusted)
    if own:
        context.load_cert_chain(ETCD_CLIENT)
    return context


@lru_cache(maxsize=1)
def _make_server_context(_certificate: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATE, KEY)
    context.num_tickets = 0  # nobody resumes a session
    return context


@cache
def make_unverified_context() -> ssl.SSLContext:
    """For this Pod itself, which must also be reached when its certificate has expired, and where nothing is sent."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def read_certificates(path: Path) -> list[str]:
    """Without the keys in this file."""
    return _PEM.findall(path.read_text())


def read_all_certificates() -> list[str]:
    """Those in the files of a member."""
    return [each for path in (CA, CERTIFICATE, ETCD_CA, ETCD_CLIENT) for each in read_certificates(path)]


def read_shown(port: int) -> str:
    """The certificate of a server in this Pod. Empty if none listens. Raises OSError."""
    try:
        connection = socket.create_connection(("127.0.0.1", port), _SECONDS)
    except ConnectionRefusedError:
        return ""
    with connection:
        if port != API_PORT:
            connection.sendall(_SSL_REQUEST)
            connection.recv(1)
        with make_unverified_context().wrap_socket(connection) as secure:
            return ssl.DER_cert_to_PEM_cert(secure.getpeercert(binary_form=True) or b"").strip()


def are_current(ports: Iterable[int]) -> bool:
    """Whether those of these servers that listen show the certificate of the file. Raises OSError."""
    return {*map(read_shown, ports)} <= {"", read_certificates(CERTIFICATE)[0]}


if __name__ == "__main__":
    raise SystemExit(not are_current(map(int, sys.argv[1:])))
