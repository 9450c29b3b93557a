# Private to this collection.
"""Run the guard, which lets a member become the primary only with the vote of a second member.

The guard runs beside Patroni. The other guards send signed requests to its port. Anybody may send these requests there:

- ``GET /metrics``, for Prometheus.
- ``GET /write`` and ``GET /read``, for HAProxy: the status is 200 if new clients may be sent to this member.

Programs in its own container ask the guard on a Unix socket:

- ``GET /state``: what it tells the other guards, with the last answers of those that it reaches in ``others``.
- ``POST /promote``: Patroni's hook ``pre_promote``. It starts the election, and waits until that is over.
- ``POST /alone/NUMBER/USED``: go on without the other members, if NUMBER is that of the present vote. USED is the
  highest number with which any member has done that.
- ``POST /cancel-switchover``: delete Patroni's request for a switchover from the coordinator.
"""

from __future__ import annotations

import json
import logging
import os
import select
import signal
import socket
import socketserver
import threading
import time
from collections.abc import Callable, Collection, Mapping
from functools import lru_cache, partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from io import BufferedReader, RawIOBase
from pathlib import Path
from typing import Any

from . import access, locks, metrics, tls
from .election import election, health
from .election.candidacy import Candidacy
from .election.keys import Etcd
from .election.member import Member
from .election.peers import PROBE_SECONDS, SIGNATURE, Peers, format_state, is_signed, sign
from .files import allow_many_files
from .passwords import choose_password
from .patroni import patroni_api
from .places import (
    API_PORT,
    CERTIFICATE,
    CHECK_SECONDS,
    GUARD_PORT,
    GUARD_SOCKET,
    GUARDED,
    MEMBER_VARIABLE,
    PORT,
    get_name,
)
from .session import ServerError, Session, accepts
from .wal_files import WalError

_REQUEST_BYTES = 2048
_REQUEST_SECONDS = 5
# The time between two runs of each of the guard's periodic checks.
_CERTIFICATE_SECONDS = 2.0
_PASSWORD_SECONDS = 0.5
_VOLUME_SECONDS = 2.0
_HELP_SECONDS = 1.0
_SESSION_SECONDS = 2.0
_SHUTDOWN_SECONDS = 0.5
# Between two steps of the guard: while something changes, in a primary that works, and in a replica that works.
_BUSY_SECONDS = 0.08
_PRIMARY_SECONDS = 0.25
_REPLICA_SECONDS = 1.0
_STUCK_CHECKS = 4  # after a jump of the clock, Patroni calls itself stuck until its next loop
_logger = logging.getLogger(__name__)


class Guard:
    """Hold the state that the threads of the guard share, and provide the steps that those threads repeat."""

    def __init__(self) -> None:
        self.peers = Peers(on_news=self.wake)
        self.member = Member(self.peers)
        self.etcd = Etcd(self.peers)
        self.hooks: set[object] = set()  # the requests in which Patroni waits for a promotion
        self.candidacy = Candidacy(self.member, self.peers, self.etcd, lambda: bool(self.hooks))
        self._routes: Collection[str] = ()
        self._changed = threading.Condition()
        self._woken = threading.Condition()
        self._problems: dict[str, str] = {}
        self._patience = health.Patience()
        self._stuck_checks = 0  # how many checks in a row have found Patroni's main loop stuck
        self._session = Session()
        self._logins = access.LoginWatch()
        self._shown = ""  # the certificate when Patroni and PostgreSQL were last seen to have it

    def attempt(self, step: Callable[..., Any], *arguments: Any) -> Any:
        """Call ``step`` and return its result, or log its exception and return None.

        Steps often fail while PostgreSQL or etcd are away, so a problem that repeats is only logged once.
        """
        try:
            result = step(*arguments)
        except Exception as problem:
            if self._problems.get(step.__name__) != repr(problem):
                is_expected = isinstance(problem, (OSError, ServerError, WalError))
                _logger.warning("cannot %s: %s", step.__name__.replace("_", " "), problem, exc_info=not is_expected)
            self._problems[step.__name__] = repr(problem)
            return None
        self._problems.pop(step.__name__, None)
        return result

    def check_its_certificate(self) -> None:
        """Make Patroni and PostgreSQL reload if one of them shows another certificate than the mounted file has.

        Nothing happens while Patroni does not answer, because a server that does not listen yet may have read the old
        certificate already.
        """
        certificate = CERTIFICATE.read_text()
        if certificate == self._shown or not patroni_api.is_alive():
            return
        if tls.are_current([PORT, API_PORT]):
            self._shown = certificate if tls.read_shown(PORT) else ""
        else:
            _logger.info("loading a new certificate")
            patroni_api.reload()

    def choose_passwords(self) -> None:
        """Find out which passwords of the replicator and the rewinder the primary accepts, and use those from now on.

        The primary is the member that this member has voted for, and is only asked while a password is being changed.
        Nothing happens without such a vote. ``get_password`` returns the chosen passwords.
        """
        vote = self.member.describe().vote
        if vote and vote.member:
            for account in GUARDED:
                choose_password(account, partial(accepts, vote.member, account))

    def check_the_sessions(self) -> None:
        """End the sessions whose locks block all logins, and those of users who have lost their access.

        Logins that last too long are ended too. While logins are blocked, the server seems to be away. So the checks go
        on for as long as the guard's own session is still open.
        """
        if self.member.server.seen.is_serving or self._session.is_connected:
            locks.free_lock_table(self._session)
            locks.free_logins(self._session)
            access.end_refused_sessions(self._session)
            self._logins.end_delayed_logins(self._session)

    def list_heard(self) -> list[election.State]:
        """Return the last states of the other members whose guards have answered within the failover time."""
        away = self.peers.list_unreachable(self.member.failover_seconds)
        return [each for each in self.peers.list_known() if each.name not in away]

    def probe(self) -> None:
        """Ask the other guards for their states, and update the routes that the proxies may use.

        The questions run in the background, so the routes follow from the answers to earlier calls. This never waits,
        so it goes on while the disk hangs.
        """
        self.peers.probe(is_calm=self.is_calm())
        self._update_routes()

    def adjust(self) -> None:
        """Let the member take its next step in the election, and then update the routes for the proxies.

        The step is to finish a promotion, to cast a first vote, to lead, or to follow the elected primary. A standby
        without a primary first asks the other guards once more for their states.
        """
        own = self.member.describe()
        if own.role in election.STANDBYS and not own.has_primary:
            self.peers.ask_again()  # a failover waits twice for the news of the other replica
        try:
            self.member.adjust()
        finally:
            self._update_routes()

    def help_standby(self) -> None:
        """Restart or copy a standby that is blocked, but only if etcd says now that Patroni is not paused.

        A standby is blocked if it has neither streamed nor replayed for over two seconds, although there is a primary.
        A person who has paused Patroni may be working on this data. And a Patroni that is paused, or has no etcd, would
        not start the server again. This step has a thread of its own, because no vote may wait for etcd.
        """
        if self.member.is_blocked() and not self.etcd.read().is_paused:
            self.member.adjust(may_help=True)

    def revive_server(self) -> None:
        """Restart a Patroni that keeps its server stopped while the others need its vote.

        Call this once a second. Patroni is only restarted when several calls in a row have found that, and rewinds are
        then forbidden for as long as the vote is needed.

        Once Patroni has decided on a rewind, it waits for that for as long as another member has the leader key. That
        member may never become the primary without this vote. A new Patroni finds no primary, and starts the server.
        """
        is_serving = self.member.server.seen.is_serving
        is_kept_stopped = bool(self.attempt(self.check_whether_kept_stopped))
        self._patience = self._patience.count_check(
            self.peers.list_recent(), is_serving=is_serving, is_kept_stopped=is_kept_stopped
        )
        if not (self._patience.is_over and self.member.put_rewind_off()):
            return
        self._patience = self._patience.double()
        _restart_patroni("it does not start PostgreSQL, and an election needs this member")

    def revive_patroni(self) -> None:
        """Restart Patroni when four calls in a row have found its main loop stuck. PostgreSQL keeps running.

        Patroni waits for ever for the answer of a server that has frozen, because the kernel there keeps the connection
        alive. The liveness probe would end the whole container, and a minute later. Patroni is not asked while the
        member works, nor while it has no whole data, as during a copy or a rewind.
        """
        is_stuck = not self.is_calm() and self.member.server.seen.role != election.EMPTY and patroni_api.is_stuck()
        self._stuck_checks = self._stuck_checks + 1 if is_stuck else 0
        if self._stuck_checks == _STUCK_CHECKS:
            _restart_patroni("its main loop is stuck")

    def check_whether_kept_stopped(self) -> bool:
        """Check whether Patroni keeps PostgreSQL stopped although another member needs this member's vote.

        That only counts while Patroni is not paused, and another member has the leader key. Raises OSError.
        """
        if self.member.server.seen.run or not health.is_missed(self.member.describe(), self.peers.list_recent()):
            return False
        keys = self.etcd.read()
        return not keys.is_paused and keys.holder not in ("", get_name()) and not patroni_api.is_starting_server()

    def _update_routes(self) -> None:
        """Decide again whether the proxies may send readers and writers here, and wake their checks on a change."""
        is_cut_off = len(self.peers.list_unreachable(health.CONFIRM_SECONDS)) == election.MEMBERS - 1
        is_cut_off = is_cut_off and not self.member.server.was_confirmed_lately()
        with self._changed:
            routes = health.list_routes(self.member.describe(), self.peers.list_known(), is_cut_off=is_cut_off)
            if routes != self._routes:
                self._routes = routes
                self._changed.notify_all()

    def await_route(self, route: str, *, was_open: bool) -> bool:
        """Wait until the route ``read`` or ``write`` differs from what a proxy knows, and return whether it is open.

        ``was_open`` is what the proxy knows. Without a change, this returns after the time in ``CHECK_SECONDS``. So a
        proxy learns of a change at once, although it seldom asks.
        """
        with self._changed:
            self._changed.wait_for(lambda: (route in self._routes) != was_open, CHECK_SECONDS[route])
            return route in self._routes

    def choose_pause(self) -> float:
        """Return the seconds until the guard's next step: 0.25 on a primary and 1 on a replica that work, else 0.08.

        A primary works while its commits are confirmed, and a replica while it streams from a primary whose guard
        answers. A guard whose database works should cost next to nothing.
        """
        own = self.member.describe()
        if own.role == election.PRIMARY:
            return _PRIMARY_SECONDS if own.progress.is_confirmed else _BUSY_SECONDS
        is_heard = own.vote is not None and self.peers.count_unanswered(own.vote.member) < 1
        return _REPLICA_SECONDS if own.has_primary and own.is_serving and is_heard else _BUSY_SECONDS

    def is_calm(self) -> bool:
        """Check whether this member works, as a primary whose commits are confirmed or as a replica of one.

        A replica only works while it streams, and the guard of its primary has answered within the last second.
        """
        return self.choose_pause() != _BUSY_SECONDS

    def repeat(self, step: Callable[[], None], pause: float = 0) -> None:
        """Call ``step`` for ever, and log its errors.

        ``pause`` is the seconds from the start of one call to the next. By default the pause depends on the state of
        the member, and ``wake`` ends it.
        """
        while True:
            began = time.monotonic()
            self.attempt(step)
            if pause:
                time.sleep(max(0, began + pause - time.monotonic()))
            else:
                with self._woken:
                    self._woken.wait(self.choose_pause())

    def wake(self) -> None:
        """End the pause of the steps that have no fixed interval, so that they run again at once."""
        with self._woken:
            self._woken.notify_all()


def _restart_patroni(reason: str) -> None:
    """Log the reason, and ask the launcher to kill Patroni and start it again. PostgreSQL keeps running."""
    _logger.warning("restarting Patroni: %s", reason)
    os.kill(os.getppid(), signal.SIGUSR2)  # see launcher.py


@lru_cache(maxsize=1)
def _measure(guard: Guard, _second: int) -> bytes:
    """Return the body for ``GET /metrics``, which is computed once a second however often strangers ask.

    ``_second`` is the present second, and only serves as the key of the cache.
    """
    of_members = metrics.measure_members(guard.member.describe(), guard.list_heard())
    of_container = metrics.measure_container(has_backups=MEMBER_VARIABLE in os.environ)
    return metrics.format_samples([*of_members, *of_container]).encode()


class _LimitedReader(RawIOBase):
    """Read one request from a socket, and end the input after 2,048 bytes or five seconds.

    Without this, Python accepts megabytes of headers from anybody, as slowly as they like, before the signature is
    checked.
    """

    def __init__(self, connection: socket.socket) -> None:
        self._connection = connection
        self._left = _REQUEST_BYTES
        self._end = time.monotonic() + _REQUEST_SECONDS

    def readable(self) -> bool:
        """Return True, because ``BufferedReader`` only accepts a stream that says it can be read."""
        return True

    def readinto(self, buffer: Any) -> int:
        """Receive bytes into the buffer and return their number, or 0 once the bytes or the time are used up."""
        if not self._left or time.monotonic() > self._end:
            return 0
        size = self._connection.recv_into(buffer, min(len(buffer), self._left))
        self._left -= size
        return size


class Handler(BaseHTTPRequestHandler):
    """Provide what the guard's handlers for its port and for its Unix socket have in common."""

    guard: Guard
    timeout = _REQUEST_SECONDS
    wbufsize = -1  # an answer in one packet

    def answer(self, status: HTTPStatus, body: bytes = b"", headers: Mapping[str, str] | None = None) -> None:
        """Send an HTTP response with this status, body and additional headers."""
        self.send_response_only(status)
        for name, value in {"Content-Length": str(len(body)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_arguments: Any) -> None:
        """Log nothing about a request, because there are several requests in each second."""


class PeerHandler(Handler):
    """Answer the requests of the other guards, the proxies and Prometheus on the guard's port.

    A connection only stays open after a signed request.
    """

    def handle_one_request(self) -> None:
        """Handle the next request of this connection, with new limits for its size and its duration."""
        self.rfile.close()
        self.rfile = BufferedReader(_LimitedReader(self.connection))
        super().handle_one_request()

    def do_GET(self) -> None:
        """Answer a request for the metrics, or a proxy's check of the route ``read`` or ``write``.

        A check first waits a few seconds for the route to change. Its status is then 200 if the route is open, and 503
        if not. Any other path gets 404.
        """
        if self.path == "/metrics":
            body = _measure(self.guard, int(time.monotonic()))
            self.answer(HTTPStatus.OK, body, {"Content-Type": metrics.CONTENT_TYPE})
        elif self.path[1:] in CHECK_SECONDS:
            was_open = not self.headers.get("X-Haproxy-Server-State", "").startswith("DOWN")
            is_open = self.guard.await_route(self.path[1:], was_open=was_open)
            self.answer(HTTPStatus.OK if is_open else HTTPStatus.SERVICE_UNAVAILABLE)
        else:
            self.answer(HTTPStatus.NOT_FOUND)

    def do_POST(self) -> None:
        """Answer another guard's signed request for a vote or for this member's state, and sign the answer.

        The status is 401 without a valid signature, and 421 if the request is meant for another member.
        """
        length = self.headers.get("Content-Length", "")
        request = self.rfile.read(int(length)) if length.isdecimal() else b""
        if not is_signed(self.headers.get(SIGNATURE, ""), b"request", request):
            self.answer(HTTPStatus.UNAUTHORIZED)
            return
        content = json.loads(request)
        member = self.guard.member
        if content["to"] != get_name():  # its Service leads to the wrong Pod
            self.answer(HTTPStatus.MISDIRECTED_REQUEST)
            return
        if content["question"] == "vote":
            result = self.guard.attempt(member.vote, content["number"], content["candidate"])
            self.guard.wake()
        else:
            result = format_state(member.describe())
        body = json.dumps(result).encode()
        self.answer(HTTPStatus.OK, body, {SIGNATURE: sign(b"answer", request, body), "Connection": "keep-alive"})


class LocalHandler(Handler):
    """Answer the requests of the programs in this container on the guard's Unix socket."""

    def do_GET(self) -> None:
        """Answer with this member's state in JSON, with the states of the members that it hears in ``others``."""
        own = format_state(self.guard.member.describe())
        others = [*map(format_state, self.guard.list_heard())]
        self.answer(HTTPStatus.OK, json.dumps({**own, "others": others}).encode())

    def do_POST(self) -> None:
        """Carry out the command ``promote``, ``alone`` or ``cancel-switchover`` that the path names.

        The status is 200 if the command is done, 409 if it is refused or unknown, and 503 after an error. ``promote``
        starts the election and waits for its end, and gets 200 even if this member was not promoted.
        """
        command, *numbers = self.path[1:].split("/")
        try:
            if command == "promote":
                self._await_promotion()
                is_done = True  # after a failed hook, Patroni would give the key up. It cannot promote anyway
            elif command == "alone" and len(numbers) == 2:
                is_done = self.guard.member.go_on_alone(*map(int, numbers))
            elif is_done := command == "cancel-switchover":
                self.guard.etcd.delete("failover")  # Patroni's API only does that if it is scheduled
        except (OSError, ServerError, WalError) as problem:
            self.answer(HTTPStatus.SERVICE_UNAVAILABLE, str(problem).encode())
        else:
            self.answer(HTTPStatus.OK if is_done else HTTPStatus.CONFLICT)

    def _await_promotion(self) -> None:
        """Let the guard hold an election, and wait until PostgreSQL is the primary or stops.

        The wait has no time limit, but also ends if Patroni cancels its hook ``pre_promote``.
        """
        hook = select.poll()  # select() fails if strangers have opened a thousand connections
        hook.register(self.connection, select.POLLIN)
        self.guard.hooks.add(self)
        self.guard.wake()
        try:
            while self.guard.member.describe().role in (*election.STANDBYS, election.PROMOTING):
                if hook.poll(1000 * _BUSY_SECONDS / 2):
                    return
        finally:
            self.guard.hooks.discard(self)


class _Threads(socketserver.ThreadingMixIn, socketserver.BaseServer):
    """Serve each connection in a thread of its own, which does not keep the guard from ending."""

    daemon_threads = True
    block_on_close = False

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Log the exception of a request at the level debug only, in place of printing a traceback."""
        _logger.debug("no answer for %s", client_address, exc_info=True)  # as a rule, the caller has given up


class PeerServer(_Threads, socketserver.TCPServer):
    """Serve the guard's TCP port with TLS."""

    allow_reuse_address = True
    request_queue_size = 128

    def finish_request(self, request: Any, client_address: Any) -> None:
        """Make the TLS handshake, and then handle the requests of this connection.

        The handshake is in the thread of the connection, because a stranger can take its time for it.
        """
        request.settimeout(_REQUEST_SECONDS)
        with tls.load_server_context().wrap_socket(request, server_side=True) as secure:
            super().finish_request(secure, client_address)


class LocalServer(_Threads, socketserver.UnixStreamServer):
    """Serve the guard's Unix socket, which only the programs in this container can reach."""

    request_queue_size = 32


def main() -> None:
    """Start the guard's two servers and a thread for each of its periodic steps, and run for ever."""
    Path("/proc/self/comm").write_text("guard")
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s: guard: %(message)s")
    allow_many_files()
    Handler.guard = guard = Guard()
    # The guard looks before it answers. If it called an empty volume a stopped server, no database would be created.
    guard.attempt(guard.member.server.observe)
    GUARD_SOCKET.unlink(missing_ok=True)
    servers = [PeerServer(("", GUARD_PORT), PeerHandler), LocalServer(str(GUARD_SOCKET), LocalHandler)]
    for each in servers:
        threading.Thread(target=each.serve_forever, daemon=True).start()
    for step, pause in (
        (guard.probe, PROBE_SECONDS),
        (guard.candidacy.seek_election, 0),
        (guard.help_standby, _HELP_SECONDS),
        (guard.revive_server, _HELP_SECONDS),
        (guard.revive_patroni, _HELP_SECONDS),
        (guard.member.server.probe_volume, _VOLUME_SECONDS),
        (guard.check_its_certificate, _CERTIFICATE_SECONDS),
        (guard.check_the_sessions, _SESSION_SECONDS),
        (access.ShutdownWatch().end_stalled_processes, _SHUTDOWN_SECONDS),
        (guard.choose_passwords, _PASSWORD_SECONDS),
    ):
        threading.Thread(target=guard.repeat, args=[step, pause], daemon=True).start()
    guard.repeat(guard.adjust)


if __name__ == "__main__":
    main()
