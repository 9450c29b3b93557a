"""Test the write check against a simulated etcd that can fail: attempts, stored keys, results and messages."""

from __future__ import annotations

import base64
import json
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import writer as writer_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.gateway import (
    Endpoint,
    Gateway,
    RequestError,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.write_history import (
    ACKNOWLEDGED,
    REFUSED,
    UNKNOWN,
    StoredValue,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.writer import (
    NumberedWriter,
    make_unique_prefix,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.modules import etcd_write_check
from ansible_collections.kubeblocks.multicluster.plugins.modules.etcd_write_check import ARGUMENT_SPEC, run

A, R, U = ACKNOWLEDGED, REFUSED, UNKNOWN
LATE = "written, but no response"
PREFIX = "p/x/"
NO_RESPONSES = "a:1: no response; b:1: no response; c:1: no response"


class FakeEtcd(Gateway):
    """Simulate an etcd in memory, by default with the endpoints a, b and c.

    ``outcomes`` has the outcomes of the next writes, and later writes are acknowledged. ``before_read`` and
    ``before_write`` are called before each such request. While ``is_unreachable`` is true, no request gets a response.
    """

    def __init__(self, outcomes: list[str], endpoints: str = "abc") -> None:
        super().__init__([Endpoint("http", name, 1) for name in endpoints], 1)
        self.outcomes = outcomes
        self.keys: dict[bytes, tuple[bytes, int]] = {}
        self.ranges: list[tuple[bytes, bytes]] = []
        self.is_unreachable = False
        self.before_read: Callable[[], None] = lambda: None
        self.before_write: Callable[[], None] = lambda: None

    def _send(self, endpoint: Endpoint, path: str, text: str) -> tuple[int, bytes]:
        body = json.loads(text)
        key, end = (base64.b64decode(body.get(name, "")) for name in ("key", "range_end"))
        if path == "/v3/kv/put":
            self.before_write()
        if self.is_unreachable:
            raise RequestError("no response", U)
        if path == "/v3/kv/put":
            answer: dict[str, Any] = self._put(key, base64.b64decode(body["value"]))
        else:
            self.ranges.append((key, end))
            answer = self._range(key, end, body.get("limit", 0), delete=path == "/v3/kv/deleterange")
        return 200, json.dumps({"header": {"cluster_id": "7", "revision": "5"}, **answer}).encode()

    def _put(self, key: bytes, value: bytes) -> dict[str, Any]:
        outcome = self.outcomes.pop(0) if self.outcomes else A
        if outcome in (A, LATE):
            self.keys[key] = (value, self.keys.get(key, (b"", 0))[1] + 1)
        if outcome != A:
            raise RequestError("no" if outcome == R else "no response", R if outcome == R else U)
        return {}

    def _range(self, key: bytes, end: bytes, limit: int, delete: bool) -> dict[str, Any]:
        if not delete:
            self.before_read()
        matching = sorted(each for each in self.keys if key <= each < end)
        if delete:
            self.keys = {each: entry for each, entry in self.keys.items() if each not in matching}
            return {"deleted": str(len(matching))}
        page = [(each, *self.keys[each]) for each in matching[: limit or None]]
        entries = [
            {name: base64.b64encode(text).decode() for name, text in (("key", each), ("value", value))}
            | {"version": str(version)}
            for each, value, version in page
        ]
        return {"kvs": entries, "more": True} if len(page) < len(matching) else {"kvs": entries} if entries else {}


def write_numbers(etcd: FakeEtcd, numbers: int) -> NumberedWriter:
    """Write until this many numbers were acknowledged or have failed three times, and return the writer.

    Three failures are one through each endpoint.
    """
    writer = NumberedWriter(etcd, PREFIX)

    def get_stop_reason() -> str:
        attempts = Counter(each.number for each in writer.attempts)
        acknowledged = {each.number for each in writer.attempts if each.outcome == A}
        done = [number for number, count in attempts.items() if number in acknowledged or count == 3]
        return "enough" if len(done) == numbers else ""

    assert writer.write(get_stop_reason, 0) == "enough"
    return writer


# Name → outcomes of the writes, how many numbers, expected attempts: number, endpoint and outcome.
ATTEMPTS: dict[str, tuple[list[str], int, list[tuple[int, str, str]]]] = {
    "no failure": ([], 3, [(0, "a:1", A), (1, "a:1", A), (2, "a:1", A)]),
    "one endpoint refuses": ([A, R], 3, [(0, "a:1", A), (1, "a:1", R), (1, "b:1", A), (2, "b:1", A)]),
    "one endpoint does not respond": ([A, U], 3, [(0, "a:1", A), (1, "a:1", U), (1, "b:1", A), (2, "b:1", A)]),
    "two endpoints fail, then others": (
        [A, U, R, A, R],
        3,
        [(0, "a:1", A), (1, "a:1", U), (1, "b:1", R), (1, "c:1", A), (2, "c:1", R), (2, "a:1", A)],
    ),
    "all endpoints fail, then the next number": (
        [R, U, R],
        2,
        [(0, "a:1", R), (0, "b:1", U), (0, "c:1", R), (1, "a:1", A)],
    ),
}


@pytest.mark.parametrize("name", ATTEMPTS)
def test_attempts(name: str) -> None:
    outcomes, numbers, expected = ATTEMPTS[name]
    writer = write_numbers(FakeEtcd(list(outcomes)), numbers)
    assert [(each.number, each.endpoint, each.outcome) for each in writer.attempts] == expected
    assert [bool(each.reason) for each in writer.attempts] == [outcome != A for *_other, outcome in expected]
    assert writer.acknowledged == [outcome for *_other, outcome in expected].count(A)
    times = [moment for each in writer.attempts for moment in (each.began, each.ended)]
    assert times == sorted(times)
    assert times[-1] <= writer.ended


def test_retry_writes_the_same_value() -> None:
    etcd = FakeEtcd([A, LATE])
    writer = write_numbers(etcd, 2)
    assert etcd.keys == {b"p/x/000000": (b"0", 1), b"p/x/000001": (b"1", 2)}
    history = writer.history(writer.read(1))
    assert (history.counts[A], history.retried, history.rewritten, history.is_intact) == (2, 1, [1], True)


def test_no_retry_after_the_stop() -> None:
    writer = NumberedWriter(FakeEtcd([R, R, R]), PREFIX)
    assert writer.write(lambda: "now" if writer.attempts else "", 0) == "now"
    assert len(writer.attempts) == 1


def test_pause_after_a_failed_number() -> None:
    writer = write_numbers(FakeEtcd([R] * 12), 4)
    assert writer.ended >= 4 * 0.05


def test_only_own_keys_are_read_and_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer_module, "_PAGE", 3)
    etcd = FakeEtcd([])
    writer = write_numbers(etcd, 8)
    other_keys = [b"p/x", b"p/x.", b"p/x0", b"p/y/000001", b"p/x/1", b"p/x/00001x", b"p/x/\xff", "p/x/00000٣".encode()]
    etcd.keys |= dict.fromkeys(other_keys, (b"x", 1))
    assert writer.read(1) == {number: StoredValue(str(number)) for number in range(8)}
    assert len(etcd.ranges) == 4
    writer.delete_keys(1)
    assert set(etcd.keys) == {b"p/x", b"p/x.", b"p/x0", b"p/y/000001"}


def test_empty_value_is_altered() -> None:
    etcd = FakeEtcd([])
    writer = write_numbers(etcd, 1)
    etcd.keys[b"p/x/000000"] = (b"", 1)
    assert writer.history(writer.read(1)).altered == [0]


def test_unique_prefixes() -> None:
    prefixes = {make_unique_prefix("p/") for _ in range(100)}
    assert len(prefixes) == 100
    assert all(prefix.startswith("p/") and prefix.endswith("/") and prefix.count("/") == 2 for prefix in prefixes)


# The module

DEFAULTS = {name: entry.get("default") for name, entry in ARGUMENT_SPEC.items()}
DEFAULTS |= {"endpoints": ["192.0.2.1:1"], "seconds": 300.0, "pause": 0.0, "most": 5, "check_timeout": 0.0}


def run_check(monkeypatch: pytest.MonkeyPatch, etcd: FakeEtcd, check: bool = False, **options: Any) -> dict[str, Any]:
    """Run the module ``etcd_write_check`` against a simulated etcd, and return its result.

    With ``check``, the module runs in check mode.
    """
    monkeypatch.setattr(etcd_write_check, "make_gateway", lambda _params: etcd)
    return execute(run, Module({**DEFAULTS, **options}, check))


def test_successful_run(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = FakeEtcd([A, U])
    etcd.keys[b"other"] = (b"x", 1)
    result = run_check(monkeypatch, etcd)
    assert (result["changed"], result["ended_by"], result["cleaned"]) == (True, "most", True)
    assert result["summary"].startswith("5 writes acknowledged, none lost, longest gap ")
    assert result["figures"]["acknowledged"] == 5
    assert result["endpoints"]["b:1"] == {A: 4, R: 0, U: 0, "reason": ""}
    assert result["cluster_ids"] == ["7"]
    assert "failed" not in result
    assert set(etcd.keys) == {b"other"}


def test_keys_are_kept_without_clean(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = FakeEtcd([])
    result = run_check(monkeypatch, etcd, clean=False, prefix="mine/")
    assert result["cleaned"] is False
    assert sorted(etcd.keys) == [f"{result['prefix']}{number:06}".encode() for number in range(5)]
    assert result["prefix"].startswith("mine/")


def test_lost_and_altered_writes(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = FakeEtcd([])

    def damage() -> None:
        if etcd.keys:  # after the writes
            first, *_middle, last = sorted(etcd.keys)
            del etcd.keys[first]
            etcd.keys[last] = (b"s3cret", 2)
            etcd.before_read = lambda: None

    etcd.before_read = damage
    result = run_check(monkeypatch, etcd)
    assert (result["failed"], result["changed"], result["cleaned"]) == (True, True, False)
    assert (result["lost"], result["altered"], result["rewritten"]) == ([0], [4], [4])
    assert result["msg"].startswith(
        f"a:1, b:1, c:1: acknowledged writes under {result['prefix']} are missing or changed: 5 writes acknowledged, "
        "1 lost, 1 altered, 1 rewritten, longest gap "
    )
    assert " Numbers lost: 0; altered: 4. The keys are kept as evidence. " in result["msg"]
    assert "s3cret" not in str(result)
    assert len(etcd.keys) == 4


def test_long_lists_are_shortened(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = FakeEtcd([])
    etcd.before_read = etcd.keys.clear
    result = run_check(monkeypatch, etcd, most=25)
    assert (result["lost"], result["figures"]["lost"]) == (list(range(20)), 25)
    assert "lost: 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19 and 5 more. " in result["msg"]


def test_keys_that_cannot_be_read(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    etcd = FakeEtcd([])
    progress = tmp_path / "written"

    def stop_responding() -> None:
        etcd.is_unreachable = len(etcd.keys) == 4

    etcd.before_write = stop_responding
    result = run_check(monkeypatch, etcd, seconds=2, progress_file=str(progress))
    assert (result["failed"], result["cleaned"], result["lost"], result["figures"]["lost"]) == (True, False, [], None)
    assert progress.read_text() == "4\n"
    assert "cannot read " in result["msg"]
    assert f" back within 0 s: {NO_RESPONSES}. 4 writes acknowledged, " in result["msg"]
    assert "not read back, longest gap " in result["msg"]
    assert result["figures"]["longest_gap_to_the_end"] is True


def test_no_acknowledged_write(monkeypatch: pytest.MonkeyPatch) -> None:
    result = run_check(monkeypatch, FakeEtcd([R, R, R, LATE] + [R] * 1000), seconds=2)
    assert (result["failed"], result["changed"], result["cleaned"]) == (True, True, True)
    assert result["msg"].startswith("a:1, b:1, c:1: cannot write: no write was acknowledged in ")
    assert " s: a:1: no; b:1: no; c:1: no. See " in result["msg"]
    assert run_check(monkeypatch, FakeEtcd([R] * 1000), seconds=0.1)["changed"] is False


def test_unreachable_endpoints(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    etcd = FakeEtcd([])
    etcd.is_unreachable = True
    for check in (False, True):
        assert run_check(monkeypatch, etcd, check, progress_file=str(tmp_path / "x")) == {
            "changed": False,
            "failed": True,
            "msg": f"a:1, b:1, c:1: no endpoint responds to a read: {NO_RESPONSES}. Nothing was written. Check "
            "the addresses, whether they use TLS, and whether this host can reach them.",
        }
    assert (etcd.keys, list(tmp_path.iterdir())) == ({}, [])


def test_check_mode_only_reads(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    etcd = FakeEtcd([R])
    result = run_check(monkeypatch, etcd, check=True, progress_file=str(tmp_path / "x"))
    assert (result["changed"], result["prefix"], result["cleaned"], result["lost"]) == (False, "", False, [])
    assert result["summary"] == "a:1 responds to a linearizable read; nothing was written"
    assert (etcd.keys, etcd.outcomes, len(etcd.ranges), list(tmp_path.iterdir())) == ({}, [R], 1, [])
    assert "failed" not in result


def test_warning_about_different_etcds(monkeypatch: pytest.MonkeyPatch) -> None:
    etcd = FakeEtcd([])
    etcd.cluster_ids.add("8")
    result = run_check(monkeypatch, etcd)
    assert result["warnings"] == ["a:1, b:1, c:1: these endpoints belong to 2 different etcd clusters."]
    assert result["cluster_ids"] == ["7", "8"]


def test_warning_about_keys_that_cannot_be_deleted(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_self: NumberedWriter, _seconds: float) -> None:
        raise RequestError("a:1: no", R)

    monkeypatch.setattr(NumberedWriter, "delete_keys", fail)
    result = run_check(monkeypatch, FakeEtcd([]))
    assert result["cleaned"] is False
    assert result["warnings"] == [
        f"a:1, b:1, c:1: cannot delete the keys under {result['prefix']}: a:1: no. Delete them: etcdctl del "
        f"--prefix {result['prefix']}"
    ]


def test_stop_file(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    stop = tmp_path / "stop"
    etcd = FakeEtcd([])

    def create_stop_file() -> None:
        if len(etcd.keys) == 2:
            stop.touch()

    etcd.before_write = create_stop_file
    result = run_check(monkeypatch, etcd, stop_file=str(stop))
    assert (result["ended_by"], result["figures"]["acknowledged"]) == ("stop_file", 3)
    assert run_check(monkeypatch, etcd, stop_file=str(stop)) == {
        "changed": False,
        "failed": True,
        "msg": f"stop_file: cannot start: {stop} already exists, so the check would stop at once. Delete it.",
    }


def test_progress_file(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    path = tmp_path / "written"
    path.write_text("99\n")
    contents: list[str] = []
    etcd = FakeEtcd([])
    etcd.before_write = lambda: contents.append(path.read_text())
    run_check(monkeypatch, etcd, progress_file=str(path))
    assert contents == ["0\n", "1\n", "2\n", "3\n", "4\n"]
    assert [(each.name, each.read_text()) for each in tmp_path.iterdir()] == [("written", "5\n")]


def test_unwritable_progress_file(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    path = tmp_path / "none" / "written"
    etcd = FakeEtcd([])
    problem = f"progress_file: cannot write {path}: No such file or directory."
    cure = "Nothing was written to etcd. Choose a file in a writable directory."
    assert run_check(monkeypatch, etcd, progress_file=str(path))["msg"] == f"{problem} {cure}"
    assert etcd.keys == {}
    path.parent.mkdir()

    def remove_directory() -> None:
        if path.exists():
            path.unlink()
            path.parent.rmdir()

    etcd.before_write = remove_directory
    result = run_check(monkeypatch, etcd, progress_file=str(path))
    assert result["warnings"] == [problem]
    assert result["figures"]["acknowledged"] == 5


INVALID_OPTIONS: dict[str, dict[str, Any]] = {
    "seconds: 0.0 is out of range: it must be above 0 and at most 3600.": {"seconds": 0.0},
    "seconds: 3601.0 is out of range: it must be above 0 and at most 3600.": {"seconds": 3601.0},
    "seconds: nan is out of range: it must be above 0 and at most 3600.": {"seconds": float("nan")},
    "pause: -1.0 is out of range: it must be at least 0 and at most 60.": {"pause": -1.0},
    "pause: inf is out of range: it must be at least 0 and at most 60.": {"pause": float("inf")},
    "most: 0 is out of range: it must be at least 1 and at most 100000.": {"most": 0},
    "most: 100001 is out of range: it must be at least 1 and at most 100000.": {"most": 100001},
    "request_timeout: 0.0 is out of range: it must be above 0 and at most 60.": {"request_timeout": 0.0},
    "check_timeout: -0.1 is out of range: it must be at least 0 and at most 600.": {"check_timeout": -0.1},
    "endpoints: the list is empty. Add at least one as host:port.": {"endpoints": []},
    "ca_cert: cannot be used, because no endpoint uses TLS. Write endpoints as https://host:port.": {"ca_cert": "/x"},
    "client_cert: cannot be used, because no endpoint uses TLS. Write endpoints as https://host:port.": {
        "client_cert": "/x"
    },
    "client_key: cannot be used without client_cert. Set both.": {
        "client_key": "/x",
        "endpoints": ["https://192.0.2.1:1"],
    },
}


@pytest.mark.parametrize("message", INVALID_OPTIONS)
def test_invalid_options(message: str) -> None:
    assert execute(run, Module({**DEFAULTS, **INVALID_OPTIONS[message]})) == {
        "changed": False,
        "failed": True,
        "msg": message,
    }
