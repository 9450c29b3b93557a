# Private to this collection.
"""How guards talk to each other: HTTPS, with each request and each answer signed by their common password.

The password itself is never sent. An answer is signed together with its request, so it fits no other one.
"""

from __future__ import annotations

import hmac
import json
import os
import secrets
import socket
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from typing import Any

from .election import Position, State, Vote
from .places import GUARD_PORT, GUARD_SOCKET, GUARDED, get_host, get_name, list_siblings
from .tls import load_member_context

PROBE_SECONDS = 0.25  # between two questions to each other guard
SIGNATURE = "Signature"
_ANSWER_SECONDS, _ANSWER_BYTES = 3.0, 2**20
_RECENT_PROBES = 6
# Where each member has answered its last question. Without this, the DNS of a cluster gets dozens of queries a second.
_addresses: dict[str, str] = {}


def sign(*parts: bytes) -> str:
    return hmac.new(os.environ[GUARDED["guard"]].encode(), b"\n".join(parts), "sha256").hexdigest()


def is_signed(signature: str, *parts: bytes) -> bool:
    return hmac.compare_digest(signature.encode(), sign(*parts).encode())


def format_state(state: State) -> dict[str, Any]:
    return {**state._asdict(), "vote": state.vote and state.vote._asdict()}


def parse_state(content: Mapping[str, Any]) -> State:
    vote = content["vote"] and Vote(**content["vote"])
    forks = tuple(Position(*each) for each in content["forks"])
    return State(
        content["name"], vote, content["role"], Position(*content["position"]), forks, tuple(content["unreachable"])
    )


def ask(member: str, question: str, **values: Any) -> Any:
    """None without an answer that this member has signed."""
    request = json.dumps({"to": member, "question": question, "nonce": secrets.token_hex(16), **values}).encode()
    with suppress(OSError, HTTPException):
        address = _addresses.pop(member, "") or socket.gethostbyname(get_host(member))
        with closing(HTTPConnection(address, GUARD_PORT, timeout=_ANSWER_SECONDS)) as connection:
            connection.connect()
            connection.sock = load_member_context().wrap_socket(connection.sock, server_hostname=get_host(member))
            connection.request("POST", "/", request, {SIGNATURE: sign(b"request", request)})
            response = connection.getresponse()
            answer = response.read(_ANSWER_BYTES)
        if is_signed(response.getheader(SIGNATURE, ""), b"answer", request, answer):
            _addresses[member] = address
            return json.loads(answer)
    return None


def ask_own_guard() -> tuple[State | None, list[State]]:
    """For other programs in its container: its state, or None without an answer, and those of the others that it
    hears."""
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


def ask_for_votes(voters: Sequence[str], number: int) -> Iterator[tuple[str, Position]]:
    """The voters that agree and their final positions, as their answers arrive."""
    pool = ThreadPoolExecutor(len(voters))
    futures = {pool.submit(ask, name, "vote", number=number, candidate=get_name()): name for name in voters}
    pool.shutdown(wait=False)
    for future in as_completed(futures):
        if position := future.result():
            yield futures[future], Position(*position)


class Peers:
    """What the other two guards have last said. Time without a response is counted in questions, so that a member
    which was paused itself accuses nobody."""

    def __init__(self) -> None:
        self._missed = {name: 0 for name in list_siblings(get_name()) if name != get_name()}
        self._answers: dict[str, tuple[float, State]] = {}
        self._lock = threading.Lock()

    def probe(self) -> None:
        """Each question has a connection of its own, so that a lost packet delays no other."""
        for name in self._missed:
            with self._lock:
                self._missed[name] += 1
            threading.Thread(target=self._ask, args=[name], daemon=True).start()

    def _ask(self, name: str) -> None:
        asked = time.monotonic()
        if answer := ask(name, "state"):
            with self._lock:
                self._missed[name] = 0
                if name not in self._answers or self._answers[name][0] < asked:
                    self._answers[name] = (asked, parse_state(answer))

    def list_known(self) -> list[State]:
        with self._lock:
            return [state for _asked, state in self._answers.values()]

    def list_recent(self) -> list[State]:
        return [state for state in self.list_known() if self._missed[state.name] < _RECENT_PROBES]

    def list_unreachable(self, seconds: float) -> list[str]:
        return [name for name, missed in self._missed.items() if missed * PROBE_SECONDS > seconds]
