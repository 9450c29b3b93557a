# Private to this collection.
"""Read the output of a command in a container while the command runs.

The output may be binary, and larger than the memory.
"""

from __future__ import annotations

import json
import math
import ssl
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Any

from .errors import ApiError
from .kubeconfig import Access
from .response import MAX_BYTES

with suppress(ImportError):  # _execute.execute reports a missing package, and how to install it
    from websocket import ABNF, WebSocket, WebSocketConnectionClosedException, WebSocketTimeoutException

_PROTOCOLS = ["v5.channel.k8s.io", "v4.channel.k8s.io"]
# The first byte of each message is its channel.
STDIN = 0
STDOUT = 1
STDERR = 2
STATUS = 3
_LOG_BYTES = 2**20  # how much of the end of the error output is kept


def open_websocket(access: Access, tls: ssl.SSLContext, url: str, headers: Mapping[str, str]) -> Any:
    """Open the WebSocket for a command, with the same HTTP proxy, certificates and headers as other requests.

    ``url`` begins with ``http`` or ``https``. Raises the errors of the package websocket.
    """
    proxy = access.choose_proxy()
    settings = {"context": tls, "server_hostname": access.configuration.tls_server_name}
    connection: Any = WebSocket(sslopt={name: value for name, value in settings.items() if value is not None})
    connection.connect(
        f"ws{url.removeprefix('http')}",
        header=[f"{name}: {value}" for name, value in headers.items()],
        subprotocols=_PROTOCOLS,
        # Without a host and a list, the package reads the environment, by other rules.
        http_proxy_host=proxy.host if proxy else "none.invalid",
        http_proxy_port=proxy.port if proxy else 1,
        http_proxy_auth=tuple(proxy.user.split(":", 1)) if proxy and proxy.user else None,
        http_no_proxy=["none.invalid"] if proxy else ["*"],
        redirect_limit=0,  # the credential is for this server alone
    )
    return connection


class ExecStream:
    """Read from and write to a command that runs in a container.

    Reading and writing raise ApiError if the connection is lost. After ``timeout`` seconds without any output the
    connection counts as lost, so the command should write to its error output from time to time.
    """

    def __init__(self, connection: Any, context: str, target: str, timeout: float) -> None:
        self._connection = connection
        self._context = context
        self._target = target
        self._timeout = timeout
        self._log = self._status = b""
        self._end = math.inf
        self._received = 0
        connection.settimeout(timeout)
        # The limits of size and time also have to hold within a message, which can announce any length.
        frames = connection.frame_buffer
        frames.recv = partial(self._receive, frames.recv)

    def _receive(self, receive: Callable[[int], bytes], size: int) -> bytes:
        """Receive bytes from the socket, and raise ApiError if the message is too large or the time is over.

        ``receive`` is the socket's function, which is asked for at most ``size`` bytes. The limits are MAX_BYTES for
        one message, and the deadline that ``read_all`` has set, if any.
        """
        data = receive(size)
        self._received += len(data)
        if self._received > MAX_BYTES:
            raise self._make_error(f"its output has more than {MAX_BYTES >> 20} MB")
        if time.monotonic() > self._end:
            raise self._make_error("it did not end in time")
        return data

    def read(self) -> bytes:
        """Return the next part of the standard output, or no bytes when the command has ended.

        Error output that arrives in the meantime is kept in ``log``. Raises ApiError.
        """
        while True:
            self._received = 0
            try:
                kind, message = self._connection.recv_data_frame(True)
            except WebSocketConnectionClosedException:
                kind = ABNF.OPCODE_CLOSE
            except WebSocketTimeoutException as problem:
                raise self._make_error(f"no output for {self._timeout:g} s") from problem
            except OSError as problem:
                raise self._make_error(f"the connection was lost: {problem}") from problem
            except ApiError:
                raise
            except Exception as problem:  # a cluster can return anything
                raise self._make_error(f"its answer is invalid: {problem}") from problem
            if kind == ABNF.OPCODE_CLOSE:
                return b""
            if kind not in (ABNF.OPCODE_BINARY, ABNF.OPCODE_TEXT) or len(message.data) < 2:
                continue
            channel = message.data[0]
            data = bytes(message.data[1:])
            if channel == STDOUT:
                return data
            if channel == STDERR:
                self._log = (self._log + data)[-_LOG_BYTES:]
            elif channel == STATUS:
                self._status = (self._status + data)[-_LOG_BYTES:]

    def read_all(self, seconds: float) -> str:
        """Wait until the command ends, and return the rest of its standard output followed by its error output.

        Raises ApiError if the command does not end within ``seconds``, or if its output is larger than MAX_BYTES.
        """
        self._end, output = time.monotonic() + seconds, bytearray()
        while part := self.read():
            output += part
            if len(output) > MAX_BYTES:
                raise self._make_error(f"its output has more than {MAX_BYTES >> 20} MB")
        return output.decode(errors="replace") + self.log

    def write(self, data: bytes) -> None:
        """Write to the standard input of the command, or raise ApiError if the connection is lost.

        The input cannot be closed, so the command must know how much to read.
        """
        try:
            self._connection.send(bytes([STDIN]) + data, ABNF.OPCODE_BINARY)
        except (OSError, WebSocketConnectionClosedException, WebSocketTimeoutException) as problem:
            raise self._make_error(f"the connection was lost: {problem}") from problem

    @property
    def log(self) -> str:
        """Return the error output that has been received so far, or its last MiB if there was more."""
        return self._log.decode(errors="replace")

    @property
    def exit_code(self) -> int:
        """Return the exit code of the command, which is known after ``read`` has returned no bytes.

        Raises ApiError if the API server has reported no exit code. The command may then still be running.
        """
        code, reason = parse_exit_code(self._status)
        if reason:
            raise self._make_error(reason)
        return code

    def close(self) -> None:
        """Close the connection, and ignore any error in doing so.

        A command that still writes output gets an error then.
        """
        with suppress(Exception):
            self._connection.close(timeout=1)

    def _make_error(self, reason: str) -> ApiError:
        """Return an ApiError with this reason that names the container of the command."""
        return ApiError(self._context, "execute in", self._target, reason, hint="Run again.")


def parse_exit_code(status: str | bytes) -> tuple[int, str]:
    """Parse the JSON status that the API server sends at the end of a command into an exit code and a problem.

    The problem is "" if the exit code is known, even if the command has failed. Otherwise it says why there is none,
    and the code 0 means nothing. An empty ``status`` counts as a lost connection.
    """
    if not status:
        return 0, "the connection was lost before the command ended"
    try:
        body = json.loads(status)
        if body.get("status") == "Success":
            return 0, ""
        causes = (body.get("details") or {}).get("causes") or []
        codes = [int(cause["message"]) for cause in causes if cause.get("reason") == "ExitCode"]
        return (codes[0], "") if codes else (0, str(body.get("message") or "no reason given"))
    except ValueError, TypeError, AttributeError, KeyError, RecursionError:
        return 0, "the API server does not say how the command ended"
