"""Control the supervisord of each node, which runs the node's processes and reports their states."""

import contextlib
import os
import shlex
import subprocess
import sys
import time
import xmlrpc.client
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

from supervisor.xmlrpc import SupervisorTransport

from lab.cluster import cgroups
from lab.cluster.processes import Process
from lab.settings import LabError, write_atomically

_SUPERVISORD = Path(sys.executable).with_name("supervisord")
# Timer slack in ns: the kernel may delay timers this long to handle several at once. The programs of a node wake up
# hundreds of times a second, which is expensive on a virtual machine. With 20 ms instead of the default 50 µs, four
# idle API servers used 1.6 s of processor time in 30 s instead of 3.0 s, and 64 requests to them 0.5 s instead of 1 s.
_TIMER_SLACK = 20_000_000


class Supervisor:
    """Start and control a supervisord that has its own network namespace, mount namespace and cgroup."""

    def __init__(self, folder: Path, namespace: str, cgroup: str) -> None:
        self.folder = folder
        self.namespace = namespace
        self.cgroup = cgroup
        self.socket = folder / "run" / "supervisor.sock"

    def start(
        self,
        processes: Iterable[Process],
        mounts: Mapping[Path, Path],
        environment: Mapping[str, str],
        prepare: Sequence[str] = (),
    ) -> None:
        """Write the configuration for these processes, and start supervisord in the background without waiting.

        ``mounts`` maps the target of each bind mount to its source. ``prepare`` has shell commands that run in the
        mount namespace after these mounts.
        """
        for name in ("run", "logs", "etc"):
            (self.folder / name).mkdir(parents=True, exist_ok=True)
        write_atomically(self.folder / "etc" / "supervisord.conf", _configuration(self.folder, processes))
        write_atomically(self.folder / "etc" / "init.sh", _init(self.folder, mounts, prepare))
        system = f"{self.cgroup}/system"
        cgroups.create(system)
        join = "".join(f"echo $$ > {shlex.quote(str(path))}/cgroup.procs\n" for path in cgroups.folders(system))
        join += f"echo {_TIMER_SLACK} > /proc/$$/timerslack_ns\n"
        enter = f"exec nsenter --net=/run/netns/{self.namespace} unshare --mount sh {self.folder}/etc/init.sh"
        with (self.folder / "logs" / "init.log").open("ab") as log:
            subprocess.Popen(
                ["sh", "-e", "-c", join + enter],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
                cwd="/",
                env={"PATH": os.environ.get("PATH", "/usr/sbin:/usr/bin:/sbin:/bin"), **environment},
            )

    def wait(self, timeout: float = 20.0) -> None:
        """Wait until supervisord responds, or raise LabError after ``timeout`` seconds."""
        deadline = time.monotonic() + timeout
        while not self.alive():
            if time.monotonic() > deadline:
                raise LabError(f"supervisord in {self.folder} does not respond: see {self.folder}/logs/init.log")
            time.sleep(0.05)

    def alive(self) -> bool:
        """Return whether supervisord responds on its socket."""
        return self.states() is not None

    def states(self) -> dict[str, dict[str, Any]] | None:
        """Return what supervisord knows of each process, by its name, or None if supervisord does not run.

        Each value is an entry of ``getAllProcessInfo``, with keys such as ``statename`` and ``pid``.
        """
        try:
            records: Any = self._call().getAllProcessInfo()
        except OSError, xmlrpc.client.Error, EOFError:
            return None
        return {record["name"]: record for record in records}

    def get_pid(self) -> int:
        """Return the process ID of supervisord, which must be running."""
        return int(self._call().getPID())

    def set_running(self, process: str, running: bool) -> None:
        """Start or stop the process with this name, and wait until supervisord has done so.

        Does nothing if the process is already in that state. Other refusals of supervisord are ignored too.
        """
        call = self._call().startProcess if running else self._call().stopProcess
        with contextlib.suppress(xmlrpc.client.Fault):  # ALREADY_STARTED, NOT_RUNNING
            call(process, True)

    def _call(self) -> Any:
        transport = SupervisorTransport(None, None, f"unix://{self.socket}")
        return xmlrpc.client.ServerProxy("http://127.0.0.1", transport=transport).supervisor


def _configuration(folder: Path, processes: Iterable[Process]) -> str:
    text = f"""[unix_http_server]
file={folder}/run/supervisor.sock
[supervisord]
nodaemon=true
silent=true
user=root
logfile={folder}/logs/supervisord.log
logfile_maxbytes=5MB
pidfile={folder}/run/supervisord.pid
[rpcinterface:supervisor]
supervisor.rpcinterface_factory=supervisor.rpcinterface:make_main_rpcinterface
"""
    for process in processes:
        command = shlex.join(process.command)
        if process.wait_for:
            script = f"until {process.wait_for}; do sleep 0.1; done; exec {command}"
            command = shlex.join(["bash", "-c", script])
        text += f"""[program:{process.name}]
command={command.replace("%", "%%")}
autostart={str(process.autostart).lower()}
autorestart=true
startsecs=1
startretries=100000
stopasgroup=true
killasgroup=true
redirect_stderr=true
stdout_logfile={folder}/logs/{process.name}.log
stdout_logfile_maxbytes=20MB
stdout_logfile_backups=1
"""
    return text


def _init(folder: Path, mounts: Mapping[Path, Path], prepare: Sequence[str]) -> str:
    """Return the first shell script of a node, which makes the node's mounts and then runs supervisord.

    The mounts are private to the node, and disappear with its last process.
    """
    lines = ["set -e", "mount --make-rshared /", "mount -t tmpfs -o mode=0755 netns /run/netns"]
    lines += [f"mount --bind {source} {target}" for target, source in mounts.items()]
    return "\n".join(
        [*lines, *prepare, f"exec {_SUPERVISORD} --nodaemon --configuration {folder}/etc/supervisord.conf", ""]
    )
