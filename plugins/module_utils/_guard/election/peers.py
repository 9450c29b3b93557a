# Private to this collection.
"""Exchange states and votes with the guards of the other members.

The guards talk HTTPS, and sign each request and each answer with their common password. The password itself is never
sent. An answer is signed together with its request, so it fits no other request.
"""

from __future__ import annotations

import hmac
import json
import secrets
import socket
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from typing import Any

from ..passwords import list_passwords
from ..places import GUARD_PORT, GUARD_SOCKET, get_host, get_name, list_siblings
from ..tls import load_member_context
from .election import Position, Progress, State, Vote

PROBE_SECONDS = 0.25  # between two questions to each other guard
SIGNATURE = "Signature"
_ANSWER_SECONDS, _ANSWER_BYTES = 3.0, 2**20
_RECENT_PROBES = 6
# A handshake for each question would take most of the guard's processor time. A vote needs a new connection, so the
# questions must soon notice when none can be made.
_LINK_SECONDS = 4.0
# The IP address at which each member has last answered. Without this, each connection would need a DNS query.
_addresses: dict[str, str] = {}


def _list_signatures(parts: Sequence[bytes]) -> list[str]:
    """Return the HMAC of these parts in hexadecimal digits for each password of the guards, the present one first."""
    return [hmac.new(each.encode(), b"\n".join(parts), "sha256").hexdigest() for each in list_passwords("guard")]


def sign(*parts: bytes) -> str:
    """Return the HMAC-SHA256 of these parts with the guards' present password, in hexadecimal digits."""
    return _list_signatures(parts)[0]


def is_signed(signature: str, *parts: bytes) -> bool:
    """Check whether this is the signature of these parts with one of the guards' passwords."""
    return any(hmac.compare_digest(signature.encode(), each.encode()) for each in _list_signatures(parts))


def format_state(state: State) -> dict[str, Any]:
    """Convert the state of a member to a dictionary that can be sent as JSON."""
    return {**state._asdict(), "vote": state.vote and state.vote._asdict()}


def parse_state(content: Mapping[str, Any]) -> State:
    """Convert a dictionary that ``format_state`` has made, and that came as JSON, to the state of a member."""
    stalled, waiting, is_confirmed = content["progress"]
    return State(
        name=content["name"],
        vote=content["vote"] and Vote(**content["vote"]),
        role=content["role"],
        position=Position(*content["position"]),
        forks=tuple(Position(*each) for each in content["forks"]),
        unreachable=tuple(content["unreachable"]),
        is_serving=bool(content["is_serving"]),
        is_replaying=bool(content["is_replaying"]),
        has_primary=bool(content["has_primary"]),
        progress=Progress(float(stalled), float(waiting), bool(is_confirmed)),
        oldest_lsn=int(content["oldest_lsn"]),
        is_leaving=bool(content["is_leaving"]),
    )


class Link:
    """Keep a connection to another guard, which the first question opens. One thread may use it at a time."""

    def __init__(self, member: str) -> None:
        self._member, self._address, self._opened = member, "", time.monotonic()
        self._connection: HTTPConnection | None = None

    def ask(self, question: str, **values: Any) -> Any:
        """Send the signed question ``state`` or ``vote`` to the other guard, and return its decoded JSON answer.

        ``values`` are further fields of the request. Returns None if no answer with a valid signature arrives.
        """
        content = {"to": self._member, "question": question, "nonce": secrets.token_hex(16), **values}
        request = json.dumps(content).encode()
        with suppress(OSError, HTTPException):
            connection = self._connection or self._connect()
            connection.request("POST", "/", request, {SIGNATURE: sign(b"request", request)})
            response = connection.getresponse()
            answer = response.read(_ANSWER_BYTES)
            if is_signed(response.getheader(SIGNATURE, ""), b"answer", request, answer):
                _addresses[self._member] = self._address
                return json.loads(answer)
        return None

    def _connect(self) -> HTTPConnection:
        """Open a TLS connection to the other guard, at its last known IP address if there is one."""
        host = get_host(self._member)
        self._address = _addresses.pop(self._member, "") or socket.gethostbyname(host)
        self._connection = connection = HTTPConnection(self._address, GUARD_PORT, timeout=_ANSWER_SECONDS)
        connection.auto_open = False  # that would be without TLS
        connection.connect()
        connection.sock = load_member_context().wrap_socket(connection.sock, server_hostname=host)
        return connection

    def is_old(self) -> bool:
        """Check whether this object was created more than four seconds ago, and so should not be used again."""
        return time.monotonic() - self._opened > _LINK_SECONDS

    def close(self) -> None:
        """Close the connection to the other guard, if it was opened."""
        if self._connection:
            self._connection.close()


def _ask_for_vote(voter: str, number: int) -> Any:
    """Ask one guard to vote for this member for the timeline ``number``, and return its position or None.

    The position is the list ``[timeline, lsn]``. None means that the guard has refused, or has not answered.
    """
    with closing(Link(voter)) as link:
        return link.ask("vote", number=number, candidate=get_name())


def ask_own_guard() -> tuple[State | None, list[State]]:
    """Ask the guard in this container for its member's state, and for the states of the members that it hears.

    This is for the other programs in the container. Returns ``(None, [])`` if the guard does not answer within two
    seconds.
    """
    try:
        with closing(HTTPConnection("guard")) as connection:
            connection.sock = socket.socket(socket.AF_UNIX)
            connection.sock.settimeout(2.0)
            connection.sock.connect(str(GUARD_SOCKET))
            connection.request("GET", "/state")
            answer = json.load(connection.getresponse())
    except (OSError, HTTPException):
        return None, []
    return parse_state(answer), [parse_state(each) for each in answer["others"]]


def ask_others() -> list[State]:
    """Ask both other guards now, and return the states of those that answer."""

    def ask(member: str) -> Any:
        with closing(Link(member)) as link:
            return link.ask("state")

    members = [name for name in list_siblings(get_name()) if name != get_name()]
    with ThreadPoolExecutor(len(members)) as pool:
        return [parse_state(answer) for answer in pool.map(ask, members) if answer]


def ask_for_votes(voters: Sequence[str], number: int) -> Iterator[tuple[str, Position]]:
    """Ask these members in parallel to vote for this member for the timeline ``number``.

    Yields the name and the final WAL position of each voter that agrees, as the answers arrive. A voter that refuses or
    does not answer is left out. ``voters`` must not be empty.
    """
    pool = ThreadPoolExecutor(len(voters))
    futures = {pool.submit(_ask_for_vote, name, number): name for name in voters}
    pool.shutdown(wait=False)
    for future in as_completed(futures):
        if position := future.result():
            yield futures[future], Position(*position)


class Peers:
    """Ask the other two guards for their states, and remember what they have last said.

    The time without a response is counted in questions, so that a member which was paused itself accuses nobody.
    ``on_news`` is called when another member has a new role, or has changed its mind about who is unreachable.
    """

    def __init__(self, on_news: Callable[[], None] = lambda: None) -> None:
        self._on_news = on_news
        self._missed = {name: 0 for name in list_siblings(get_name()) if name != get_name()}
        self._turns = dict.fromkeys(self._missed, 0)  # the calls of probe since each has last answered
        self._answers: dict[str, tuple[float, State]] = {}
        self._idle: dict[str, Link] = {}
        self._may_skip = False
        self._lock = threading.Lock()

    def probe(self, *, is_calm: bool) -> None:
        """Ask both other guards for their states in the background. Call this once in ``PROBE_SECONDS``.

        ``is_calm`` says that all is well, so a guard that answers is only asked in every second call. A question never
        waits for a connection that is in use, so that a lost packet delays no other question.
        """
        self._may_skip = is_calm and not self._may_skip
        for name in self._missed:
            with self._lock:
                self._turns[name] += 1
                if self._may_skip and not self._missed[name]:
                    continue
                self._missed[name] += 1
            threading.Thread(target=self._ask, args=[name], daemon=True).start()

    def ask_again(self) -> None:
        """Ask the guards that have no open question once more, in the background.

        This question does not count towards the time without a response.
        """
        for name in self._missed:
            if name in self._idle and not self._missed[name]:
                threading.Thread(target=self._ask, args=[name], daemon=True).start()

    def _ask(self, name: str) -> None:
        """Ask one guard for its state and remember the answer, on an idle connection if there is one."""
        asked, link = time.monotonic(), self._idle.pop(name, None) or Link(name)
        answer = link.ask("state")
        if not answer or link.is_old() or self._idle.setdefault(name, link) is not link:
            link.close()
        if answer:
            self._accept(name, asked, parse_state(answer))

    def _accept(self, name: str, asked: float, state: State) -> None:
        """Note that a guard has answered, and keep its state unless a later question was answered already.

        ``asked`` is when the question was sent, on the monotonic clock. ``on_news`` is called if the member has a new
        role, or counts other members as unreachable than before.
        """
        with self._lock:
            self._missed[name] = self._turns[name] = 0
            last_asked, last = self._answers.get(name, (float("-inf"), state))
            if asked < last_asked:
                return
            self._answers[name] = (asked, state)
        if (state.role, state.unreachable) != (last.role, last.unreachable):
            self._on_news()

    def list_known(self) -> list[State]:
        """Return the last state of each other member whose guard has ever answered, however long ago."""
        with self._lock:
            return [state for _asked, state in self._answers.values()]

    def list_recent(self) -> list[State]:
        """Return the last state of each other member whose guard has missed fewer than six questions in a row.

        A member whose guard has never answered is left out.
        """
        return [state for state in self.list_known() if self._missed[state.name] < _RECENT_PROBES]

    def list_unreachable(self, seconds: float) -> list[str]:
        """Return the names of the members whose guards have been asked in vain for more than ``seconds``."""
        return [name for name in self._missed if self.count_unanswered(name) > seconds]

    def count_unanswered(self, name: str) -> float:
        """Return the seconds for which the guard of this member has been asked in vain.

        The time is counted in open or failed questions, each as ``PROBE_SECONDS``. The result is 0 after an answer, and
        for a name that is not that of another member.
        """
        return self._missed.get(name, 0) * PROBE_SECONDS

    def count_unheard(self, name: str) -> float:
        """Return the seconds since this member's guard last answered, counted in calls of ``probe``.

        Unlike in ``count_unanswered``, the calls that did not ask that guard count too. The result is 0 for a name that
        is not that of another member.
        """
        return self._turns.get(name, 0) * PROBE_SECONDS
