# Private to this collection.
"""The guard: a program beside Patroni that lets a member become the primary only with the vote of a second one.

The other guards ask it on its port, where anybody may also ``GET /metrics``.
Programs in its own container ask it on a Unix socket:

- ``GET /state``: what it tells the others, with the last answers of those that it reaches in ``others``.
- ``POST /promote``: Patroni's hook ``pre_promote``. The answer comes when this member is the primary.
- ``POST /alone/NUMBER/USED``: go on without the other members, if NUMBER is that of the present vote. USED is the
  highest number with which any member has done that.
- ``POST /cancel-switchover``.
"""

from __future__ import annotations

import json
import logging
import os
import select
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Mapping
from functools import lru_cache, partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from io import BufferedReader, RawIOBase
from pathlib import Path
from typing import Any

from . import election, metrics, patroni_api, tls
from .candidacy import Candidacy
from .keys import Etcd
from .member import Member
from .passwords import choose_password
from .peers import PROBE_SECONDS, SIGNATURE, Peers, format_state, is_signed, sign
from .places import API_PORT, CERTIFICATE, GUARD_PORT, GUARD_SOCKET, GUARDED, MEMBER_VARIABLE, PORT, get_name
from .server import ServerError, accepts

_REQUEST_BYTES, _REQUEST_SECONDS = 2048, 5
_STEP_SECONDS, _CERTIFICATE_SECONDS, _PASSWORD_SECONDS = 0.15, 2.0, 0.5
_logger = logging.getLogger(__name__)


class Guard:
    def __init__(self) -> None:
        self.peers = Peers()
        self.member, self.etcd = Member(self.peers), Etcd(self.peers)
        self.candidacy = Candidacy(self.member, self.peers, self.etcd)
        self._problems: dict[str, str] = {}
        self._shown = ""  # the certificate when Patroni and PostgreSQL were last seen to have it

    def attempt(self, step: Callable[..., Any], *arguments: Any) -> Any:
        """None if it fails, as steps do while PostgreSQL or etcd are away. The same problem is logged once."""
        try:
            result = step(*arguments)
        except Exception as problem:
            if self._problems.get(step.__name__) != repr(problem):
                is_expected = isinstance(problem, (OSError, ServerError))
                _logger.warning("cannot %s: %s", step.__name__.replace("_", " "), problem, exc_info=not is_expected)
            self._problems[step.__name__] = repr(problem)
            return None
        self._problems.pop(step.__name__, None)
        return result

    def renew_certificate(self) -> None:
        """A server that does not listen yet may have read the old one already, so Patroni must have answered."""
        certificate = CERTIFICATE.read_text()
        if certificate == self._shown or not patroni_api.is_alive():
            return
        if tls.are_current([PORT, API_PORT]):
            self._shown = certificate if tls.read_shown(PORT) else ""
        else:
            _logger.info("loading a new certificate")
            patroni_api.reload()

    def choose_passwords(self) -> None:
        vote = self.member.describe().vote
        if vote and vote.member:
            for account in GUARDED:
                choose_password(account, partial(accepts, vote.member, account))

    def list_heard(self) -> list[election.State]:
        away = self.peers.list_unreachable(self.member.failover_seconds)
        return [each for each in self.peers.list_known() if each.name not in away]

    def repeat(self, step: Callable[[], None], pause: float) -> None:
        while True:
            self.attempt(step)
            time.sleep(pause)


@lru_cache(maxsize=1)
def _measure(guard: Guard, _second: int) -> bytes:
    """Once a second, however often strangers ask."""
    of_members = metrics.measure_members(guard.member.describe(), guard.list_heard())
    of_container = metrics.measure_container(has_backups=MEMBER_VARIABLE in os.environ)
    return metrics.format_samples([*of_members, *of_container]).encode()


class _LimitedReader(RawIOBase):
    """Python accepts megabytes of headers from anybody, as slowly as they like, before the signature is checked."""

    def __init__(self, connection: socket.socket) -> None:
        self._connection, self._left, self._end = connection, _REQUEST_BYTES, time.monotonic() + _REQUEST_SECONDS

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if not self._left or time.monotonic() > self._end:
            return 0
        size = self._connection.recv_into(buffer, min(len(buffer), self._left))
        self._left -= size
        return size


class Handler(BaseHTTPRequestHandler):
    guard: Guard
    timeout = _REQUEST_SECONDS
    wbufsize = -1  # an answer in one packet

    def answer(self, status: HTTPStatus, body: bytes = b"", headers: Mapping[str, str] | None = None) -> None:
        self.send_response_only(status)
        for name, value in {"Content-Length": str(len(body)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_arguments: Any) -> None:
        """There are several requests in each second."""


class PeerHandler(Handler):
    """The connection only stays open after a signed request."""

    def handle_one_request(self) -> None:
        self.rfile.close()
        self.rfile = BufferedReader(_LimitedReader(self.connection))
        super().handle_one_request()

    def do_GET(self) -> None:
        if self.path == "/metrics":
            body = _measure(self.guard, int(time.monotonic()))
            self.answer(HTTPStatus.OK, body, {"Content-Type": metrics.CONTENT_TYPE})
        else:
            self.answer(HTTPStatus.NOT_FOUND)

    def do_POST(self) -> None:
        length = self.headers.get("Content-Length", "")
        request = self.rfile.read(int(length)) if length.isdecimal() else b""
        if not is_signed(self.headers.get(SIGNATURE, ""), b"request", request):
            self.answer(HTTPStatus.UNAUTHORIZED)
            return
        content, member = json.loads(request), self.guard.member
        if content["to"] != get_name():  # its Service leads to the wrong Pod
            self.answer(HTTPStatus.MISDIRECTED_REQUEST)
            return
        if content["question"] == "vote":
            result = self.guard.attempt(member.vote, content["number"], content["candidate"])
        else:
            result = format_state(member.describe())
        body = json.dumps(result).encode()
        self.answer(HTTPStatus.OK, body, {SIGNATURE: sign(b"answer", request, body), "Connection": "keep-alive"})


class LocalHandler(Handler):
    def do_GET(self) -> None:
        own, others = format_state(self.guard.member.describe()), [*map(format_state, self.guard.list_heard())]
        self.answer(HTTPStatus.OK, json.dumps({**own, "others": others}).encode())

    def do_POST(self) -> None:
        command, *numbers = self.path[1:].split("/")
        try:
            if command == "promote":
                is_done = self._await_promotion()
            elif command == "alone" and len(numbers) == 2:
                is_done = self.guard.member.go_on_alone(*map(int, numbers))
            elif is_done := command == "cancel-switchover":
                self.guard.etcd.delete("failover")  # Patroni's API only does that if it is scheduled
        except (OSError, ServerError) as problem:
            self.answer(HTTPStatus.SERVICE_UNAVAILABLE, str(problem).encode())
        else:
            self.answer(HTTPStatus.OK if is_done else HTTPStatus.CONFLICT)

    def _await_promotion(self) -> bool:
        """Or until Patroni cancels the hook. False if PostgreSQL stops: Patroni does not start it while it waits."""
        began, member, pause = time.monotonic(), self.guard.member, 0.0
        hook = select.poll()  # select() fails if strangers have opened a thousand connections
        hook.register(self.connection, select.POLLIN)
        while member.describe().role == election.STANDBY and not hook.poll(1000 * pause):
            self.guard.attempt(self.guard.candidacy.try_election, time.monotonic() - began)
            pause = _STEP_SECONDS
        return election.is_winner(member.describe())


class _Threads(socketserver.ThreadingMixIn, socketserver.BaseServer):
    daemon_threads, block_on_close = True, False

    def handle_error(self, request: Any, client_address: Any) -> None:
        _logger.debug("no answer for %s", client_address, exc_info=True)  # as a rule, the caller has given up


class PeerServer(_Threads, socketserver.TCPServer):
    allow_reuse_address, request_queue_size = True, 128

    def finish_request(self, request: Any, client_address: Any) -> None:
        """In the thread of this request, because a stranger can take its time for the handshake."""
        request.settimeout(_REQUEST_SECONDS)
        with tls.load_server_context().wrap_socket(request, server_side=True) as secure:
            super().finish_request(secure, client_address)


class LocalServer(_Threads, socketserver.UnixStreamServer):
    request_queue_size = 32


def main() -> None:
    Path("/proc/self/comm").write_text("guard")
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s: guard: %(message)s")
    Handler.guard = guard = Guard()
    GUARD_SOCKET.unlink(missing_ok=True)
    servers = [PeerServer(("", GUARD_PORT), PeerHandler), LocalServer(str(GUARD_SOCKET), LocalHandler)]
    for each in servers:
        threading.Thread(target=each.serve_forever, daemon=True).start()
    for step, pause in (
        (guard.peers.probe, PROBE_SECONDS),
        (guard.candidacy.watch_leader_key, _STEP_SECONDS),
        (guard.renew_certificate, _CERTIFICATE_SECONDS),
        (guard.choose_passwords, _PASSWORD_SECONDS),
    ):
        threading.Thread(target=guard.repeat, args=[step, pause], daemon=True).start()
    guard.repeat(guard.member.adjust, _STEP_SECONDS)


if __name__ == "__main__":
    main()
