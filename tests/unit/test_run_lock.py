"""Test the lock of Helm releases with real processes: IDs of runs, the Lease's holder, and interrupted releases."""

import base64
import datetime
import json
import os
import socket
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml
from jinja2 import Template

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import (
    RunId,
    _get_start_time,
    _read_boot_id,
    _read_pid_namespace,
    get_run_id,
    is_run_alive,
    make_risk,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import (
    LEASE_SECONDS,
    RELEASES,
    find_helm_processes,
    find_interrupted_releases,
    get_lease_holder,
)
from helpers.waiting import wait_until

HOST = socket.gethostname()
NOW = datetime.datetime(2026, 1, 2, 3, 4, 5, tzinfo=datetime.UTC)
OTHER_HOST = RunId("another-host", "0b00t000", 42, "1234")
SLEEP = "import time; time.sleep(60)"

# Text → run.
RUN_IDS: dict[str, RunId | None] = {
    "host/boot/42/99/4026531836": RunId("host", "boot", 42, "99", "4026531836"),
    "host/boot/42/99/": RunId("host", "boot", 42, "99"),
    "host/boot/42/99": None,
    "host/boot/0/abcd/": RunId("host", "boot", 0, "abcd"),
    "": None,
    "another format": None,
    "host/boot/42": None,
    "host/boot/42/99/1/more": None,
    "host/boot/x/99": None,
    "host/boot/-1/99": None,
    "host/boot//99": None,
}


def get_run_of_process(pid: int) -> RunId:
    """Return the ID that a run would have if it were this process on this host."""
    return RunId(HOST, _read_boot_id(), pid, _get_start_time(pid), _read_pid_namespace())


@pytest.fixture
def process() -> Iterator[subprocess.Popen[bytes]]:
    """Yield a process that sleeps for a minute, and kill it at the end of the test."""
    with subprocess.Popen(["sleep", "60"]) as running:
        yield running
        running.kill()


def make_lease(holder: str, age: float = 0, **changed: Any) -> dict[str, Any]:
    """Return a Lease for two releases that ``holder`` renewed ``age`` seconds before ``NOW``.

    ``changed`` overrides fields of its spec.
    """
    renewed = (NOW - datetime.timedelta(seconds=age)).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    spec = {"holderIdentity": holder, "leaseDurationSeconds": LEASE_SECONDS, "renewTime": renewed, **changed}
    return {"metadata": {"annotations": {RELEASES: "kb-addon-etcd,kubeblocks"}}, "spec": spec}


# Name → Lease, its holder at NOW. No holder is a running process of this host, so only the renewal time counts.
HOLDERS: dict[str, tuple[dict[str, Any] | None, str]] = {
    "no Lease": (None, ""),
    "no spec": ({"metadata": {}}, ""),
    "released": (make_lease(""), ""),
    "released, holder is null": (make_lease("", holderIdentity=None), ""),
    "just renewed": (make_lease(str(OTHER_HOST)), str(OTHER_HOST)),
    "a second before it expires": (make_lease(str(OTHER_HOST), LEASE_SECONDS - 1), str(OTHER_HOST)),
    "expires now": (make_lease(str(OTHER_HOST), LEASE_SECONDS), ""),
    "expired": (make_lease(str(OTHER_HOST), LEASE_SECONDS + 1), ""),
    "shorter duration, expired": (make_lease(str(OTHER_HOST), 10, leaseDurationSeconds=9), ""),
    "longer duration": (make_lease(str(OTHER_HOST), 5000, leaseDurationSeconds=9999), str(OTHER_HOST)),
    "holder in another format": (make_lease("another format", 5), "another format"),
    "holder in another format, expired": (make_lease("another format", LEASE_SECONDS), ""),
    "a run without a process": (make_lease(f"{HOST}/{_read_boot_id()}/0/abcd", 5), f"{HOST}/{_read_boot_id()}/0/abcd"),
    "this host before its last boot": (
        make_lease(f"{HOST}/0b00t000/{os.getpid()}/1", 5),
        f"{HOST}/0b00t000/{os.getpid()}/1",
    ),
    "no renewal time": (make_lease("another format", renewTime=None), "another format"),
    "time in whole seconds": (make_lease("another format", renewTime="2026-01-02T03:04:00Z"), "another format"),
}


@pytest.mark.parametrize("text", RUN_IDS)
def test_parse_run_id(text: str) -> None:
    assert RunId.parse(text) == RUN_IDS[text]


def test_run_ids_can_be_parsed() -> None:
    for run in (OTHER_HOST, get_run_of_process(os.getpid()), get_run_id()):
        assert RunId.parse(str(run)) == run


def test_is_run_alive(process: subprocess.Popen[bytes]) -> None:
    run = get_run_of_process(process.pid)
    assert is_run_alive(run) is True
    reused_pid = replace(run, start=str(int(run.start) + 1))
    assert is_run_alive(reused_pid) is False
    process.kill()
    os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
    assert is_run_alive(run) is False  # a zombie
    process.wait()
    assert is_run_alive(run) is False
    assert is_run_alive(replace(run, start="")) is False


def test_runs_of_other_hosts_and_boots_are_unknown() -> None:
    own = get_run_of_process(os.getpid())
    assert is_run_alive(OTHER_HOST) is None
    assert is_run_alive(replace(own, host="another-host")) is None
    assert is_run_alive(replace(own, boot="0b00t000")) is None
    assert is_run_alive(replace(own, namespace="1")) is None  # a container with the same host name
    assert is_run_alive(replace(own, namespace="")) is None
    assert is_run_alive(replace(own, pid=0)) is None


@pytest.mark.parametrize("name", HOLDERS)
def test_holder_of_the_lease(name: str) -> None:
    lease, expected = HOLDERS[name]
    assert get_lease_holder(lease, NOW) == expected


def test_a_running_process_of_this_host_holds_the_lease(process: subprocess.Popen[bytes]) -> None:
    name = str(get_run_of_process(process.pid))
    assert get_lease_holder(make_lease(name, 99 * LEASE_SECONDS), NOW) == name
    process.kill()
    process.wait()
    assert get_lease_holder(make_lease(name), NOW) == ""


def test_releases_are_interrupted_if_the_lease_has_no_holder(process: subprocess.Popen[bytes]) -> None:
    both, other, own = {"kubeblocks", "kb-addon-etcd"}, str(get_run_of_process(process.pid)), str(get_run_id())
    assert find_interrupted_releases(None, NOW, own) == set()
    assert find_interrupted_releases(make_lease(other), NOW, own) == set()
    assert find_interrupted_releases(make_lease(other), NOW, other) == both  # started earlier in the same run
    assert find_interrupted_releases(make_lease(str(OTHER_HOST)), NOW, own) == set()
    assert find_interrupted_releases(make_lease(str(OTHER_HOST), LEASE_SECONDS), NOW, own) == both
    assert find_interrupted_releases({"metadata": {}, "spec": {}}, NOW, own) == set()
    # A person has confirmed that one run has ended, and another one holds the Lease now.
    assert find_interrupted_releases(make_lease(str(OTHER_HOST)), NOW, own, [make_risk(str(OTHER_HOST))]) == both
    assert find_interrupted_releases(make_lease(other), NOW, own, ["lease.held", make_risk(str(OTHER_HOST))]) == set()
    process.kill()
    process.wait()
    assert find_interrupted_releases(make_lease(other), NOW, own) == both


# A program that prints its process ID, and the ID of the run in the program itself, in a subprocess and in a fork.
PROGRAM = f"""
import os, subprocess, sys
code = "from {RunId.__module__} import get_run_id; print(get_run_id(), flush=True)"
print(os.getpid(), flush=True)
exec(code)
if "fork" not in sys.argv:
    subprocess.run([sys.executable, "-c", code], check=True)
if os.fork() == 0:
    exec(code)
else:
    os.wait()
"""
NEW_PID_NAMESPACE = ["unshare", "--pid", "--fork", "--mount-proc"]
WITHOUT_PROC = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs none /proc && exec "$@"', "sh"]
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can create namespaces")


def run_program(folder: Path, *words: str, name: str = "ansible-playbook", container: Sequence[str] = ()) -> list[str]:
    """Run ``PROGRAM`` under this file name, and return what it prints: its process ID, and then IDs of runs.

    ``words`` are its arguments, and ``container`` is a command that runs it in other Linux namespaces.
    """
    program = folder / name
    program.write_text(PROGRAM)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    command = [*container, sys.executable, str(program), *words]
    return subprocess.run(command, capture_output=True, text=True, check=True, env=environment).stdout.split()


@pytest.mark.parametrize("name", ["ansible-playbook", "ansible"])
def test_processes_of_one_playbook_have_the_same_run_id(tmp_path: Path, name: str) -> None:
    pid, *runs = run_program(tmp_path, name=name)
    assert len(runs) == 3
    assert len(set(runs)) == 1
    run = RunId.parse(runs[0])
    assert run is not None
    assert (run.host, run.boot, run.pid) == (HOST, _read_boot_id(), int(pid))
    assert is_run_alive(run) is False


@needs_root
def test_playbooks_that_are_process_1_of_a_container(tmp_path: Path) -> None:
    """Check that playbooks that are process 1 in two containers with the same host name get different run IDs.

    Such a playbook does not know whether the other one still runs.
    """
    (pid, *runs), (_, *others) = (run_program(tmp_path, container=NEW_PID_NAMESPACE) for _ in range(2))
    assert (pid, len(runs), len({*runs}), len({*others})) == ("1", 3, 1, 1)
    run = RunId.parse(runs[0])
    assert run is not None
    assert (run.pid, is_run_alive(run)) == (1, None)
    assert runs[0] != others[0]


@needs_root
def test_workers_have_the_same_run_id_without_proc(tmp_path: Path) -> None:
    """Check that a playbook and its forked workers have the same run ID without /proc, as on macOS."""
    (_, *runs), (_, *others) = (run_program(tmp_path, "fork", container=WITHOUT_PROC) for _ in range(2))
    assert (len(runs), len({*runs}), len({*others})) == (2, 1, 1)
    assert runs[0] != others[0]


def test_without_a_playbook_every_call_has_another_run_id() -> None:
    one, other = get_run_id(), get_run_id()
    assert (one.host, one.boot, one.pid) == (HOST, _read_boot_id(), 0)
    assert one != other


def _wait_for_command_line(pid: int) -> None:
    """Wait until a process has a command line, which it lacks right after its start."""
    wait_until(Path(f"/proc/{pid}/cmdline").read_bytes, "a command line", timeout=60)


def make_client(folder: Path, context: str, server: str) -> Client:
    """Return a client for tests that send no requests, with a CA that is derived from the address ``server``."""
    kubeconfig = folder / f"{context} {server.partition('://')[2]}"
    authority = base64.b64encode(server.encode()).decode()
    cluster = {"name": "c", "cluster": {"server": server, "certificate-authority-data": authority}}
    entry = {"name": context, "context": {"cluster": "c", "user": "u"}}
    users = [{"name": "u", "user": {"token": "t"}}]
    text = {"apiVersion": "v1", "kind": "Config", "clusters": [cluster], "contexts": [entry], "users": users}
    kubeconfig.write_text(json.dumps(text))
    return Client(ClientConfig(context, str(kubeconfig)))


def use_other_address(folder: Path, client: Client) -> Client:
    """Return a client for the same cluster at another address, where the cluster is recognised by its CA."""
    text = Path(client.config.kubeconfig).read_text().replace("https://here.invalid", "https://other.invalid")
    (folder / "other").write_text(text)
    return Client(ClientConfig(client.context, str(folder / "other")))


@pytest.mark.parametrize("readable", [True, False])
def test_find_running_helm_processes(tmp_path: Path, readable: bool) -> None:
    """Check that a running helm is found by its release, its context and its cluster.

    If the kubeconfig of the process is gone, the clusters cannot be compared, and the name of the context is enough.
    """
    client, other_server = make_client(tmp_path, "control", "https://here.invalid"), "https://elsewhere.invalid"
    command = ["helm", "-c", SLEEP, "upgrade", "kubeblocks"]
    kubeconfig = client.config.kubeconfig if readable else str(tmp_path / "gone")
    environment = {**os.environ, "HELM_KUBECONTEXT": "control", "KUBECONFIG": kubeconfig}
    with subprocess.Popen(command, executable=sys.executable, env=environment) as helm:
        try:
            _wait_for_command_line(helm.pid)
            assert helm.pid in find_helm_processes(client, "kubeblocks")
            assert helm.pid not in find_helm_processes(client, "kb-addon-etcd")
            assert helm.pid not in find_helm_processes(
                make_client(tmp_path, "k8s-1", "https://here.invalid"), "kubeblocks"
            )
            assert (
                helm.pid in find_helm_processes(make_client(tmp_path, "control", other_server), "kubeblocks")
            ) is not readable
            assert helm.pid in find_helm_processes(use_other_address(tmp_path, client), "kubeblocks")
        finally:
            helm.kill()
    assert helm.pid not in find_helm_processes(client, "kubeblocks")


RELEASE_TASKS = yaml.safe_load((Path(__file__).parents[2] / "roles/common/tasks/releases.yml").read_text())
LOCK = "kubeblocks.multicluster.helm_release_lock"


@pytest.mark.parametrize("releases", [1, 2])
@pytest.mark.parametrize("timeout", [1, 300, 5000])
def test_lease_outlasts_helm(releases: int, timeout: int) -> None:
    """Check that the Lease lasts longer than two timeouts for each release.

    Helm may wait for the whole timeout for the hooks of each release, and then again for its Pods.
    """
    variables = {"kubeblocks_wait_timeout": timeout, "__common_releases": releases * ["one"]}
    assert int(Template(RELEASE_TASKS[0][LOCK]["duration"]).render(variables)) > releases * 2 * timeout


def test_lease_is_released_if_helm_fails() -> None:
    _lock, update = RELEASE_TASKS
    assert [task[LOCK]["state"] for task in update["always"]] == ["released"]
