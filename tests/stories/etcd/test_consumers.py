"""Test the rendered lists of endpoints with the programs that read them, and HAProxy with a real etcd.

Everything runs on this machine, without a cluster.
"""

import shutil
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import trustme

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.render import FORMATS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.engine import RenderSettings
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import CLIENT, TRUSTED
from helpers.endpoints import ENDPOINT_LISTS, endpoint
from helpers.local_etcd import LocalEtcd, find_free_ports, run_command
from helpers.waiting import wait_until
from lab.system import PACKAGES

NAMES = RenderSettings(name="etcd", namespace="demo", bind="127.0.0.1:2379")
AUTHORITY = trustme.CA()


def find_program(package: str) -> str:
    """Return the path of the program from this Debian package, or fail the test if it is missing.

    ``lab build`` installs the package.
    """
    path = PACKAGES[package]
    if shutil.which(path) is None:
        pytest.fail(f"{path} is missing: run lab build, which installs {package}")
    return path


def write_file(folder: Path, file_format: str, endpoints: list[dict[str, Any]], names: RenderSettings = NAMES) -> Path:
    """Render these endpoints in this format into a file in ``folder``, and return the path of the file.

    As the playbook ``endpoints`` does, this also writes the files for TLS that the rendered file may name.
    """
    located = replace(names, folder=str(folder))
    AUTHORITY.cert_pem.write_to_path(located.locate("etcd", TRUSTED))
    AUTHORITY.issue_cert("client").private_key_and_cert_chain_pem.write_to_path(located.locate("etcd", CLIENT))
    path = folder / file_format
    path.write_text(FORMATS[file_format](endpoints, located))
    return path


# Each format and its reader


@pytest.mark.parametrize("name", ENDPOINT_LISTS)
def test_env_file_in_shell(name: str, tmp_path: Path) -> None:
    path = write_file(tmp_path, "env", ENDPOINT_LISTS[name])
    done = run_command("bash", "-euc", f". {path}; bash -c 'echo \"$ETCDCTL_ENDPOINTS\"'")
    assert (done.returncode, done.stderr) == (0, "")
    urls = [url for url in done.stdout.strip().split(",") if url]
    assert len(urls) == len(ENDPOINT_LISTS[name])
    assert all(url.startswith(("http://", "https://")) for url in urls)


# The configuration of a distribution, with a defaults section for another mode.
BEFORE = """\
global
    zero-warning
    log /dev/log local0
defaults
    log global
    mode http
    option httplog
    option dontlognull
    option http-server-close
    balance first
    timeout connect 5s
    timeout client 50s
    timeout server 50s
    timeout tunnel 60s
"""


@pytest.mark.parametrize("name", ENDPOINT_LISTS)
def test_haproxy_configuration_is_valid(name: str, tmp_path: Path) -> None:
    path = write_file(tmp_path, "haproxy", ENDPOINT_LISTS[name])
    before = tmp_path / "before.cfg"
    unresolved = any(
        "example" in one["host"] for one in ENDPOINT_LISTS[name]
    )  # HAProxy only warns, because names may be resolved later
    before.write_text(BEFORE.replace("    zero-warning\n", "") if unresolved else BEFORE)
    for files in ([path], [before, path]):
        done = run_command(find_program("haproxy"), "-c", *(word for file in files for word in ("-f", file)))
        assert done.returncode == 0, done.stderr
        assert "Configuration file is valid" in done.stdout


@pytest.mark.parametrize("bind", ["[::1]:2379", "*:2379", ":2379"])
def test_haproxy_bind_addresses(bind: str, tmp_path: Path) -> None:
    path = write_file(tmp_path, "haproxy", ENDPOINT_LISTS["three"], RenderSettings("etcd", "demo", bind))
    assert run_command(find_program("haproxy"), "-c", "-f", path).returncode == 0


# HAProxy with a real etcd


class ProxiedEtcd(LocalEtcd):
    """Run an etcd on this machine behind an HAProxy with the rendered configuration."""

    def __init__(self, folder: Path, members: int, scheme: str = "http", *options: str) -> None:
        super().__init__(folder, members, scheme, *options)
        (self.port,) = find_free_ports(1)

    def start_all(self) -> None:
        """Start the members and HAProxy, and wait until a write through HAProxy succeeds."""
        self.start_members()
        leader = self.await_leader()
        listed = [
            endpoint(number + 1, host="127.0.0.1", port=port, scheme=self.scheme, leader=number == leader)
            for number, port in enumerate(self.clients)
        ]
        listed.sort(key=lambda one: not one["leader"])
        names = RenderSettings("etcd", "demo", f"127.0.0.1:{self.port}")
        self.start("haproxy", find_program("haproxy"), "-db", "-f", write_file(self.folder, "haproxy", listed, names))
        wait_until(lambda: self.put("begin"), "the first write through HAProxy")

    def put(self, key: str, value: str = "x") -> bool:
        """Write a key through HAProxy, and return whether the write was acknowledged."""
        return self.etcdctl(self.port, "put", key, value).returncode == 0

    def watch(self, name: str, prefix: str) -> Callable[[], list[str]]:
        """Start a watch of a prefix through HAProxy, and return a function that lists the keys received so far.

        ``name`` names the process and its log. The watch sends no keepalive packets, so only HAProxy can close a
        connection to a member that does not respond. etcdctl ends if it connects to a member during an election, and
        the returned function then starts it again.
        """
        command = [*self.command(self.port), "--keepalive-time=1h", "watch", "--prefix", prefix, "--rev=1"]
        log = self.folder / f"{name}.log"
        self.start(name, *command)

        def list_keys() -> list[str]:
            code, lines = self.processes[name].poll(), log.read_text().splitlines()
            if code is not None:
                assert "watch was canceled (etcdserver: no leader)" in lines[-2:], f"{name}: {code}: {lines[-2:]}"
                self.start(name, *command)
            return [line for line in lines if line.startswith(prefix)]

        return list_keys


@pytest.fixture
def start_etcd(tmp_path: Path) -> Iterator[Callable[..., ProxiedEtcd]]:
    """Provide a function that starts and returns a ProxiedEtcd, which runs until the test ends.

    The function takes the number of members, and optionally the scheme and options of etcd.
    """
    with ExitStack() as stack:

        def start(*arguments: Any) -> ProxiedEtcd:
            etcd = ProxiedEtcd(tmp_path, *arguments)
            stack.callback(etcd.stop)
            etcd.start_all()
            return etcd

        yield start


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP])
def test_writes_and_watches_after_fault_of_leader(
    fault: signal.Signals, start_etcd: Callable[..., ProxiedEtcd]
) -> None:
    """Check that writes and watches through HAProxy go on after the leader has failed.

    The leader is killed, or is stopped with open connections, as after a network failure.
    """
    etcd = start_etcd(3)
    watches = [etcd.watch(f"watch-{number}", "key-") for number in range(6)]  # so that each member has some
    keys = [f"key-{number:02}" for number in range(30)]
    wait_until(lambda: all(etcd.put(key) for key in keys[:10]), "ten writes")
    wait_until(lambda: all(set(watch()) == set(keys[:10]) for watch in watches), "all watches receive them")

    leader = etcd.await_leader()
    process = etcd.processes[str(leader)]
    process.send_signal(fault)
    gap = wait_until(lambda: all(etcd.put(key) for key in keys[10:20]), "ten writes in a row without the leader")
    delay = wait_until(lambda: all(set(watch()) == set(keys[:20]) for watch in watches), "all watches receive them")
    print(f"{fault.name}: ten writes after {gap:.1f} s, received by all watches after {gap + delay:.1f} s")

    if fault == signal.SIGKILL:
        process.wait(60)
        etcd.start_member(leader)
    else:
        process.send_signal(signal.SIGCONT)
    wait_until(
        lambda: etcd.etcdctl(etcd.clients[leader], "endpoint", "health").returncode == 0, "the old leader is healthy"
    )
    wait_until(lambda: all(etcd.put(key) for key in keys[20:]), "ten writes with all members")
    wait_until(lambda: all(set(watch()) == set(keys) for watch in watches), "all watches receive them")


def test_full_database_through_haproxy_with_tls(start_etcd: Callable[..., ProxiedEtcd], tmp_path: Path) -> None:
    """Check that HAProxy checks the members with TLS, and keeps a member whose database is full."""
    AUTHORITY.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(tmp_path / "server.pem")
    etcd = start_etcd(1, "https", "--cert-file=server.pem", "--key-file=server.pem", "--quota-backend-bytes=65536")

    def has_alarm(port: int) -> bool:
        return "NOSPACE" in etcd.etcdctl(port, "alarm", "list").stdout

    wait_until(lambda: not etcd.put("large", "x" * 100_000) and has_alarm(etcd.clients[0]), "an alarm", pause=0.01)
    time.sleep(5)  # long enough for several health checks of HAProxy
    wait_until(lambda: has_alarm(etcd.port), "the alarm is visible through HAProxy")
    assert not etcd.put("small")
    wait_until(lambda: etcd.etcdctl(etcd.port, "alarm", "disarm").returncode == 0, "the alarm is disarmed")
