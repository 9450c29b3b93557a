"""Run an etcd with several members on this machine, as child processes on loopback addresses."""

import json
import os
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import cycle, islice
from pathlib import Path
from typing import Any, Self

from helpers.waiting import TIMEOUT, wait_until
from lab.build.programs import program

# Each worker of pytest has its own ports, below those that Linux gives to outgoing connections. So nobody takes one
# before its server has started, or while it restarts.
_FIRST_PORT = 20000 + 1000 * int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
_PORTS = cycle(range(_FIRST_PORT, _FIRST_PORT + 1000))


def make_time_limits(seconds: float) -> list[str]:
    """Return the options that set both time limits of etcdctl to so many seconds.

    A login counts as dialing, for which etcdctl only allows 2 s by default.
    """
    return [f"--dial-timeout={seconds:g}s", f"--command-timeout={seconds:g}s"]


def run_command(*command: str | Path, timeout: float = 120) -> subprocess.CompletedProcess[str]:
    """Run a command, and return the finished process with its output as text, also if it has failed.

    Raises TimeoutExpired after ``timeout`` seconds.
    """
    return subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False)


def find_free_ports(count: int) -> list[int]:
    """Return so many free TCP ports from the range of this worker of pytest."""
    return list(islice(filter(_is_free, _PORTS), count))


def _is_free(port: int) -> bool:
    with socket.socket() as probe, suppress(OSError):
        probe.bind(("127.0.0.1", port))
        return True
    return False


class LocalEtcd:
    """Run the members of one etcd, and other programs, as child processes in one folder.

    ``members`` is the number of members, and ``options`` are further arguments of etcd. ``clients`` and ``peers`` have
    the ports of the members.
    """

    timeout = 2.0  # seconds after which etcdctl gives up
    module = "etcd"  # the lab's Go module that the programs are built from, which decides their version

    def __init__(self, folder: Path, members: int, scheme: str = "http", *options: str) -> None:
        self.folder, self.scheme, self.options = folder, scheme, options
        ports = find_free_ports(2 * members)
        self.clients, self.peers = ports[:members], ports[members:]
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, name: str, *command: str | Path) -> None:
        """Start a program in the folder, with its output in ``NAME.log``, and keep it in ``processes``."""
        with (self.folder / f"{name}.log").open("ab") as log:
            self.processes[name] = subprocess.Popen(command, stdout=log, stderr=log, cwd=self.folder)

    def start_member(self, number: int) -> None:
        """Start the member with this number, counted from 0, without waiting for it."""
        client = f"{self.scheme}://127.0.0.1:{self.clients[number]}"
        peers = [f"http://127.0.0.1:{port}" for port in self.peers]
        words = ["--name", str(number), "--data-dir", f"data-{number}", "--unsafe-no-fsync", *self.options]
        words += ["--listen-client-urls", client, "--advertise-client-urls", client]
        words += ["--listen-peer-urls", peers[number], "--initial-advertise-peer-urls", peers[number]]
        words += ["--initial-cluster", ",".join(f"{index}={peer}" for index, peer in enumerate(peers))]
        self.start(str(number), program(self.module, "etcd"), *words)

    def start_members(self) -> None:
        """Start all members, and wait until they have a leader."""
        for number in range(len(self.clients)):
            self.start_member(number)
        self.await_leader()

    @contextmanager
    def running(self) -> Iterator[Self]:
        """Start the members, and stop everything at the end."""
        try:
            self.start_members()
            yield self
        finally:
            self.stop()

    def etcdctl(self, port: int, *words: str) -> subprocess.CompletedProcess[str]:
        """Run etcdctl against the member with this client port, and return the process, also if it has failed."""
        return run_command(*self.command(port), *make_time_limits(self.timeout), *words)

    def command(self, port: int) -> list[str]:
        """Return the beginning of a command that runs etcdctl against the member with this client port."""
        secure = ["--insecure-transport=false", "--insecure-skip-tls-verify"] if self.scheme == "https" else []
        return [str(program(self.module, "etcdctl")), f"--endpoints={self.scheme}://127.0.0.1:{port}", *secure]

    def get_revision(self) -> int:
        """Return the current revision of the etcd, which every write increases."""
        response = json.loads(self.etcdctl(self.clients[0], "get", "none", "-w", "json").stdout)
        return int(response["header"]["revision"])

    def await_leader(self) -> int:
        """Wait until exactly one member says that it is the leader, and return the number of that member."""
        leaders: list[int] = []

        def has_leader() -> bool:
            leaders[:] = [number for number, port in enumerate(self.clients) if self.is_leader(port)]
            return len(leaders) == 1

        wait_until(has_leader, "a leader")
        return leaders[0]

    def is_leader(self, port: int) -> bool:
        """Return whether the member with this client port responds, and says that it is the leader."""
        statuses = json.loads(self.etcdctl(port, "endpoint", "status", "-w", "json").stdout or "null") or []
        return any(each["Status"]["leader"] == each["Status"]["header"]["member_id"] for each in statuses)

    def enable_authentication(self, password: str, prefix: str = "x") -> None:
        """Turn on authentication, with the users ``root`` and ``writer``, who both have this password.

        The user ``writer`` may read and write the keys under ``prefix``, and ``root`` all keys.
        """
        for words in (
            f"user add root:{password}",
            "user grant-role root root",
            f"user add writer:{password}",
            "role add writer",
            f"role grant-permission writer --prefix readwrite {prefix}",
            "user grant-role writer writer",
            "auth enable",
        ):
            done = self.etcdctl(self.clients[0], *words.split())
            assert done.returncode == 0, done.stderr

    def stop(self) -> None:
        """Kill the members and all other programs that were started, and wait for their end."""
        for process in self.processes.values():
            process.kill()  # also ends processes that are stopped by SIGSTOP
        for process in self.processes.values():
            process.wait(60)


class SteadyEtcd(LocalEtcd):
    """Run an etcd for tests without faults, with long timeouts that prevent elections on a busy machine."""

    timeout = 20.0

    def __init__(self, folder: Path, members: int) -> None:
        # A single member stays the leader anyway, and long timeouts would only delay its start.
        timeouts = ("--heartbeat-interval=2000", "--election-timeout=30000") if members > 1 else ()
        super().__init__(folder, members, "http", *timeouts)


class IsolatedEtcd(LocalEtcd):
    """Run an etcd in a network of its own, where the first member has the standard ports, as in a Pod."""

    timeout = 20.0  # for a busy machine

    def __init__(self, folder: Path, members: int, module: str, scheme: str = "http", *options: str) -> None:
        super().__init__(folder, members, scheme, *options)
        self.module = module
        self.clients[0], self.peers[0] = 2379, 2380
        self.enter: list[str] = []
        self.start("network", "unshare", "--net", "sleep", "infinity")
        network = Path(f"/proc/{self.processes['network'].pid}/ns/net")
        wait_until(lambda: network.readlink() != Path("/proc/self/ns/net").readlink(), "its own network")
        self.enter = ["nsenter", f"--net={network}"]
        assert run_command(*self.enter, "ip", "link", "set", "lo", "up").returncode == 0

    def start(self, name: str, *command: str | Path) -> None:
        """Start a program in the etcd's network, with its output in ``NAME.log``."""
        super().start(name, *self.enter, *command)

    def command(self, port: int) -> list[str]:
        """Return the beginning of a command that runs etcdctl in the etcd's network, against this client port."""
        return [*self.enter, *super().command(port)]

    def execute(self, command: Sequence[str], timeout: float) -> str:
        """Run a command as if in the container of the first member, and return its stdout followed by its stderr."""
        done = self.run(command, timeout)
        return done.stdout + done.stderr

    def run(self, command: Sequence[str], timeout: float, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command as if in the container of the first member, and return the process, also if it has failed.

        The command runs in the etcd's network, and finds etcdctl. Raises TimeoutExpired after ``timeout`` seconds.
        """
        words = [*self.enter, *command]
        return subprocess.run(
            words, capture_output=True, text=True, timeout=timeout, check=False, env=self.environment, input=stdin
        )

    @property
    def environment(self) -> dict[str, str]:
        """Return the environment of commands, which only has a PATH that leads to this version's etcdctl."""
        return {"PATH": f"{program(self.module, 'etcdctl').parent}:{os.environ['PATH']}"}


class ProcessStream:
    """Start a process on this machine, and stream its output as ``ExecStream`` does for a container."""

    def __init__(self, words: Sequence[str], environment: dict[str, str], stdin: bytes | None) -> None:
        pipe = subprocess.PIPE
        with tempfile.TemporaryFile() as log:
            self._log = open(os.dup(log.fileno()), "rb")  # noqa: PTH123, SIM115 - closed by close()
            self.process = subprocess.Popen(words, env=environment, stdin=pipe, stdout=pipe, stderr=log)
        self.write(stdin or b"")

    def read(self) -> bytes:
        """Wait for the next part of the process's standard output and return it, or no bytes at its end."""
        assert self.process.stdout
        return os.read(self.process.stdout.fileno(), 32 * 1024)

    def write(self, data: bytes) -> None:
        """Send these bytes to the standard input of the process."""
        assert self.process.stdin
        self.process.stdin.write(data)
        self.process.stdin.flush()

    @property
    def log(self) -> str:
        """Return what the process has written to its standard error so far."""
        self._log.seek(0)
        return self._log.read().decode()

    @property
    def exit_code(self) -> int:
        """Wait until the process has ended, and return its exit code."""
        return self.process.wait(TIMEOUT)

    def close(self) -> None:
        """Close the streams of the process, without ending the process.

        As in a container, the process gets an error when it writes again.
        """
        for file in (self.process.stdin, self.process.stdout, self._log):
            assert file
            file.close()


class FirstMember:
    """Stand in for the client of a cluster whose only Pod is the first member of an ``IsolatedEtcd``.

    The network of the etcd takes the place of the member's container.
    """

    context = "k8s-1"

    def __init__(self, etcd: IsolatedEtcd) -> None:
        self.etcd = etcd

    def list(self, _path: str, **_selectors: str) -> list[dict[str, Any]]:
        """Return the running Pod of the first member, whatever the path and the selectors are."""
        status = {"containerStatuses": [{"name": "etcd", "state": {"running": {}}}]}
        return [{"metadata": {"namespace": "etcd", "name": "0"}, "status": status}]

    def execute(
        self, _namespace: str, _pod: str, _container: str, command: Sequence[str], timeout: float, stdin: str = ""
    ) -> tuple[int, str]:
        """Run a command in the etcd's network, and return its exit code and its output."""
        done = self.etcd.run(command, timeout, stdin)
        return done.returncode, done.stdout + done.stderr

    def open_exec(
        self,
        _namespace: str,
        _pod: str,
        _container: str,
        command: Sequence[str],
        _timeout: float,
        stdin: bytes | None = None,
    ) -> ProcessStream:
        """Start a command in the etcd's network, and return the stream of its output."""
        return ProcessStream([*self.etcd.enter, *command], self.etcd.environment, stdin)
