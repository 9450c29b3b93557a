"""Test the module etcd_write_check with a real etcd on this machine."""

from __future__ import annotations

import json
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import (
    CertificateSpec,
    sign_certificate,
)
from helpers.etcd_clients import Writer
from helpers.local_etcd import LocalEtcd, SteadyEtcd
from helpers.playbooks import BIN, ROOT, make_environment, run_module
from helpers.waiting import TIMEOUT, wait_until
from lab.cluster import pki
from lab.settings import Lab

NAME, DEFAULT_PREFIX = "etcd_write_check", "kubeblocks.multicluster/write-check/"
PLUGINS = ("action", "module")
CLOSED_PORT = "127.0.0.1:1"
# With authentication, etcd's gateway refuses a client whose certificate has a common name.
NAMELESS = CertificateSpec("", "")
# A check with these options runs for so long that only the stop file ends it.
DEFAULTS: dict[str, Any] = {"seconds": 300, "pause": 0.02}
# For tests that expect every write to be acknowledged, also on a busy machine.
LONG_TIMEOUT: dict[str, Any] = {"request_timeout": 20}


@pytest.fixture
def started(tmp_path: Path) -> Iterator[Callable[..., LocalEtcd]]:
    """Provide a function that starts and returns an etcd on this machine, which runs until the test ends.

    The function takes the number of members and options of etcd. Each etcd of a test needs a ``name`` of its own.
    """
    with ExitStack() as stack:

        def start(members: int, *options: str, scheme: str = "http", name: str = "etcd") -> LocalEtcd:
            folder = tmp_path / name
            folder.mkdir()
            etcd = LocalEtcd(folder, members, scheme, *options)
            stack.callback(etcd.stop)
            etcd.start_members()
            return etcd

        yield start


@pytest.fixture(scope="module")
def healthy(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalEtcd]:
    """Provide a running etcd with three members, which the tests without faults share."""
    etcd = SteadyEtcd(tmp_path_factory.mktemp("etcd"), 3)
    with etcd.running():
        yield etcd


def endpoints(etcd: LocalEtcd, first: int = 0) -> list[str]:
    """Return the client addresses of all members, beginning with the member whose number is ``first``.

    An address is ``HOST:PORT``, with ``https://`` before it if the etcd uses TLS.
    """
    ports = etcd.clients[first:] + etcd.clients[:first]
    return [f"{'https://' if etcd.scheme == 'https' else ''}127.0.0.1:{port}" for port in ports]


def list_keys(etcd: LocalEtcd, prefix: str = DEFAULT_PREFIX) -> list[str]:
    """Return the keys with this prefix in the etcd, or an empty list if the read fails."""
    return etcd.etcdctl(etcd.clients[0], "get", "--prefix", prefix, "--keys-only").stdout.split()


def run_check(plugin: str, check: bool = False, **options: Any) -> dict[str, Any]:
    """Run etcd_write_check with these options, and return its result, also if it fails.

    ``plugin`` is ``action`` or ``module``, and says in which way it runs. ``check`` turns on check mode.
    """
    return run_module(Lab("x"), NAME, options, plugin=plugin, check=check)


class BackgroundCheck:
    """Run etcd_write_check in a thread until ``end`` is called, and follow its progress."""

    def __init__(self, pool: ThreadPoolExecutor, folder: Path, plugin: str, **options: Any) -> None:
        self.stop, self.progress = folder / f"stop-{plugin}", folder / f"progress-{plugin}"
        files = {"stop_file": str(self.stop), "progress_file": str(self.progress)}
        self.result = pool.submit(run_check, plugin, **{**DEFAULTS, **files, **options})

    def count(self) -> int:
        """Return the number of acknowledged writes so far, and fail if the module has already ended."""
        assert not self.result.done(), self.result.result()
        return int(self.progress.read_text()) if self.progress.exists() else 0

    def await_writes(self, number: int) -> float:
        """Wait until so many more writes are acknowledged, and return the seconds that this took."""
        before = self.count()
        return wait_until(lambda: self.count() >= before + number, f"{number} more writes")

    def end(self) -> dict[str, Any]:
        """Stop the module through its stop file, wait until it has ended, and return its result."""
        self.stop.touch()
        return self.result.result(2 * TIMEOUT)


@contextmanager
def run_in_background(folder: Path, plugin: str, **options: Any) -> Iterator[BackgroundCheck]:
    """Run etcd_write_check during the block, and yield its BackgroundCheck.

    The stop file and the progress file are in ``folder``. The module is stopped when the block ends.
    """
    with ThreadPoolExecutor(1) as pool:
        work = BackgroundCheck(pool, folder, plugin, **options)
        try:
            yield work
        finally:
            work.stop.touch()  # also if the test fails


def select_stable_values(result: dict[str, Any]) -> dict[str, Any]:
    """Return a result of etcd_write_check in which the values that differ between runs are empty strings."""
    stable = ("changed", "lost", "altered", "rewritten", "unexpected", "ended_by", "cleaned", "cluster_ids")
    return {key: result[key] if key in stable else "" for key in result if key not in ("invocation", "action")}


# Without faults


def test_result_without_faults(healthy: LocalEtcd) -> None:
    other_keys = [DEFAULT_PREFIX, f"{DEFAULT_PREFIX}zzz", DEFAULT_PREFIX[:-1], "a", "z"]
    for key in other_keys:
        assert healthy.etcdctl(healthy.clients[0], "put", key, "x").returncode == 0
    results = [run_check(plugin, endpoints=endpoints(healthy), seconds=10, **LONG_TIMEOUT) for plugin in PLUGINS]
    for result in results:
        figures = result["figures"]
        assert not result.get("failed")
        assert (result["changed"], result["ended_by"], result["cleaned"]) == (True, "seconds", True)
        assert [figures[key] for key in ("refused", "unknown", "lost", "altered", "rewritten")] == [0] * 5
        assert 5 < figures["acknowledged"] == figures["attempts"] <= 210
        assert 0 < figures["gap_p50"] <= figures["gap_p95"] <= figures["gap_max"] <= figures["longest_gap"]
        assert result["summary"].startswith(f"{figures['acknowledged']} writes acknowledged, none lost, longest gap ")
    assert select_stable_values(results[0]) == select_stable_values(results[1])
    assert results[0]["prefix"] != results[1]["prefix"]
    assert [key for key in list_keys(healthy, "") if key in other_keys] == sorted(other_keys)
    assert not [key for key in list_keys(healthy) if key not in other_keys]
    for key in other_keys:
        assert healthy.etcdctl(healthy.clients[0], "del", key).stdout.strip() == "1"


def test_option_most_and_reading_of_several_pages(healthy: LocalEtcd) -> None:
    result = run_check(
        "action",
        endpoints=endpoints(healthy),
        pause=0,
        most=2500,
        seconds=3000,
        clean=False,
        prefix="many/",
        **LONG_TIMEOUT,
    )
    assert (result["ended_by"], result["figures"]["acknowledged"], result["lost"]) == ("most", 2500, [])
    assert len(list_keys(healthy, result["prefix"])) == 2500
    assert result["cleaned"] is False
    assert healthy.etcdctl(healthy.clients[0], "del", "--prefix", "many/").stdout.strip() == "2500"


def test_async_task_with_stop_file(healthy: LocalEtcd, tmp_path: Path) -> None:
    """Check that the example in the module's documentation works: an async task that a stop file ends."""
    stop, progress = tmp_path / "stop", tmp_path / "written"
    options = {**DEFAULTS, "endpoints": endpoints(healthy), "stop_file": str(stop), "progress_file": str(progress)}
    tasks = [
        {f"kubeblocks.multicluster.{NAME}": options, "async": 600, "poll": 0, "register": "job"},
        {"ansible.builtin.wait_for": {"path": str(progress), "search_regex": "[0-9]{2,}", "timeout": TIMEOUT}},
        {"ansible.builtin.file": {"path": str(stop), "state": "touch", "mode": "0600"}},
        {
            "ansible.builtin.async_status": {"jid": "{{ job.ansible_job_id }}"},
            "register": "outcome",
            "until": "outcome is finished",
            "retries": 120,
            "delay": 0.5,
        },
        {
            "ansible.builtin.copy": {
                "content": "{{ outcome | to_json }}",
                "dest": str(tmp_path / "outcome"),
                "mode": "0600",
            }
        },
    ]
    (tmp_path / "play.yml").write_text(json.dumps([{"hosts": "localhost", "gather_facts": False, "tasks": tasks}]))
    # The default folder for results of async tasks is in the account's home, which may differ from HOME.
    variables = {"ansible_python_interpreter": sys.executable, "ansible_async_dir": str(tmp_path / "jobs")}
    words = ["-i", "localhost,", "-c", "local", "-e", json.dumps(variables)]
    try:
        done = subprocess.run(
            [str(BIN / "ansible-playbook"), *words, str(tmp_path / "play.yml")],
            capture_output=True,
            text=True,
            cwd=ROOT,
            env=make_environment(),
            timeout=300,
            check=False,
        )
    finally:
        stop.touch()
    assert done.returncode == 0, done.stdout + done.stderr
    result = json.loads((tmp_path / "outcome").read_text())
    assert (result["ended_by"], result["changed"], result["lost"], result["cleaned"]) == ("stop_file", True, [], True)
    assert result["figures"]["acknowledged"] == int(progress.read_text()) >= 10


@pytest.mark.parametrize("plugin", PLUGINS)
def test_check_mode_writes_nothing(healthy: LocalEtcd, plugin: str, tmp_path: Path) -> None:
    before, progress = healthy.get_revision(), tmp_path / "written"
    options = {
        "endpoints": [CLOSED_PORT, *endpoints(healthy)],
        "progress_file": str(progress),
        "seconds": 3000,
        **LONG_TIMEOUT,
    }
    result = run_check(plugin, check=True, **options)
    assert (result["changed"], result["prefix"], result["figures"]["attempts"]) == (False, "", 0)
    assert result["summary"] == f"{endpoints(healthy)[0]} responds to a linearizable read; nothing was written"
    assert (healthy.get_revision(), progress.exists()) == (before, False)


# Faults


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_fault_of_leader(
    fault: signal.Signals, started: Callable[..., LocalEtcd], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Check that the module goes on through other members and finds no lost write after the leader has failed.

    The leader is killed, or is stopped with open connections. The module had written through the leader.
    """
    etcd = started(3)
    leader = etcd.await_leader()
    process = etcd.processes[str(leader)]
    with run_in_background(tmp_path, "action", endpoints=endpoints(etcd, first=leader), request_timeout=5) as work:
        work.await_writes(20)
        process.send_signal(fault)
        work.await_writes(40)
        if fault == signal.SIGKILL:
            process.wait(60)
            etcd.start_member(leader)
        else:
            process.send_signal(signal.SIGCONT)
        work.await_writes(20)
        result = work.end()
    figures, at_leader = result["figures"], result["endpoints"][endpoints(etcd)[leader]]
    assert not result.get("failed"), result["msg"]
    assert (figures["lost"], figures["altered"], figures["unexpected"]) == (0, 0, 0)
    assert at_leader["acknowledged"] >= 20
    assert at_leader["refused"] + at_leader["unknown"] >= 1
    assert at_leader["reason"]
    assert figures["acknowledged"] >= 80
    assert figures["longest_gap"] >= figures["gap_max"] > figures["gap_p50"]
    assert len(result["cluster_ids"]) == 1
    with capsys.disabled():
        print(f"{fault.name} of the leader: {result['summary']}")


@pytest.mark.parametrize("plugin", PLUGINS)
def test_deleted_and_altered_keys(healthy: LocalEtcd, plugin: str, tmp_path: Path) -> None:
    with run_in_background(tmp_path, plugin, endpoints=endpoints(healthy), **LONG_TIMEOUT) as work:
        work.await_writes(20)
        (first,) = [key for key in list_keys(healthy) if key.endswith("/000000")]
        prefix = first.removesuffix("000000")
        assert healthy.etcdctl(healthy.clients[1], "del", f"{prefix}000003").stdout.strip() == "1"
        assert healthy.etcdctl(healthy.clients[2], "put", f"{prefix}000007", "other").returncode == 0
        assert healthy.etcdctl(healthy.clients[2], "put", f"{prefix}000009", "9").returncode == 0
        work.await_writes(5)
        result = work.end()
    assert (result["failed"], result["changed"], result["cleaned"]) == (True, True, False)
    assert (result["lost"], result["altered"], result["rewritten"]) == ([3], [7], [7, 9])
    assert (result["figures"]["lost"], result["figures"]["altered"]) == (1, 1)
    assert f": acknowledged writes under {prefix} are missing or changed: " in result["msg"]
    assert " Numbers lost: 3; altered: 7. The keys are kept as evidence. " in result["msg"]
    assert len(list_keys(healthy, prefix)) == result["figures"]["acknowledged"] - 1
    assert healthy.etcdctl(healthy.clients[0], "del", "--prefix", prefix).returncode == 0


def test_endpoints_of_different_etcds(started: Callable[..., LocalEtcd], tmp_path: Path) -> None:
    """Check that the module reports lost writes and warns if its endpoints belong to two different etcds.

    The writes that one etcd has acknowledged are missing in the other.
    """
    one, other = started(1, name="one"), started(1, "--initial-cluster-token=other", name="other")
    with run_in_background(tmp_path, "action", endpoints=endpoints(one) + endpoints(other), **LONG_TIMEOUT) as work:
        work.await_writes(15)
        one.stop()
        work.await_writes(5)
        result = work.end()
    assert result["failed"]
    assert result["lost"] == list(range(20))[: result["figures"]["lost"]]
    assert 15 <= result["figures"]["lost"] < result["figures"]["acknowledged"]
    assert len(result["cluster_ids"]) == 2
    assert [
        text for text in result["warnings"] if text.endswith("these endpoints belong to 2 different etcd clusters.")
    ]


def test_lost_quorum(started: Callable[..., LocalEtcd], tmp_path: Path) -> None:
    etcd = started(3)
    with run_in_background(tmp_path, "action", endpoints=endpoints(etcd), check_timeout=10, request_timeout=3) as work:
        work.await_writes(10)
        for number in (1, 2):
            etcd.processes[str(number)].send_signal(signal.SIGSTOP)
        written = work.count()
        time.sleep(15)  # several failed requests, and longer than any gap before
        result = work.end()
    for number in (1, 2):
        etcd.processes[str(number)].send_signal(signal.SIGCONT)
    figures = result["figures"]
    assert (result["failed"], result["cleaned"], figures["lost"]) == (True, False, None)
    assert figures["acknowledged"] >= written >= 10
    assert figures["unknown"] >= 1
    assert figures["longest_gap_to_the_end"] is True
    assert figures["longest_gap"] > 1
    assert f"cannot read {result['prefix']} back within 10 s: " in result["msg"]
    assert "not read back, longest gap" in result["msg"]
    wait_until(lambda: len(list_keys(etcd, result["prefix"])) >= figures["acknowledged"], "the keys still exist")


@pytest.mark.parametrize("plugin", PLUGINS)
def test_unreachable_endpoints(plugin: str) -> None:
    result = run_check(plugin, endpoints=[CLOSED_PORT, "http://127.0.0.1:2"], check_timeout=0)
    assert (result["failed"], result["changed"]) == (True, False)
    assert result["msg"] == (
        "127.0.0.1:1, 127.0.0.1:2: no endpoint responds to a read: 127.0.0.1:1: Connection refused; 127.0.0.1:2: "
        "Connection refused. Nothing was written. Check the addresses, whether they use TLS, and whether this host can "
        "reach them."
    )


def test_full_database(started: Callable[..., LocalEtcd]) -> None:
    etcd = started(1, "--quota-backend-bytes=65536")

    def is_full() -> bool:
        return "exceeded" in etcd.etcdctl(etcd.clients[0], "put", "large", "x" * 100_000).stderr

    wait_until(is_full, "an alarm", pause=0.01)
    result = run_check("action", endpoints=endpoints(etcd), seconds=5, **LONG_TIMEOUT)
    figures = result["figures"]
    assert (result["failed"], result["changed"], result["cleaned"]) == (True, False, True)
    assert figures["refused"] == figures["attempts"] > 3
    assert (figures["acknowledged"], figures["unknown"], figures["unexpected"]) == (0, 0, 0)
    assert "cannot write: no write was acknowledged in " in result["msg"]
    assert "database space exceeded (HTTP 429)" in result["msg"]


# TLS


def test_client_certificates(
    started: Callable[..., LocalEtcd], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("lab.settings.STATE_ROOT", tmp_path)
    node = Lab("x").nodes[0]
    pki.create(node)
    folder = node.folder / "pki"
    ca, cert, key = (str(folder / name) for name in ("ca.crt", "admin.crt", "admin.key"))
    words = ["--cert-file", f"{folder / 'apiserver.crt'}", "--key-file", f"{folder / 'apiserver.key'}"]
    words += ["--trusted-ca-file", ca, "--client-cert-auth"]
    monkeypatch.setattr(LocalEtcd, "command", add_arguments(LocalEtcd.command, f"--cert={cert}", f"--key={key}"))
    etcd = started(1, *words, scheme="https")
    for plugin in PLUGINS:
        result = run_check(
            plugin, endpoints=endpoints(etcd), seconds=5, ca_cert=ca, client_cert=cert, client_key=key, **LONG_TIMEOUT
        )
        assert not result.get("failed"), result["msg"]
        assert result["figures"]["acknowledged"] > 3
        assert Path(key).read_text().splitlines()[1] not in str(result)
    closed = "the server closed the connection|reset by peer|Broken pipe"
    cases: list[tuple[dict[str, Any], str]] = [
        # The error depends on how fast the server closes the connection.
        ({"ca_cert": ca}, f"certificate required|{closed}"),
        ({"client_cert": cert, "client_key": key}, "the server's certificate is not trusted: "),
        ({"ca_cert": ca, "endpoints": [endpoints(etcd)[0].removeprefix("https://")]}, "no endpoint uses TLS"),
        ({"endpoints": [endpoints(etcd)[0].removeprefix("https://")]}, closed),
    ]
    for options, message in cases:
        result = run_check("action", **{"endpoints": endpoints(etcd), "seconds": 1, "check_timeout": 0, **options})
        assert result["failed"]
        assert re.search(message, result["msg"]), result["msg"]
    assert etcd.etcdctl(etcd.clients[0], "user", "add", "root:of-root").returncode == 0
    assert etcd.etcdctl(etcd.clients[0], "auth", "enable").returncode == 0
    nameless = sign_certificate({name: (folder / name).read_bytes() for name in ("ca.crt", "ca.key")}, NAMELESS, 1)
    (tmp_path / "nameless.pem").write_bytes(nameless["tls.crt"] + nameless["tls.key"])
    client: dict[str, Any] = dict.fromkeys(("client_cert", "client_key"), str(tmp_path / "nameless.pem"))
    refused = run_check("action", endpoints=endpoints(etcd), check_timeout=0, ca_cert=ca, **client, **LONG_TIMEOUT)
    assert "Set credentials_secret" in refused["msg"], refused["msg"]


def add_arguments(command: Callable[[LocalEtcd, int], list[str]], *more: str) -> Callable[[LocalEtcd, int], list[str]]:
    """Return a replacement for ``LocalEtcd.command`` that appends these arguments to the command of etcdctl."""
    return lambda etcd, port: [*command(etcd, port), *more]


# The helper for end-to-end tests


def test_writer_of_end_to_end_tests(started: Callable[..., LocalEtcd]) -> None:
    etcd = started(1)
    with Writer(endpoints(etcd)[0], "writer/") as writer:
        wait_until(lambda: len(writer.acknowledged) > 20, "twenty writes")
        etcd.processes["0"].send_signal(signal.SIGSTOP)
        wait_until(lambda: writer.unacknowledged > 0, "a failed write")
        etcd.processes["0"].send_signal(signal.SIGCONT)
        before = len(writer.acknowledged)
        wait_until(lambda: len(writer.acknowledged) > before + 20, "twenty more")
        assert writer.get_longest_gap() > 1
    numbers = [number for number, _ in writer.acknowledged]
    assert numbers == sorted(set(numbers))
    assert writer.find_lost(endpoints(etcd)[0]) == []
    remaining = list_keys(etcd, "writer/")
    assert len(remaining) >= len(numbers)
    assert etcd.etcdctl(etcd.clients[0], "del", remaining[5]).stdout.strip() == "1"
    assert writer.find_lost(endpoints(etcd)[0]) == [5]
