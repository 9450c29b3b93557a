"""Run the members of an etcd as if they were Pods in several clusters.

Each member has a network of its own, a disk, and a container that starts the addon's script again when it ends. The
Kubernetes clients are replaced by objects that run commands in these networks. Everything else is real.
"""

import os
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import reduce
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MEMBER_FOLDER
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.configuration import (
    LOCAL_CLIENT_PORT,
    TLS_FOLDER,
    make_config_map,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.tls import list_names
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import (
    CERTIFICATE,
    KEY,
    SIGNERS,
    TRUSTED,
    Files,
)
from helpers.local_etcd import ProcessStream, make_time_limits
from helpers.networks import Network, Switch
from helpers.processes import list_children
from helpers.waiting import wait_until
from lab.build.programs import program
from lab.inventory import CHARTS

SCRIPTS = CHARTS / "etcd" / "files"
_NAMESPACES = (("pid", "pid"), ("mount", "mnt"))
_PAUSE = 5.0  # seconds until a container starts again; in Kubernetes up to 300
_REPORT_SECONDS = 1.0  # until the status of a Pod shows that a container has ended


class KilledRun(BaseException):
    """Signal that a run was killed, and end it without any error handling, as a signal would."""


def kill_after_each(pods: Sequence[LocalPod], changes: Sequence[str]) -> list[str]:
    """Make these Pods raise KilledRun after the first successful command that has each of these parts.

    Returns a list that is empty at first, and gets each part of ``changes`` when it has killed a run.
    """
    killed = list[str]()

    def kill(command: str) -> None:
        change = next((part for part in changes if part in command), "")
        if change and change not in killed:
            killed.append(change)
            raise KilledRun

    for pod in pods:
        pod.on_command = kill
    return killed


@contextmanager
def killed_after(owner: Any, name: str) -> Iterator[None]:
    """Kill the run in the block as soon as the function ``name`` of ``owner`` has returned.

    The KilledRun is caught at the end of the block. Fails if the block ends without it.
    """
    function = getattr(owner, name)

    def kill(*arguments: Any) -> None:
        function(*arguments)
        raise KilledRun

    with pytest.MonkeyPatch.context() as patch, pytest.raises(KilledRun):
        patch.setattr(owner, name, kill)
        yield


def get_uid(context: str) -> str:
    """Return the identity that the simulated cluster with this context has."""
    return f"uid of {context}"


class LocalPod:
    """Run one member of an etcd as a process, and stand in for the client of its cluster.

    That cluster has no other Pods. ``module`` is the lab's Go module that etcd is built from, which decides its
    version.
    """

    def __init__(self, folder: Path, name: str, context: str, network: Network, module: str) -> None:
        self.folder, self.name, self.context, self.module = folder, name, context, module
        self.network, self.address, self.enter = network, network.address, network.enter
        self.next_module = module  # the version with which the container starts after the Pod was deleted
        self.environment: dict[str, str] = {}
        self.settings: dict[str, str] = {}  # more variables of the addon's script
        self.own_port = 0  # the local port without TLS for etcdctl, or 0 if etcdctl uses its default port
        self.pause = _PAUSE
        # execute calls this function with each command that has succeeded.
        self.on_command: Callable[[str], None] = lambda _command: None
        self.container: subprocess.Popen[bytes] | None = None
        self.ended_at = -_REPORT_SECONDS
        self.is_stopping = threading.Event()
        self.starts_now = threading.Event()
        self.pods_created, self.restarts = 1, 0
        self.has_pod = True  # whether the client lists the Pod. It always lists the claim of the volume
        self.keeper: dict[str, str] = {}  # the data of its keeper's ConfigMap
        self.clock_offset = 0.0
        self.supervisor = threading.Thread(target=self._supervise, daemon=True)

    @property
    def data(self) -> Path:
        """Return the data directory of the member."""
        return self.folder / "default.etcd"

    @property
    def is_running(self) -> bool:
        """Return whether the container of the member runs."""
        return self.container is not None and self.container.poll() is None

    @property
    def template(self) -> Path:
        """Return the file that takes the place of the mounted ConfigMap with the configuration of etcd."""
        return self.folder / "template.conf"

    @property
    def tls(self) -> Path:
        """Return the folder that takes the place of the mounted Secret with the certificates."""
        return self.folder / "tls"

    def set_certificates(self, files: Files) -> None:
        """Write these certificates to the member's folder for TLS, and turn TLS on if it has not started yet."""
        self.tls.mkdir(exist_ok=True)
        for name, key in {TRUSTED: SIGNERS, CERTIFICATE: CERTIFICATE, KEY: KEY}.items():
            (self.tls / name).write_text(files[key])
        self.settings["TLS_ENABLED"], self.own_port = "true", LOCAL_CLIENT_PORT

    def start(self, peers: str, replicas: int, configuration: str) -> None:
        """Write the configuration and the addon's scripts with local paths, and start the member's container.

        ``peers`` has ``NAME:ADDRESS`` of all members, separated by commas, and ``replicas`` is their number. The
        container starts again whenever it ends. This does not wait for etcd.
        """
        configuration = configuration.replace(TLS_FOLDER, str(self.tls))
        self.template.write_text(configuration.replace("{{ .DATA_DIR }}", str(self.data)))
        replaced = {"/scripts/": f"{self.folder}/", "/etc/etcd/etcd.conf": str(self.template)}
        for name in ("common.sh", "start.sh"):
            text = (SCRIPTS / name).read_text()
            for path, local_path in {**replaced, TLS_FOLDER: str(self.tls)}.items():
                text = text.replace(path, local_path)
            (self.folder / name).write_text(text)
        self.environment = {
            "PATH": self._search_path,
            "DATA_DIR": str(self.data),
            "CLUSTER_NAME": "one",
            "CURRENT_POD_NAME": self.name,
            "COMPONENT_REPLICAS": str(replicas),
            "PEER_ENDPOINT": peers,
            **self.settings,
        }
        self.supervisor.start()

    @property
    def _search_path(self) -> str:
        return f"{program(self.module, 'etcd').parent}:{os.environ['PATH']}"

    def _supervise(self) -> None:
        # The container ends with this thread, also if the tests are killed.
        container = ["setpriv", "--pdeathsig=KILL", "unshare", "--pid", "--mount-proc", "--fork", "--kill-child"]
        command = [*self.enter, *container, "bash", str(self.folder / "start.sh")]
        while not self.is_stopping.is_set():
            with (self.folder / "current.log").open("wb") as log:
                self.container = subprocess.Popen(command, stdout=log, stderr=log, env=self.environment)
                self.container.wait()
            self.ended_at = time.monotonic()
            shutil.copy(self.folder / "current.log", self.folder / "previous.log")
            if not self.starts_now.wait(self.pause):
                self.restarts += 1  # a new Pod begins with 0
            self.starts_now.clear()

    def stop(self) -> None:
        """Kill the container of the member, and do not start it again."""
        self.is_stopping.set()
        self.starts_now.set()
        while self.supervisor.is_alive():  # the supervisor may just be starting another container
            if self.container:
                self.container.kill()
            self.supervisor.join(1)

    def lose_disk(self) -> None:
        """Delete all data and restart, as if Kubernetes had started the Pod on another node with a new volume."""
        self.data.rename(self.folder / "lost")
        self.restart()
        shutil.rmtree(self.folder / "lost")

    def restart(self) -> None:
        """Kill the container of the member, which starts again after ``pause`` seconds."""
        assert self.container
        self.container.kill()

    def make_etcdctl(self, *words: str) -> list[str]:
        """Return a command that runs etcdctl with these words against this member.

        If the words have ``--endpoints``, etcdctl asks those endpoints instead, with the member's certificates if it
        has any.
        """
        if not self.own_port:
            return ["etcdctl", *words]
        if any(word.startswith("--endpoints") for word in words):
            files = {"cacert": TRUSTED, "cert": CERTIFICATE, "key": KEY}
            return ["etcdctl", *(f"--{option}={self.tls / name}" for option, name in files.items()), *words]
        return ["etcdctl", f"--endpoints=127.0.0.1:{self.own_port}", *words]

    def etcdctl(self, *words: str) -> str:
        """Run etcdctl in the member's network, and return its output, or fail if etcdctl fails."""
        done = self._run(self.make_etcdctl(*make_time_limits(20), *words))
        assert done.returncode == 0, done.stderr
        return done.stdout

    def try_etcdctl(self, *words: str) -> str:
        """Run etcdctl in the member's network, and return its output with its errors, also if it fails.

        Use this in conditions to wait for, because any command can fail during an election.
        """
        done = self._run(self.make_etcdctl(*make_time_limits(5), *words))
        return done.stdout + done.stderr

    @contextmanager
    def waiting_client(self) -> Iterator[None]:
        """Keep a client waiting for the member's answer to a read, until the block ends.

        Without a quorum, etcd 3.5 does not end before this client does.
        """
        command = [*self.enter, *self.make_etcdctl("--command-timeout=1h", "get", "x")]
        with subprocess.Popen(command, env=self.environment, stderr=subprocess.DEVNULL) as client:
            time.sleep(1)  # until the client has sent its request
            try:
                yield
            finally:
                client.kill()

    def is_leader(self) -> bool:
        """Return whether the member says that it is the leader, or fail if it does not respond."""
        fields = self.etcdctl("endpoint", "status", "-w", "fields").splitlines()
        values = dict(line.split(" : ") for line in fields if " : " in line)
        return values['"MemberID"'] == values['"Leader"']

    def _run(self, command: Sequence[str], stdin: str = "", timeout: float = 300) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [*self.enter, *command],
            capture_output=True,
            text=True,
            timeout=timeout,
            check=False,
            env=self.environment,
            input=stdin,
        )

    # The following methods are those of a Kubernetes client that the collection uses.

    def list(self, path: str, **_selectors: str) -> list[dict[str, Any]]:
        """Return the member's claim if the path lists PersistentVolumeClaims, and otherwise the member's Pod.

        The list of Pods is empty unless ``has_pod`` is true. As with a kubelet, the status shows the end of the
        container only after a second.
        """
        if path.endswith("/persistentvolumeclaims"):
            return [{"metadata": {"name": f"data-{self.name}"}}]
        if not self.has_pod:
            return []
        is_reported_running = self.is_running or time.monotonic() - self.ended_at < _REPORT_SECONDS
        state = {"running": {}} if is_reported_running else {"terminated": {"reason": "Error"}}
        statuses = [
            {"name": "etcd", "state": state, "restartCount": self.restarts},
            {"name": "kbagent", "state": {"running": {}}},
        ]
        owners = [{"kind": "InstanceSet", "name": "one-etcd"}]
        metadata = {"namespace": "db", "name": self.name, "uid": str(self.pods_created), "ownerReferences": owners}
        spec = {"containers": [{"name": "etcd", "image": self.module}]}
        return [{"metadata": metadata, "spec": spec, "status": {"containerStatuses": statuses}}]

    def get(self, path: str, **_options: bool) -> dict[str, Any] | None:
        """Return the object at this path, or None if the simulated cluster has no such object.

        The cluster has the member's Pod, the ConfigMaps of etcd and of its keeper, and the namespace ``kube-system``,
        which identifies the cluster.
        """
        if path.endswith("/namespaces/kube-system"):
            return {"metadata": {"uid": get_uid(self.context)}}
        if path.endswith("/configmaps/one-etcd-config"):
            return {"data": {"etcd.conf": self.template.read_text()}}
        if path.endswith("/configmaps/one-etcd-keeper"):
            return {"data": self.keeper}
        return next((pod for pod in self.list("") if path.endswith(f"/pods/{pod['metadata']['name']}")), None)

    def delete(self, _path: str, *, uid: str) -> None:
        """Simulate the deletion of the Pod: kill the container and start it at once, as in the operator's new Pod.

        The Pod gets a new UID and the version ``next_module``. Fails if ``uid`` is not that of the current Pod.
        """
        assert uid == str(self.pods_created)
        self.module = self.next_module
        self.environment["PATH"] = self._search_path
        self.pods_created, self.restarts = self.pods_created + 1, 0
        self.restart()
        self.starts_now.set()

    def patch(self, path: str, body: dict[str, Any]) -> None:
        """Change the pauses in the keeper's ConfigMap, or else the configuration for the next start of etcd."""
        if path.endswith("/configmaps/one-etcd-keeper"):
            self.keeper = {key: value for key, value in (self.keeper | body["data"]).items() if value}
        else:
            self.template.write_text(body["data"]["etcd.conf"])

    def get_text(self, path: str) -> str:
        """Return the log of the container, or of its previous run if the path has ``previous=true``.

        The result is "" if there is no such log.
        """
        log = self.folder / ("previous.log" if "previous=true" in path else "current.log")
        return log.read_text(errors="replace") if log.exists() else ""

    def execute(
        self, _namespace: str, _pod: str, container: str, command: Sequence[str], timeout: float, stdin: str = ""
    ) -> tuple[int, str]:
        """Run a command as if in a container of the Pod, and return its exit code and its output.

        Paths of the container in the command are replaced by local ones. Raises ApiError after ``timeout`` seconds, or
        if the command is for the container ``etcd`` and that does not run.
        """
        try:
            done = self._run(self._enter_container(container, command), stdin, timeout)
        except subprocess.TimeoutExpired as problem:
            raise ApiError(self.context, "execute in", self.name, f"no answer within {timeout:g} s") from problem
        if done.returncode == 0:
            self.on_command(" ".join(command))
        code = 128 - done.returncode if done.returncode < 0 else done.returncode  # ended by a signal
        return code, done.stdout + done.stderr

    def open_exec(
        self,
        _namespace: str,
        _pod: str,
        container: str,
        command: Sequence[str],
        _timeout: float,
        stdin: bytes | None = None,
    ) -> ProcessStream:
        """Start a command as if in a container of the Pod, and return the stream of its output.

        Raises ApiError if the command is for the container ``etcd`` and that does not run.
        """
        return ProcessStream([*self.enter, *self._enter_container(container, command)], self.environment, stdin)

    def _enter_container(self, container: str, command: Sequence[str]) -> Sequence[str]:
        paths = {MEMBER_FOLDER: str(self.folder), "/etc/etcd/etcd.conf": str(self.template), TLS_FOLDER: str(self.tls)}
        words = [reduce(lambda text, path: text.replace(path, paths[path]), paths, word) for word in command]
        if container != "etcd":
            return words
        first = next(iter(list_children(self.container.pid)), 0) if self.container else 0
        if not first:  # the container is restarting
            raise ApiError(self.context, "execute in", self.name, 'container not found ("etcd")')
        return [*(f"--{kind}=/proc/{first}/ns/{file}" for kind, file in _NAMESPACES), "--", *words]


class LocalPods:
    """Run an etcd with this collection's own configuration, and with a member in each of several clusters.

    The etcd is named ``db/one``. ``module`` decides its version. ``settings`` override entries of its configuration,
    and have underscores in place of hyphens.
    """

    def __init__(
        self, folder: Path, members: int, module: str = "etcd", *, has_tls: bool = True, **settings: str
    ) -> None:
        contexts = [f"k8s-{number + 1}" for number in range(members)]
        self.database = Database("db", "one", "etcd", contexts, members)
        self.switch = Switch()
        self.pods: list[LocalPod] = []
        configuration = make_config_map("db", "one", "one", has_tls=has_tls)["data"]["etcd.conf"]
        # Long timeouts prevent elections on a busy machine.
        for key, value in {"heartbeat_interval": "500", "election_timeout": "5000", **settings}.items():
            name = key.replace("_", "-")
            lines = [line for line in configuration.splitlines() if not line.startswith(f"{name}:")]
            configuration = "\n".join([*lines, f"{name}: {value}", ""])
        self.configuration = configuration
        for number, (name, context) in enumerate(zip(self.database.pods, contexts, strict=True)):
            (folder / name).mkdir()
            self.pods.append(LocalPod(folder / name, name, context, self.switch.add_network(number + 1), module))
        self.names = [*list_names(self.database), *(pod.address for pod in self.pods)]
        self.files = create_authority().make_files(self.names, has_clients=True)
        for pod in self.pods if has_tls else ():
            pod.set_certificates(self.files)

    @property
    def clients(self) -> dict[str, Any]:
        """Return the members by context, as stand-ins for the clients of their clusters."""
        return {pod.context: pod for pod in self.pods}

    def start(self) -> None:
        """Start all members, and wait until each serves requests."""
        peers = ",".join(f"{pod.name}:{pod.address}" for pod in self.pods)
        for pod in self.pods:
            pod.start(peers, len(self.pods), self.configuration)
        self.await_members()

    def await_members(self) -> None:
        """Wait until each member answers a linearizable read.

        After a cut, TCP can pause for as long as the cut has lasted.
        """
        wait_until(lambda: all(self.can_read(pod) for pod in self.pods), "all members of etcd serve requests")

    def set_connected(self, pod: LocalPod, *, is_connected: bool) -> None:
        """Connect a member to the network of the others, or disconnect it, while it keeps running."""
        self.switch.set_connected(pod.network, is_connected=is_connected)

    def can_read(self, pod: LocalPod) -> bool:
        """Return whether a linearizable read through this member succeeds within two seconds."""
        return pod.execute("", "", "kbagent", pod.make_etcdctl("--command-timeout=2s", "get", "x"), 60)[0] == 0

    def stop(self) -> None:
        """Kill all members, and remove all networks of the switch."""
        for pod in self.pods:
            pod.stop()
        self.switch.close()


@contextmanager
def run_etcd(folder: Path, members: int, module: str = "etcd", **settings: str) -> Iterator[LocalPods]:
    """Run an etcd with TLS and so many members during the block, which begins when all serve requests.

    ``module`` and ``settings`` are as for ``LocalPods``.
    """
    etcd = LocalPods(folder, members, module, has_tls=True, **settings)
    try:
        etcd.start()
        yield etcd
    finally:
        etcd.stop()
