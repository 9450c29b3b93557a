"""Cause faults in a ``LocalPostgreSQL``.

The faults that last are context managers, and can overlap in any way.
"""

import errno
import json
import os
import re
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import etcdctl
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore import view
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.database import RestoredDatabase
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.from_backup import restore_backup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES, PASSWORDS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import hold
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import get_programs
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BackupSpec, RestoreSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import Spec
from ansible_collections.kubeblocks.multicluster.plugins.modules import database_backup
from helpers.containers import Pod
from helpers.local_control_plane import CLUSTER_UID, NAMESPACE
from helpers.local_pods import LocalPod, LocalPods
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.specs import to_spec
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import LIST_KEYS, find_missing_rows
from lab.build.programs import program

Pods = Collection[Pod | LocalPod]
MEMBER_PROGRAMS = ("guard", "patroni", "postgres")
BROKEN_CONTROL = f"head -c 8192 /dev/urandom >{FILES}/global/pg_control"


@contextmanager
def dropped(sources: Pods, targets: Pods, port: int = 0, share: float = 1) -> Iterator[None]:
    """Drop the packets from the sources to the targets, without an error, until the block ends.

    With ``port``, only TCP packets to that port are dropped. ``share`` is the probability that a packet is dropped.
    """
    of_port = ["-p", "tcp", "--dport", str(port)] if port else []
    by_chance = ["-m", "statistic", "--mode", "random", "--probability", str(share)] if share < 1 else []
    with _filtered(sources, targets, *of_port, *by_chance, "-j", "DROP"):
        yield


@contextmanager
def no_new_connections(sources: Pods, targets: Pods, port: int) -> Iterator[None]:
    """Drop the attempts of the sources to connect to this port of the targets, until the block ends.

    Connections that are already open keep working.
    """
    with _filtered(sources, targets, "-p", "tcp", "--syn", "--dport", str(port), "-j", "DROP"):
        yield


@contextmanager
def _filtered(sources: Pods, targets: Pods, *words: str, table: str = "filter") -> Iterator[None]:
    rule = ["INPUT", "--table", table, "--source", ",".join(each.network.address for each in sources), *words]
    with ExitStack() as stack:
        for target in targets:
            target.network.run("iptables", "--wait", "--append", *rule)
            stack.callback(target.network.run, "iptables", "--wait", "--delete", *rule)
        yield


@contextmanager
def diverted(source: Pod, target: Pod, stranger: Pod, ports: Collection[int]) -> Iterator[None]:
    """Lead the connections that the source opens to these ports of the target to the stranger instead.

    This lasts until the block ends.
    """
    match = ["-d", target.network.address, "-p", "tcp", "-m", "multiport", "--dports", ",".join(map(str, ports))]
    rule = ["OUTPUT", "--table", "nat", *match, "-j", "DNAT", "--to-destination", stranger.network.address]
    source.network.run("iptables", "--wait", "--append", *rule)
    try:
        yield
    finally:
        source.network.run("iptables", "--wait", "--delete", *rule)


@contextmanager
def cut(these: Pods, those: Pods, share: float = 1) -> Iterator[None]:
    """Drop the packets between two groups of Pods in both directions, until the block ends.

    ``share`` is the probability that a packet is dropped.
    """
    with dropped(those, these, share=share), dropped(these, those, share=share):
        yield


def list_other_pods(database: LocalPostgreSQL, cluster: LocalCluster) -> Pods:
    """Return the Pods of all clusters except this one."""
    return [pod for other in database.clusters if other is not cluster for pod in other.pods]


@contextmanager
def cut_off(database: LocalPostgreSQL, cluster: LocalCluster, share: float = 1) -> Iterator[None]:
    """Cut a cluster off until the block ends, so that its Pods only reach each other.

    Commands can still be run in these Pods. ``share`` is the probability that a packet is dropped.
    """
    with cut(cluster.pods, list_other_pods(database, cluster), share):
        yield


@contextmanager
def cut_off_primary(database: LocalPostgreSQL, primary: LocalCluster) -> Iterator[Callable[[], None]]:
    """Cut off the cluster of the primary, which accepts writes until the test calls the yielded function.

    Patroni demotes such a primary after some seconds, which a test on a slow machine would miss. So Patroni is frozen,
    and the function lets it continue.
    """
    with ExitStack() as freezing:
        freezing.enter_context(frozen(primary.member, "patroni"))
        with cut_off(database, primary):
            yield freezing.close


@contextmanager
def delaying(enter: Sequence[str], queue: int, seconds: float) -> Iterator[None]:
    """Delay each packet of this netfilter queue by so many seconds, until the block ends.

    ``enter`` is the beginning of a command that runs in the network with the queue.
    """
    delay = [str(program("node")), "delay", f"-queue={queue}", f"-base={seconds}s", "-jitter=0s"]
    with subprocess.Popen(["setpriv", "--pdeathsig=KILL", *enter, *delay]) as process:
        queues = Path(f"/proc/{process.pid}/net/netfilter/nfnetlink_queue")
        try:
            wait_until(lambda: re.search(rf"(?m)^ *{queue} ", queues.read_text()), "the program that delays")
            yield
        finally:
            process.kill()


@contextmanager
def delayed(sources: Pods, targets: Pods, seconds: float) -> Iterator[None]:
    """Delay each packet from these sources to these targets by so many seconds, until the block ends."""
    with ExitStack() as stack:
        for pod in targets:
            stack.enter_context(delaying(pod.network.enter, 1, seconds))
        # This rule has a table of its own, because a packet that was delayed skips the rest of its table.
        queue = ("-j", "NFQUEUE", "--queue-num", "1", "--queue-bypass")
        stack.enter_context(_filtered(sources, targets, *queue, table="mangle"))
        yield


@contextmanager
def far_away(database: LocalPostgreSQL, round_trip: float, *clusters: LocalCluster) -> Iterator[None]:
    """Add a round trip of so many seconds between each of these clusters and the others, during the block.

    Without ``clusters``, all clusters are that far apart.
    """
    far = clusters or database.clusters
    with ExitStack() as stack:
        for cluster in database.clusters:
            others = [each for each in (database.clusters if cluster in far else far) if each is not cluster]
            sources = [pod for each in others for pod in each.pods]
            stack.enter_context(delayed(sources, cluster.pods, round_trip / 2))
        yield


@contextmanager
def slow_link(database: LocalPostgreSQL, cluster: LocalCluster, rate: str = "2mbit") -> Iterator[None]:
    """Limit the rate at which the member of this cluster receives data, until the block ends.

    A replica then still streams, but lags if much is written.
    """
    database.etcd.switch.set_rate(cluster.member.network, rate)
    try:
        yield
    finally:
        database.etcd.switch.set_rate(cluster.member.network, "")


@contextmanager
def lagging(database: LocalPostgreSQL, primary: LocalCluster, replica: LocalCluster) -> Iterator[None]:
    """Make a replica lag during the block: it streams, but lacks acknowledged rows for minutes.

    For this, the replica gets a slow connection, and the primary writes 40 MB of WAL.
    """
    with slow_link(database, replica):
        primary.query(
            "SELECT count(pg_logical_emit_message(true, '', repeat('x', 1000000))) FROM generate_series(1, 40)"
        )
        database.await_writes(primary)
        assert find_missing_rows(database.read_rows(), replica.query(LIST_KEYS))
        yield


def create_load_tables(primary: LocalCluster) -> None:
    """Create the tables of pgbench on the primary, which ``under_load`` needs."""
    primary.run("pgbench", "--initialize", "--quiet")


@contextmanager
def under_load(cluster: LocalCluster, clients: int, rate: int = 0) -> Iterator[None]:
    """Run pgbench with so many clients through the proxy of this cluster, until the block ends.

    The tables of pgbench must exist. ``rate`` is the number of transactions in a second, or 0 for as many as possible.
    pgbench begins again after an error.
    """
    limit = f"--rate={rate}" if rate else ""
    pgbench = f"{get_programs(18)}/pgbench -h db -U postgres -n -c {clients} -T 60 {limit} postgres"
    script = f"touch load; while [ -e load ]; do {pgbench}; sleep 0.2; done"
    writer = cluster.writer.containers["writer"]
    assert writer.execute(["sh", "-c", f"cd /tmp; ({script}) >/dev/null 2>&1 &"], TIMEOUT, "") == (0, "")
    try:
        yield
    finally:
        writer.execute(["rm", "/tmp/load"], TIMEOUT, "")  # noqa: S108 - in a container
        _send(cluster.writer.network.list_processes("pgbench"), signal.SIGKILL)


@contextmanager
def stopped(*members: Pod) -> Iterator[None]:
    """Kill these members at once, and start them again when the block ends.

    This is as if their nodes had lost power, except that the members keep all that they have written.
    """
    for member in members:
        member.stop()
    try:
        yield
    finally:
        for member in members:
            member.start()


@contextmanager
def without_power(*members: Pod) -> Iterator[None]:
    """Cut the power of these members, and start them again when the block ends.

    The members stop at once, and lose all data that they have not synced. Their volumes must be of the class
    ``device``.
    """
    for member in members:
        member.disks["data"].cut_power()
    with stopped(*members):
        for member in members:
            member.disks["data"].restore_power()
        yield


def hanging_disk(member: Pod) -> AbstractContextManager[None]:
    """Let all writes to the data volume of a member hang, until the block ends.

    The volume must be of the class ``device``.
    """
    return member.disks["data"].hanging()


@contextmanager
def terminating(cluster: LocalCluster) -> Iterator[None]:
    """Report the Pod of this member as being deleted, while its container goes on running."""
    uid = cluster.get(f"/pods/{cluster.member.name}")["metadata"]["uid"]
    cluster.deleted.add(uid)
    try:
        yield
    finally:
        cluster.deleted.remove(uid)


def restart(member: Pod) -> None:
    """Kill the containers of a member, and start them again without waiting for them."""
    member.stop()
    member.start()


def restart_with_key(primary: LocalCluster, replicas: Collection[LocalCluster], *roles: str) -> None:
    """Restart the primary's container, and let it keep the leader key until its guard has one of these roles.

    The Patronis of the replicas are frozen meanwhile, so that this holds however busy the machine is.
    """
    with ExitStack() as stack:
        for each in replicas:
            stack.enter_context(frozen(each.member, "patroni"))
        restart(primary.member)
        primary.await_role(*roles)


def set_leader_key(through: LocalCluster, holder: LocalCluster | None) -> None:
    """Give the leader key to the member of ``holder``, or delete the key if that is None, as a person could.

    The key is written through the coordinator's member in the cluster ``through``, and has no lease.
    """
    key = f"{through.prefix}leader"
    through.etcd.etcdctl(*(["put", key, holder.member.name] if holder else ["del", key]))


def request_switchover(primary: LocalCluster, candidate: LocalCluster) -> None:
    """Ask Patroni directly for a switchover to the candidate, past the checks of the collection.

    This does not wait for the result.
    """
    _tell_patroni(primary, "switchover", {"leader": primary.member.name, "candidate": candidate.member.name})


def request_restart(cluster: LocalCluster) -> None:
    """Ask Patroni directly to restart the server of this member, without waiting for the result."""
    _tell_patroni(cluster, "restart", {})


def request_new_copy(replica: LocalCluster) -> None:
    """Ask the Patroni of a replica to replace its data with a new copy, without waiting for the result."""
    _tell_patroni(replica, "reinitialize", {"force": True})


def _tell_patroni(cluster: LocalCluster, path: str, body: dict[str, Any]) -> None:
    """Post a request to the API of the Patroni in this cluster, and ignore the result."""
    script = f'curl -sk -m 2 -u "patroni:$(cat {PASSWORDS}/patroni)" -d "$0" "https://127.0.0.1:8008/$1"; true'
    cluster.run("sh", "-c", script, json.dumps(body), path)


def _send(processes: Collection[int], number: signal.Signals) -> None:
    for pid in processes:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def _freeze(pod: Pod | LocalPod, *programs: str) -> set[int]:
    """Stop the processes of these programs in a Pod with SIGSTOP, and return their PIDs.

    Processes that the programs start in the meantime are stopped too. Fails if none of the programs runs.
    """
    found = set[int]()
    while running := pod.network.list_processes(*programs) - found:
        _send(running, signal.SIGSTOP)
        found |= running
    assert found, f"{pod.name} does not run {programs}"
    return found


@contextmanager
def _stopped(processes: Collection[int]) -> Iterator[None]:
    _send(processes, signal.SIGSTOP)
    try:
        yield
    finally:
        _send(processes, signal.SIGCONT)


@contextmanager
def frozen(pod: Pod | LocalPod, *programs: str) -> Iterator[None]:
    """Freeze the processes of these programs in a Pod until the block ends, while their ports stay open.

    ``programs`` are names of processes: guard, patroni, postgres, backups, etcd, haproxy or pgbouncer. Fails if none of
    them runs.
    """
    with _stopped(_freeze(pod, *programs)):
        yield


@contextmanager
def without_writers(database: LocalPostgreSQL) -> Iterator[None]:
    """Freeze the writers of all clusters until the block ends."""
    with ExitStack() as stack:
        for each in database.clusters:
            stack.enter_context(frozen(each.writer, "python3"))
        yield


def find_children(member: Pod, title: str, name: str = "postgres") -> set[int]:
    """Return the PIDs of a member's processes with this name whose titles have this text, such as ``startup``.

    The title is the command line that ``ps`` shows.
    """
    children = set()
    for pid in member.network.list_processes(name):
        with suppress(OSError):  # it has ended
            if title in Path(f"/proc/{pid}/cmdline").read_text():
                children.add(pid)
    return children


def kill_child(member: Pod, title: str) -> None:
    """Kill one process of PostgreSQL whose title has this text, as the kernel does when memory is short."""
    children = sorted(find_children(member, title))
    assert children, f"{member.name} does not run {title}"
    _send(children[:1], signal.SIGKILL)


@contextmanager
def frozen_child(member: Pod, title: str) -> Iterator[None]:
    """Freeze the processes of PostgreSQL whose titles in ``ps`` have this text, until the block ends.

    Fails if the member has no such process.
    """
    children = find_children(member, title)
    assert children, f"{member.name} does not run {title}"
    with _stopped(children):
        yield


@contextmanager
def slow_logins(member: Pod) -> Iterator[None]:
    """Freeze only the postmaster of this member during the block, so that sessions go on and new logins wait."""
    with frozen_child(member, "--config-file"):
        yield


@contextmanager
def frozen_parent(child: int) -> Iterator[None]:
    """Freeze the parent of the process with this PID during the block, so that it does not see the result."""
    (parent,) = re.findall(r"(?m)^PPid:\s+(\d+)", Path(f"/proc/{child}/status").read_text())
    with _stopped([int(parent)]):
        yield


@contextmanager
def slow_replay(*members: Pod) -> Iterator[None]:
    """Let these members replay WAL for only a hundredth of the time, until the block ends.

    So megabytes of WAL take as long as gigabytes. This also holds after a restart of a server.
    """
    is_over = threading.Event()

    def throttle() -> None:
        replaying = set[int]()
        try:
            while not is_over.wait(1 if replaying else 0.01):
                _send(replaying, signal.SIGCONT)
                time.sleep(0.01)
                _send(replaying, signal.SIGSTOP)
                replaying = {pid for member in members for pid in find_children(member, ": startup")}
                _send(replaying, signal.SIGSTOP)
        finally:
            _send(replaying, signal.SIGCONT)

    with ThreadPoolExecutor(1) as pool:
        throttling = pool.submit(throttle)
        try:
            yield
        finally:
            is_over.set()
    throttling.result()


def kill(pod: Pod | LocalPod, *programs: str) -> None:
    """Kill all processes of these programs in a Pod with SIGKILL.

    The container of a member starts again if its Patroni is killed. Other containers start again if their own program
    is killed.
    """
    _send(_freeze(pod, *programs), signal.SIGKILL)


@contextmanager
def full_disk(member: Pod, room: int = 0) -> Iterator[None]:
    """Fill the data volume of a member until the block ends, so that only ``room`` bytes stay free."""
    volume = member.find_volume("data")
    with (volume / "filler").open("wb", buffering=0) as filler:
        try:
            while True:
                filler.write(bytes(2**20))
        except OSError as problem:
            assert problem.errno == errno.ENOSPC, problem
        filler.truncate(filler.tell() - room)
    try:
        yield
    finally:
        (volume / "filler").unlink(missing_ok=True)


def empty_volume(member: Pod) -> None:
    """Delete everything on the data volume of a member, which must be stopped."""
    for path in member.find_volume("data").iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()


def wipe_disk(member: Pod) -> None:
    """Kill a member, and start it again with an empty volume."""
    with stopped(member):
        empty_volume(member)


def replace_etcd(etcd: LocalPods) -> None:
    """Replace an etcd as if it were deleted and created again, and wait until the new etcd answers reads.

    The new etcd is empty and has another cluster token, but it has the same addresses.
    """
    for pod in etcd.pods:
        pod.template.write_text(re.sub(r'("initial-cluster-token": ")', r"\1next-", pod.template.read_text()))
    restarts = {pod: pod.restarts for pod in etcd.pods}
    with ExitStack() as stack:
        for pod in etcd.pods:
            stack.enter_context(frozen(pod, "etcd"))
        for pod in etcd.pods:
            pod.lose_disk()
    wait_until(lambda: all(pod.restarts > count and etcd.can_read(pod) for pod, count in restarts.items()), "new etcd")


@contextmanager
def _make_backup_module[SpecT: Spec](database: LocalPostgreSQL, spec: type[SpecT]) -> Iterator[Module[SpecT]]:
    clients, etcd = {**database.etcd.clients, "control": database.control}, database.etcd.database
    options = {
        **{"namespace": etcd.namespace, "name": etcd.name, "component": "etcd", "operator_namespace": NAMESPACE},
        **{"folder": str(database.folder / "backups"), "s3": None, "keep": 1, "keep_days": 0.0, "restore_test": False},
        **{"credentials_secret": None, "run_id": "a run", "request_timeout": 60.0, "timeout": 300, "wait_timeout": 0},
        "contexts": [{"context": key, "plane": "control" if key == "control" else "data"} for key in clients],
        "backup": "latest",
        "accept": [],
    }
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Contexts, "client", lambda _contexts, key, _timeout=None: clients[key])
        # For a busy machine.
        patch.setattr(etcdctl, "_MARGIN", 120.0)
        patch.setattr(view, "_DEADLINE", TIMEOUT)
        yield Module(to_spec(spec, options))


def back_up_etcd(database: LocalPostgreSQL) -> None:
    """Back up the coordinator with the module database_backup, to ``backups`` in the database's folder."""
    with _make_backup_module(database, BackupSpec) as module:
        database_backup.run(module)


def restore_etcd(database: LocalPostgreSQL) -> None:
    """Restore the coordinator from its latest backup, as the collection does.

    If the restore stops and asks for another run, it is continued once.
    """
    control: Any = database.control
    etcd, prefixes = database.etcd, [database.setup.prefix]
    with _make_backup_module(database, RestoreSpec) as module:
        target = RestoredDatabase(module, control, etcd.clients, etcd.database, NAMESPACE, CLUSTER_UID, prefixes)
        try:
            assert restore_backup(target)["changed"]
        except ModuleError as problem:  # etcd ends by itself if it looks for old files just while they are replaced
            assert "Run again to continue it" in str(problem), problem
            wait_until(lambda: all(pod.network.list_processes("etcd") for pod in etcd.pods), "etcd runs")
            restore_backup(target)


def break_data(database: LocalPostgreSQL, broken: LocalCluster, damage: str) -> None:
    """Stop the PostgreSQL of a member, damage its data with a shell command, and restart its container.

    The file ``STOP`` stays, so the server does not start before that file is removed or the Pod is replaced.
    """
    hold(database.clients[broken.context], database.database.namespace, broken.member.name)
    broken.await_role("stopped")
    wait_until(lambda: not broken.member.network.list_processes("postgres"), "the end of PostgreSQL")
    broken.run("sh", "-c", damage)
    restart(broken.member)
    broken.await_role("stopped")
