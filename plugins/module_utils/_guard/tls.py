# Private to this collection.
"""Load the TLS certificates of a Pod, whose files can change at any time, and check which are in use.

Run as a program, this fails while a server on one of the given ports shows another certificate than the file has.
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
    """Return a TLS context for connections to other members, which trusts the CAs that are mounted now."""
    return _make_client_context(CA.read_text())


def load_etcd_context() -> ssl.SSLContext:
    """Return a TLS context for connections to the coordinator, with its present CAs and client certificate."""
    return _make_client_context(ETCD_CA.read_text(), ETCD_CLIENT.read_text())


def load_server_context() -> ssl.SSLContext:
    """Return a TLS context for the guard's server, with the certificate that is mounted now."""
    return _make_server_context(CERTIFICATE.read_text())


@lru_cache(maxsize=4)
def _make_client_context(trusted: str, own: str = "") -> ssl.SSLContext:
    """Build and cache a client context that trusts the CAs in the PEM text ``trusted``.

    If ``own`` is not empty, the context also has the mounted client certificate for etcd. ``own`` is the content of
    that file, and serves as a key of the cache.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=trusted)
    if own:
        context.load_cert_chain(ETCD_CLIENT)
    return context


@lru_cache(maxsize=1)
def _make_server_context(_certificate: str) -> ssl.SSLContext:
    """Build a server context from the mounted files. The argument only serves as the key of the cache."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(CERTIFICATE, KEY)
    context.num_tickets = 0  # nobody resumes a session
    return context


@cache
def make_unverified_context() -> ssl.SSLContext:
    """Return a TLS context for clients that checks no certificate.

    It is for connections to this Pod itself, which must also work when its certificate has expired, and for connections
    on which nothing secret is sent.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


def read_certificates(path: Path) -> list[str]:
    """Return the certificates in a PEM file, each as PEM text, without any keys that the file has."""
    return _PEM.findall(path.read_text())


def read_all_certificates() -> list[str]:
    """Return the mounted certificates of a member as PEM texts: its own, that for etcd, and the CAs of both."""
    return [each for path in (CA, CERTIFICATE, ETCD_CA, ETCD_CLIENT) for each in read_certificates(path)]


def read_shown(port: int) -> str:
    """Return in PEM the certificate that the server on this port of the Pod shows, or "" if none listens.

    On any port but that of Patroni, the server must speak the protocol of PostgreSQL. Raises OSError.
    """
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
    """Check that each server that listens on one of these ports shows the mounted certificate. Raises OSError.

    The result is also True if no server listens.
    """
    return {*map(read_shown, ports)} <= {"", read_certificates(CERTIFICATE)[0]}


if __name__ == "__main__":
    raise SystemExit(not are_current(map(int, sys.argv[1:])))
