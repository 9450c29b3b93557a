"""Test responses that are too large or never end.

A small HTTP server stands in for the API server, as a real one sends neither.
"""

import json
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import client as client_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import response
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig


class Handler(BaseHTTPRequestHandler):
    """Simulate an API server whose responses are large or slow."""

    def do_GET(self) -> None:
        """Send 100 kB at once for ``/large``, and a byte every tenth of a second for any other path."""
        parts, pause = (10, 0.0) if self.path == "/large" else (100, 0.1)
        size = 10_000 if self.path == "/large" else 1
        self.send_response(200)
        self.send_header("Content-Length", str(parts * size))
        self.end_headers()
        with suppress(OSError):
            for _part in range(parts):
                self.wfile.write(size * b" ")
                time.sleep(pause)

    def log_message(self, *_words: object) -> None:
        """Print nothing."""


@pytest.fixture
def client(tmp_path: Path) -> Iterator[Client]:
    """Run the simulated API server, and yield a client for it with a timeout of half a second."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        body = {
            "clusters": [{"name": "a", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
            "users": [{"name": "a", "user": {}}],
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(body))
        yield Client(ClientConfig("a", str(tmp_path / "kubeconfig"), timeout=0.5))
        server.shutdown()


def test_large_response(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    assert len(client.get_text("/large")) == 100_000
    monkeypatch.setattr(response, "MAX_BYTES", 50_000)
    with pytest.raises(ApiError, match="its response has more than"):
        client.get("/large")


def test_response_that_never_ends(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "_LONGEST_RESPONSE", 0.5)
    began = time.monotonic()
    with pytest.raises(ApiError, match="timeout after 1 s"):
        client.get("/slow")
    assert time.monotonic() - began < 5


def test_list_that_never_ends(monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(response.ResponseLimitError):
        response.read_pages(lambda _query: {"metadata": {"continue": "the same"}})
    monkeypatch.setattr(response, "_LIST_SECONDS", 0.05)
    with pytest.raises(response.ResponseLimitError):
        response.read_pages(lambda query: {"metadata": {"continue": str(int(query.get("continue", 0)) + 1)}})
