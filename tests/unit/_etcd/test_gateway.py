"""Test requests to etcd's JSON gateway: addresses, the outcomes of writes, the order of endpoints, and TLS."""

from __future__ import annotations

import json
import socket
import ssl
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.gateway import (
    Endpoint,
    Gateway,
    RequestError,
    make_tls_context,
    parse_endpoint,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.write_history import REFUSED, UNKNOWN
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from lab.cluster import pki
from lab.settings import Lab

# Addresses

ADDRESSES = {
    "192.0.2.1:2379": Endpoint("http", "192.0.2.1", 2379),
    "etcd.example.org:30001": Endpoint("http", "etcd.example.org", 30001),
    "http://192.0.2.1:2379": Endpoint("http", "192.0.2.1", 2379),
    "http://192.0.2.1:2379/": Endpoint("http", "192.0.2.1", 2379),
    "https://etcd-0.etcd:2379": Endpoint("https", "etcd-0.etcd", 2379),
    "[2001:db8::1]:2379": Endpoint("http", "2001:db8::1", 2379),
    "https://[2001:db8::1]:2379": Endpoint("https", "2001:db8::1", 2379),
}
INVALID_ADDRESSES = [
    "",
    "192.0.2.1",
    "192.0.2.1:",
    "192.0.2.1:http",
    "192.0.2.1:0",
    "192.0.2.1:65536",
    ":2379",
    "2001:db8::1:2379",
    "[2001:db8::1:2379",
    "ftp://192.0.2.1:2379",
    "192.0.2.1:2379/v3",
    "192.0.2.1:2379?x",
    "192.0.2.1:2379#x",
    "a b:2379",
    "a..b:2379",
    "192.0.2.1:2379,192.0.2.2:2379",
]


@pytest.mark.parametrize("text", ADDRESSES)
def test_valid_addresses(text: str) -> None:
    endpoint = parse_endpoint(text)
    assert endpoint == ADDRESSES[text]
    assert parse_endpoint(str(endpoint)) == endpoint


@pytest.mark.parametrize("text", INVALID_ADDRESSES)
def test_invalid_addresses(text: str) -> None:
    with pytest.raises(ModuleError) as error:
        parse_endpoint(text)
    assert str(error.value) == (
        f"endpoints: cannot use {text!r}: it is not the address of an etcd endpoint. Write host:port or "
        "https://host:port."
    )


@pytest.mark.parametrize("text", ["https://me:s3cret@192.0.2.1:2379", "me:s3cret@192.0.2.1:2379", "s3cret@:x"])
def test_passwords_in_addresses_are_hidden(text: str) -> None:
    with pytest.raises(ModuleError, match="cannot use an address with a user name: ") as error:
        parse_endpoint(text)
    assert "s3cret" not in str(error.value)


# Responses


def read_request(client: socket.socket) -> None:
    """Read a whole request whose body is ``{}`` from a connection.

    Closing a connection with unread data would reset it.
    """
    text = b""
    while b"\r\n\r\n{}" not in text and (received := client.recv(65536)):
        text += received


@contextmanager
def run_server(*responses: bytes | None) -> Iterator[Endpoint]:
    """Run a server that sends one of these responses on each connection and ends it, and yield its endpoint.

    For None, the server leaves the connection open and does not respond.
    """
    clients: list[socket.socket] = []
    with socket.create_server(("127.0.0.1", 0)) as server:

        def serve() -> None:
            for response in responses:
                client = server.accept()[0]
                clients.append(client)
                read_request(client)
                if response is not None:
                    client.sendall(response)
                    client.shutdown(socket.SHUT_RDWR)

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield Endpoint("http", "127.0.0.1", server.getsockname()[1])
        thread.join(5)
        for client in clients:
            client.close()


def make_response(status: int, body: Any, missing: int = 0) -> bytes:
    """Return an HTTP response without its last ``missing`` bytes, with the body as JSON unless it is a string."""
    text = body if isinstance(body, str) else json.dumps(body)
    response = f"HTTP/1.1 {status} x\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode()
    return response[: len(response) - missing]


VALID = {"header": {"cluster_id": "7", "revision": "12"}}
NOT_ETCD = "the server is not etcd"
# Name → response, outcome of the write, message.
RESPONSES: dict[str, tuple[bytes | None, str, str]] = {
    "no response": (None, UNKNOWN, "no response within 0.3 s"),
    "closed without a response": (b"", UNKNOWN, "the server closed the connection without a response"),
    "closed within the header": (b"HTTP/1.1 200 OK\r\n", UNKNOWN, NOT_ETCD),
    "closed within the body": (make_response(200, VALID, missing=5), UNKNOWN, NOT_ETCD),
    "not HTTP": (b"hello\r\n\r\n", UNKNOWN, "the server does not speak HTTP"),
    "200 without JSON": (make_response(200, "<html>"), UNKNOWN, NOT_ETCD),
    "200 with a list": (make_response(200, [1]), UNKNOWN, NOT_ETCD),
    "200 without a header": (make_response(200, {}), UNKNOWN, NOT_ETCD),
    "200 with an invalid header": (make_response(200, {"header": "x"}), UNKNOWN, NOT_ETCD),
    "200 without a revision": (make_response(200, {"header": {"cluster_id": "7"}}), UNKNOWN, NOT_ETCD),
    "200 with an invalid revision": (make_response(200, {"header": {"revision": "x"}}), UNKNOWN, NOT_ETCD),
    "error with a revision": (make_response(503, {**VALID, "message": "m"}), UNKNOWN, "m (HTTP 503)"),
    "other success status": (make_response(202, VALID), UNKNOWN, "no reason given (HTTP 202)"),
    "redirect": (make_response(307, {}), UNKNOWN, "no reason given (HTTP 307)"),
    "bad request": (make_response(400, {"message": "no key"}), REFUSED, "no key (HTTP 400)"),
    "reason in the old field error": (make_response(400, {"error": "no key"}), REFUSED, "no key (HTTP 400)"),
    "forbidden": (make_response(403, {"message": "no"}), REFUSED, "no (HTTP 403)"),
    "not found": (make_response(404, "Not Found"), REFUSED, "Not Found (HTTP 404)"),
    "wrong scheme": (
        make_response(400, "Client sent HTTP to HTTPS.\n\n"),
        REFUSED,
        "Client sent HTTP to HTTPS. (HTTP 400)",
    ),
    "long message": (make_response(400, "x" * 500), REFUSED, f"{'x' * 100} (HTTP 400)"),
    "no disk space": (make_response(429, {"message": "space"}), REFUSED, "space (HTTP 429)"),
    # The request was canceled, but may have been executed.
    "canceled": (make_response(408, {"message": "canceled"}), UNKNOWN, "canceled (HTTP 408)"),
    "canceled, new status": (make_response(499, {"message": "canceled"}), UNKNOWN, "canceled (HTTP 499)"),
    "internal error": (make_response(500, {"message": "oh"}), UNKNOWN, "oh (HTTP 500)"),
    "proxy without a backend": (make_response(502, "<html>"), UNKNOWN, "no reason given (HTTP 502)"),
    "no quorum": (make_response(503, {"message": "request timed out"}), UNKNOWN, "request timed out (HTTP 503)"),
    "deadline exceeded": (make_response(504, {"message": "deadline"}), UNKNOWN, "deadline (HTTP 504)"),
}


@pytest.mark.parametrize("name", RESPONSES)
def test_outcome_by_response(name: str) -> None:
    response, outcome, message = RESPONSES[name]
    with run_server(response) as endpoint:
        gateway = Gateway([endpoint], 0.3 if response is None else 30)
        with pytest.raises(RequestError) as error:
            gateway.request(endpoint, "/v3/kv/put", {})
    assert (error.value.outcome, str(error.value)) == (outcome, message)
    assert gateway.cluster_ids == set()


def find_closed_endpoint() -> Endpoint:
    """Return a loopback endpoint on which nothing listens."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        return Endpoint("http", "127.0.0.1", server.getsockname()[1])


# Name → endpoint that does not accept connections, part of the message.
UNREACHABLE = {
    "closed port": (find_closed_endpoint(), "Connection refused"),
    "unknown host name": (Endpoint("http", "none-such.invalid", 2379), ""),
    "closed port, with TLS": (Endpoint("https", "127.0.0.1", find_closed_endpoint().port), "Connection refused"),
}


@pytest.mark.parametrize("name", UNREACHABLE)
def test_nothing_is_sent_to_unreachable_endpoints(name: str) -> None:
    endpoint, message = UNREACHABLE[name]
    with pytest.raises(RequestError) as error:
        Gateway([endpoint], 2).request(endpoint, "/v3/kv/put", {})
    assert error.value.outcome == REFUSED
    assert message in str(error.value)


def test_valid_response() -> None:
    with run_server(make_response(200, VALID)) as endpoint:
        gateway = Gateway([endpoint], 20)
        assert gateway.request(endpoint, "/v3/kv/put", {}) == VALID
    assert gateway.cluster_ids == {"7"}


# Order of endpoints


def test_last_endpoint_that_responded_is_first() -> None:
    closed = find_closed_endpoint()
    responses = make_response(200, VALID), make_response(503, {})
    with run_server(*responses, make_response(200, VALID)) as first, run_server(*responses) as second:
        gateway = Gateway([closed, first, second], 20)
        assert gateway.ordered_endpoints() == [closed, first, second]
        assert gateway.request_any("/v3/kv/range", {}) == VALID
        assert gateway.ordered_endpoints() == [first, second, closed]
        assert gateway.request_any("/v3/kv/range", {}) == VALID
        assert gateway.ordered_endpoints() == [second, closed, first]
        assert gateway.request_any("/v3/kv/range", {}) == VALID  # by the first one, because the second returns 503
        assert gateway.ordered_endpoints() == [first, second, closed]


def test_reasons_of_all_endpoints() -> None:
    closed = find_closed_endpoint()
    with run_server(make_response(503, {"message": "no leader"})) as endpoint, pytest.raises(RequestError) as error:
        Gateway([endpoint, closed], 20).request_any("/v3/kv/range", {})
    assert str(error.value) == f"{endpoint}: no leader (HTTP 503); {closed}: Connection refused"


def test_retries_until_a_response_or_the_end() -> None:
    with run_server(make_response(503, {}), make_response(503, {}), make_response(200, VALID)) as endpoint:
        assert Gateway([endpoint], 20).request_until("/v3/kv/range", {}, time.monotonic() + 60) == VALID
    with run_server(make_response(503, {}), make_response(503, {})) as endpoint, pytest.raises(RequestError):
        Gateway([endpoint], 2).request_until("/v3/kv/range", {}, time.monotonic() + 0.3)
    with run_server(make_response(200, VALID)) as endpoint:
        assert Gateway([endpoint], 20).request_until("/v3/kv/range", {}, time.monotonic() - 1) == VALID


# TLS


@pytest.fixture
def keys(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return a directory with a CA, a server certificate for 127.0.0.1 and a client certificate."""
    monkeypatch.setattr("lab.settings.STATE_ROOT", tmp_path)
    node = Lab("x").nodes[0]
    pki.create(node)
    return node.folder / "pki"


@contextmanager
def run_tls_server(keys: Path, name: str, requires_certificate: bool = False) -> Iterator[Endpoint]:
    """Run a TLS server that responds to one request if the handshake succeeds, and yield its endpoint.

    The server uses the certificate ``name`` in ``keys``. With ``requires_certificate``, it only accepts clients with a
    certificate of the CA in that directory.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(keys / f"{name}.crt", keys / f"{name}.key")
    if requires_certificate:
        context.load_verify_locations(keys / "ca.crt")
        context.verify_mode = ssl.CERT_REQUIRED
    with socket.create_server(("127.0.0.1", 0)) as server:

        def serve() -> None:
            try:
                with context.wrap_socket(server.accept()[0], server_side=True) as client:
                    read_request(client)
                    client.sendall(make_response(200, VALID))
            except OSError:
                pass  # client or server did not trust the other one

        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield Endpoint("https", "127.0.0.1", server.getsockname()[1])
        thread.join(5)


def test_tls_with_a_client_certificate(keys: Path) -> None:
    ca, cert, key = (str(keys / name) for name in ("ca.crt", "admin.crt", "admin.key"))
    with run_tls_server(keys, "apiserver", requires_certificate=True) as endpoint:
        assert Gateway([endpoint], 20, make_tls_context(ca, cert, key)).request(endpoint, "/v3/kv/put", {}) == VALID
    combined = keys / "combined.pem"
    combined.write_text(Path(cert).read_text() + Path(key).read_text())
    with run_tls_server(keys, "apiserver", requires_certificate=True) as endpoint:
        assert (
            Gateway([endpoint], 20, make_tls_context(ca, str(combined), None)).request(endpoint, "/v3/kv/put", {})
            == VALID
        )


@pytest.mark.parametrize(
    ("server", "ca", "message"),
    [("apiserver", None, "unable to get local issuer"), ("admin", "ca.crt", "IP address mismatch")],
)
def test_nothing_is_sent_to_untrusted_servers(keys: Path, server: str, ca: str | None, message: str) -> None:
    context = make_tls_context(str(keys / ca) if ca else None, None, None)
    with run_tls_server(keys, server) as endpoint, pytest.raises(RequestError, match=message) as error:
        Gateway([endpoint], 20, context).request(endpoint, "/v3/kv/put", {})
    assert error.value.outcome == REFUSED
    assert str(error.value).startswith("the server's certificate is not trusted: ")


def test_unusable_key_files(keys: Path) -> None:
    ca, cert, key, other = (str(keys / name) for name in ("ca.crt", "admin.crt", "admin.key", "ca.key"))
    encrypted, missing = str(keys / "encrypted.key"), str(keys / "missing")
    key_text = ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.BestAvailableEncryption(b"x")
    )
    Path(encrypted).write_bytes(key_text)
    # Arguments of make_tls_context, start of the message.
    for arguments, message in [
        ((missing, None, None), f"ca_cert: cannot read {missing}: No such file or directory. "),
        ((key, None, None), f"ca_cert: cannot read {key}: TLS: "),
        ((ca, missing, key), f"client_cert: cannot use {missing} with {key}: No such file or directory. "),
        ((ca, cert, other), f"client_cert: cannot use {cert} with {other}: TLS: key values mismatch. "),
        ((ca, cert, None), f"client_cert: cannot use {cert} with its own key: TLS: "),
        ((ca, cert, encrypted), f"client_cert: cannot use {cert} with {encrypted}: "),
    ]:
        with pytest.raises(ModuleError) as error:
            make_tls_context(*arguments)
        assert str(error.value).startswith(message)
