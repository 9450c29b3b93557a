# Private to this collection.
"""Write numbered test keys to an etcd, and read them back."""

from __future__ import annotations

import base64
import itertools
import time
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from .._kube.errors import ModuleError
from .gateway import Endpoint, Gateway, RequestError
from .rules import write_history as rules
from .rules.write_history import Attempt, StoredValue, WriteHistory

_PAGE = 1000
_STEP = 0.1  # seconds between checks of the stop condition during a pause
_MIN_PAUSE = 0.05  # after a failed write, so that an immediate refusal does not cause a busy loop
StopReason = Callable[[], str]  # returns why to stop, empty to continue


@dataclass
class NumberedWriter:
    """Write numbered test keys under one prefix of an etcd, note each attempt, and read the keys back.

    All times are in seconds since the first write began.
    """

    gateway: Gateway
    prefix: str  # ends with a slash, and belongs to this writer alone
    attempts: list[Attempt] = field(default_factory=list)
    acknowledged: int = 0  # how many writes etcd has acknowledged
    ended: float = 0.0  # when the writing ended

    def write(
        self, stop_reason: StopReason, pause: float, on_progress: Callable[[int], None] = lambda _count: None
    ) -> str:
        """Write one numbered key after the other until ``stop_reason`` returns a reason, and return that reason.

        ``pause`` is the seconds between two writes. ``on_progress`` gets the number of acknowledged writes after each
        of them. A write that fails is noted in ``attempts``, and raises no error.
        """
        began = time.monotonic()
        for number in itertools.count():
            reason = stop_reason()
            if reason:
                break
            if self._write(number, began, stop_reason):
                self.acknowledged += 1
                on_progress(self.acknowledged)
                _pause_between_writes(pause, stop_reason)
            else:
                _pause_between_writes(max(pause, _MIN_PAUSE), stop_reason)
        self.ended = time.monotonic() - began
        return reason

    def _write(self, number: int, since: float, stop_reason: StopReason) -> bool:
        """Try to write a number through one endpoint after the other, and return whether one has acknowledged it."""
        for position, endpoint in enumerate(self.gateway.ordered_endpoints()):
            if position and stop_reason():
                break
            began = time.monotonic() - since
            outcome, reason = self._put(endpoint, number)
            self.attempts.append(Attempt(number, str(endpoint), began, time.monotonic() - since, outcome, reason))
            if outcome == rules.ACKNOWLEDGED:
                return True
        return False

    def _put(self, endpoint: Endpoint, number: int) -> tuple[str, str]:
        """Write a number through one endpoint, and return the outcome and the reason of a failure, or ""."""
        body = {"key": _encode(self._key(number)), "value": _encode(rules.make_value(number).encode())}
        try:
            self.gateway.request(endpoint, "/v3/kv/put", body)
        except RequestError as problem:
            return problem.outcome, str(problem)
        return rules.ACKNOWLEDGED, ""

    def read(self, timeout: float) -> dict[int, StoredValue]:
        """Read all numbered keys back with linearizable reads, and return each value and version by its number.

        Raises RequestError if the reads still fail after ``timeout`` seconds.
        """
        end, start, stored = time.monotonic() + timeout, self.prefix.encode(), dict[int, StoredValue]()
        while True:
            body = {"key": _encode(start), "range_end": _encode(self._range_end), "limit": _PAGE}
            page = self.gateway.request_until("/v3/kv/range", body, end)
            entries = {base64.b64decode(entry["key"]): entry for entry in page.get("kvs", [])}
            for key, entry in entries.items():
                name = key.decode(errors="replace").removeprefix(self.prefix)
                if name.isdecimal() and key == self._key(int(name)):
                    value = base64.b64decode(entry.get("value", "")).decode(errors="replace")
                    stored[int(name)] = StoredValue(value, int(entry["version"]))
            if not page.get("more"):
                return stored
            start = max(entries) + b"\0"

    def delete_keys(self, timeout: float) -> None:
        """Delete all keys under the prefix, or raise RequestError if that still fails after ``timeout`` seconds."""
        body = {"key": _encode(self.prefix.encode()), "range_end": _encode(self._range_end)}
        self.gateway.request_until("/v3/kv/deleterange", body, time.monotonic() + timeout)

    def history(self, stored: Mapping[int, StoredValue] | None) -> WriteHistory:
        """Compare the attempts with what etcd has stored, and return the lost writes and the gaps between writes.

        ``stored`` is the result of ``read``, or None if the keys could not be read.
        """
        return rules.evaluate_writes(self.attempts, self.ended, stored)

    def _key(self, number: int) -> bytes:
        """Return the key for a number: the prefix, and then the number with at least six digits."""
        return f"{self.prefix}{number:06}".encode()

    @property
    def _range_end(self) -> bytes:
        """Return the first key that sorts after all keys with the prefix, which ends with a slash."""
        return (self.prefix.removesuffix("/") + chr(ord("/") + 1)).encode()


def make_unique_prefix(prefix: str) -> str:
    """Append a random part and a slash to a key prefix.

    With a prefix for each run, runs do not interfere, and deleting the keys removes nothing else.
    """
    return f"{prefix}{uuid.uuid4().hex}/"


def _pause_between_writes(seconds: float, stop_reason: StopReason) -> None:
    """Sleep for this many seconds, but return early if ``stop_reason`` gives a reason."""
    end = time.monotonic() + seconds
    while (remaining := end - time.monotonic()) > 0:
        time.sleep(min(remaining, _STEP))
        if remaining > _STEP and stop_reason():
            return


def _encode(key: bytes) -> str:
    """Encode a key or a value in Base64, as etcd's JSON gateway expects it."""
    return base64.b64encode(key).decode()


def make_progress_callback(file: str | None, warn: Callable[[str], None]) -> Callable[[int], None]:
    """Write 0 to a progress file, and return a function that writes the number of acknowledged writes there.

    The file is replaced atomically, so readers never see half of it. Raises ModuleError if the first write fails. Later
    failures are passed to ``warn``. Without a ``file``, the function does nothing.
    """
    if not file:
        return lambda _count: None
    path = Path(file)

    def write(count: int) -> str:
        temporary = path.with_name(f"{path.name}.new")
        try:
            temporary.write_text(f"{count}\n")
            temporary.replace(path)
        except OSError as problem:
            return f"progress_file: cannot write {path}: {problem.strerror}."
        return ""

    def on_progress(count: int) -> None:
        problem = write(count)
        if problem:  # the write check continues without this file
            warn(problem)

    problem = write(0)
    if problem:
        raise ModuleError(f"{problem} Nothing was written to etcd. Choose a file in a writable directory.")
    return on_progress
