"""Test how the client repeats requests that an overloaded API server rejects.

A small HTTP server stands in for the API server, as a real one cannot be overloaded on purpose.
"""

import json
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import client as client_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from helpers.clock import Clock

Answer = tuple[int, str]  # status and Retry-After


class Overloaded(HTTPServer):
    """Simulate an API server that first gives the responses in ``answers``, and then succeeds."""

    answers: list[Answer]


class Handler(BaseHTTPRequestHandler):
    """Handle the requests to an ``Overloaded`` server."""

    server: Overloaded

    def do_GET(self) -> None:
        """Send the next status and ``Retry-After`` of the server's answers, or 200 if none is left."""
        status, retry_after = self.server.answers.pop(0) if self.server.answers else (200, "")
        body = json.dumps({"message": f"status {status}"}).encode()
        self.send_response(status)
        if retry_after:
            self.send_header("Retry-After", retry_after)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET

    def log_message(self, *_words: object) -> None:
        """Print nothing."""


@pytest.fixture
def server() -> Iterator[Overloaded]:
    """Yield a running ``Overloaded`` server, whose ``answers`` the test must set."""
    with Overloaded(("127.0.0.1", 0), Handler) as running:
        threading.Thread(target=running.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        yield running
        running.shutdown()


@pytest.fixture(autouse=True)
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    """Give the client a simulated clock, so that its pauses take no time, and return that clock."""
    clock = Clock()
    monkeypatch.setattr(client_module, "time", clock)
    return clock


def make_client(server: Overloaded, folder: Path) -> Client:
    """Return a client for this server with a timeout of 30 seconds, whose kubeconfig is written into ``folder``."""
    address = f"http://127.0.0.1:{server.server_port}"
    body = {
        "clusters": [{"name": "a", "cluster": {"server": address}}],
        "users": [{"name": "a", "user": {}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
    }
    path = folder / "kubeconfig"
    path.write_text(json.dumps(body))
    return Client(ClientConfig("a", str(path), timeout=30))


def test_rejected_requests_are_repeated(server: Overloaded, tmp_path: Path, clock: Clock) -> None:
    server.answers = [(429, "1"), (500, "1")]
    assert make_client(server, tmp_path).create("/version", {}) == {"message": "status 200"}
    assert clock.pauses == [1, 1]


def test_reads_are_repeated_once_if_a_load_balancer_reports_an_error(server: Overloaded, tmp_path: Path) -> None:
    client = make_client(server, tmp_path)
    server.answers = [(502, "")]
    assert client.get("/version") == {"message": "status 200"}
    server.answers = [(503, ""), (503, "")]
    with pytest.raises(ApiError, match="status 503"):
        client.get("/version")
    server.answers = [(502, "")]
    with pytest.raises(ApiError, match="status 502"):
        client.create("/version", {})


@pytest.mark.parametrize("answer", [(429, ""), (429, "60"), (501, ""), (403, "1")])
def test_other_errors_are_reported_at_once(answer: Answer, server: Overloaded, tmp_path: Path, clock: Clock) -> None:
    """Check that a request is not repeated unless the server asks for that with a pause that fits the timeout.

    The cases have no pause, a pause that is longer than the timeout, and statuses that do not ask to try again.
    """
    server.answers = [answer]
    with pytest.raises(ApiError, match=f"status {answer[0]}"):
        make_client(server, tmp_path).get("/version")
    assert clock.pauses == []
