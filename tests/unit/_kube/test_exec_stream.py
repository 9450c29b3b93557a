"""Test how the output of commands in containers is read while they run.

A small WebSocket server stands in for the API server, because a real one needs a node. tests/e2e has tests with one.
"""

import base64
import hashlib
import itertools
import json
import struct
import threading
import time
import tracemalloc
from collections.abc import Iterable, Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import exec_stream
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exec_stream import ExecStream
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig

STDOUT, STDERR, STATUS = 1, 2, 3
CLOSE_FRAME = b"\x88\x02\x03\xe8"
SUCCESS = json.dumps({"status": "Success"}).encode()
FAILURE = {"status": "Failure", "details": {"causes": [{"reason": "ExitCode", "message": "3"}]}}
BINARY = bytes(range(256)) * 9  # not valid as UTF-8, and longer than one size field


def make_frame(channel: int, data: bytes) -> bytes:
    """Return a binary WebSocket frame that has this data for a channel, such as ``STDOUT``."""
    payload = bytes([channel]) + data
    size = bytes([len(payload)]) if len(payload) < 126 else b"\x7e" + struct.pack(">H", len(payload))
    return b"\x82" + size + payload


class Server(HTTPServer):
    """Simulate an API server that sends ``frames`` after the WebSocket handshake.

    Clear ``responds`` to delay the handshake, and ``waits`` to keep the connection open after the last frame. ``path``
    and ``received`` have the path of the last request and the frame with its input.
    """

    frames: Iterable[bytes] = ()
    waits = threading.Event()
    responds = threading.Event()
    path = ""
    received = b""


class Handler(BaseHTTPRequestHandler):
    """Handle a request to run a command, as the attributes of its ``Server`` prescribe."""

    server: Server

    def do_GET(self) -> None:
        """Complete the WebSocket handshake, read the input if there is any, and send the server's frames."""
        self.server.responds.wait()
        key = self.headers["Sec-WebSocket-Key"] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
        self.server.path = self.path
        self.send_response(101)
        for name, value in {
            "Upgrade": "websocket",
            "Connection": "Upgrade",
            "Sec-WebSocket-Accept": base64.b64encode(hashlib.sha1(key.encode()).digest()).decode(),  # noqa: S324
            "Sec-WebSocket-Protocol": "v4.channel.k8s.io",
        }.items():
            self.send_header(name, value)
        self.end_headers()
        if "stdin=true" in self.path:
            self.server.received = self.read_frame()
        for frame in self.server.frames:
            self.wfile.write(frame)
        self.server.waits.wait()
        self.close_connection = True

    def read_frame(self) -> bytes:
        """Read one WebSocket frame of at most 125 bytes from the client, and return its unmasked payload."""
        _kind, size = self.rfile.read(2)
        mask = self.rfile.read(4)
        return bytes(byte ^ key for byte, key in zip(self.rfile.read(size & 0x7F), itertools.cycle(mask), strict=False))

    def log_message(self, *_words: object) -> None:
        """Print nothing."""


@pytest.fixture
def server() -> Iterator[Server]:
    """Yield a running ``Server`` that responds at once, and closes each connection after the last frame."""
    with Server(("127.0.0.1", 0), Handler) as running:
        running.waits = threading.Event()
        running.waits.set()
        running.responds.set()
        threading.Thread(target=running.serve_forever, kwargs={"poll_interval": 0.02}, daemon=True).start()
        yield running
        running.waits.set()
        running.responds.set()
        running.shutdown()


def open_stream(server: Server, folder: Path, timeout: float = 20, stdin: bytes | None = None) -> ExecStream:
    """Start a command through the simulated API server, and return the stream of its output.

    The kubeconfig is written into ``folder``.
    """
    body = {
        "clusters": [{"name": "a", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}],
        "users": [{"name": "a", "user": {}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
    }
    path = folder / "kubeconfig"
    path.write_text(json.dumps(body))
    return Client(ClientConfig("a", str(path), timeout=4)).open_exec("db", "one", "etcd", ["cat", "x"], timeout, stdin)


def read_all(stream: ExecStream) -> bytes:
    """Read a stream to its end, and return the command's standard output."""
    return b"".join(iter(stream.read, b""))


def test_binary_output(server: Server, tmp_path: Path) -> None:
    server.waits.clear()  # the client responds to the ping
    server.frames = [
        make_frame(STDOUT, BINARY),
        b"\x89\x00",  # a ping
        make_frame(STDERR, b"a warning"),
        make_frame(STDOUT, b""),
        make_frame(STDOUT, BINARY[::-1]),
        make_frame(STATUS, SUCCESS),
        CLOSE_FRAME,
    ]
    stream = open_stream(server, tmp_path)
    assert read_all(stream) == BINARY + BINARY[::-1]
    assert (stream.exit_code, stream.log) == (0, "a warning")
    assert server.path.endswith("/exec?container=etcd&stdout=true&stderr=true&command=cat&command=x")


def test_node_that_does_not_respond(server: Server, tmp_path: Path) -> None:
    """Check that starting a command times out if the node does not respond.

    The API server then waits for the node, and does not complete the handshake.
    """
    server.responds.clear()
    began = time.monotonic()
    with pytest.raises(ApiError, match="timeout after 1 s"):
        open_stream(server, tmp_path, timeout=1)
    assert time.monotonic() - began < 5


def test_input(server: Server, tmp_path: Path) -> None:
    server.frames = [make_frame(STATUS, SUCCESS), CLOSE_FRAME]
    assert read_all(open_stream(server, tmp_path, stdin=b"root\0s3cret\0")) == b""
    assert server.received == b"\0root\0s3cret\0"
    assert "s3cret" not in server.path


def test_exit_code(server: Server, tmp_path: Path) -> None:
    server.frames = [make_frame(STATUS, json.dumps(FAILURE).encode()), CLOSE_FRAME]
    stream = open_stream(server, tmp_path)
    assert read_all(stream) == b""
    assert stream.exit_code == 3


def test_command_that_cannot_be_run(server: Server, tmp_path: Path) -> None:
    failure = {"status": "Failure", "message": "no such container"}
    server.frames = [make_frame(STATUS, json.dumps(failure).encode()), CLOSE_FRAME]
    stream = open_stream(server, tmp_path)
    assert read_all(stream) == b""
    with pytest.raises(ApiError, match="cannot execute in Pod db/one container etcd: no such container"):
        assert stream.exit_code


def test_lost_connection(server: Server, tmp_path: Path) -> None:
    """Check that reading the exit code raises ApiError if the connection was lost before the command ended.

    The output alone looks complete.
    """
    server.frames = [make_frame(STDOUT, b"half")]
    stream = open_stream(server, tmp_path)
    assert read_all(stream) == b"half"
    with pytest.raises(ApiError, match="the connection was lost before the command ended"):
        assert stream.exit_code


def test_no_output(server: Server, tmp_path: Path) -> None:
    server.waits.clear()
    stream = open_stream(server, tmp_path, timeout=0.3)
    with pytest.raises(ApiError, match=r"no output for 0\.3 s"):
        stream.read()


def test_output_is_not_kept_in_memory(server: Server, tmp_path: Path) -> None:
    """Check that 128 MiB of output are read with less than 1 MiB of memory.

    The output has as many bytes as KubeBlocks' smallest Pods have memory.
    """
    frame, count = make_frame(STDOUT, bytes(32 * 1024)), 4096
    server.frames = itertools.chain(itertools.repeat(frame, count), [make_frame(STATUS, SUCCESS), CLOSE_FRAME])
    stream = open_stream(server, tmp_path)
    tracemalloc.start()
    size = sum(len(part) for part in iter(stream.read, b""))
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert size == count * 32 * 1024
    assert peak < 1 << 20


# What a hostile API server could send at the end of a command → the reason.
ENDS = {
    b"[]": "does not say how the command ended",
    b"{": "does not say how the command ended",
    b'{"details": {"causes": [{"reason": "ExitCode", "message": "x"}]}}': "does not say how the command ended",
    b'{"details": 1}': "does not say how the command ended",
    b"[" * 100_000: "does not say how the command ended",
}


@pytest.mark.parametrize("status", ENDS, ids=range(len(ENDS)))
def test_invalid_status(server: Server, tmp_path: Path, status: bytes) -> None:
    server.frames = [make_frame(STATUS, part) for part in (status[:60_000], status[60_000:]) if part] + [CLOSE_FRAME]
    stream = open_stream(server, tmp_path)
    assert read_all(stream) == b""
    with pytest.raises(ApiError, match=ENDS[status]):
        assert stream.exit_code


def test_invalid_frame(server: Server, tmp_path: Path) -> None:
    server.frames = [b"\xf3\x01x"]
    with pytest.raises(ApiError, match="its answer is invalid"):
        open_stream(server, tmp_path).read()


def test_message_that_never_ends(server: Server, tmp_path: Path) -> None:
    """Check that reading times out if a message is announced as 1 GB, and only a byte comes from time to time."""

    def drip() -> Iterator[bytes]:
        yield b"\x82\x7f" + struct.pack(">Q", 2**30) + bytes([STDOUT])
        for _number in range(100):
            if has_ended.wait(0.1):  # otherwise the server could only stop after the last byte
                return
            yield b"x"

    has_ended = threading.Event()
    server.frames = drip()
    began = time.monotonic()
    with pytest.raises(ApiError, match="it did not end in time"):
        open_stream(server, tmp_path).read_all(1)
    has_ended.set()
    assert time.monotonic() - began < 5


def test_large_output(server: Server, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(exec_stream, "MAX_BYTES", 50_000)
    server.frames = itertools.repeat(make_frame(STDOUT, bytes(10_000)), 10)
    with pytest.raises(ApiError, match="its output has more than"):
        open_stream(server, tmp_path).read_all(20)
