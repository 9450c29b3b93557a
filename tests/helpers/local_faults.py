"""All faults of a LocalPostgreSQL. Those that last are context managers, and can overlap in any way."""

from __future__ import annotations

import errno
import os
import re
import shutil
import signal
from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress

from helpers.containers import Pod
from helpers.local_pods import LocalPod, LocalPods
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until

Pods = Collection[Pod | LocalPod]


@contextmanager
def dropped(sources: Pods, targets: Pods, port: int = 0) -> Iterator[None]:
    """Packets in this direction get lost, without an error. ``port``: only those to this port."""
    addresses = ",".join(each.network.address for each in sources)
    rule = ["INPUT", "--source", addresses, *(["-p", "tcp", "--dport", str(port)] if port else []), "-j", "DROP"]
    with ExitStack() as stack:
        for target in targets:
            target.network.run("iptables", "--wait", "--append", *rule)
            stack.callback(target.network.run, "iptables", "--wait", "--delete", *rule)
        yield


@contextmanager
def cut(these: Pods, those: Pods) -> Iterator[None]:
    """Packets get lost in both directions."""
    with dropped(those, these), dropped(these, those):
        yield


@contextmanager
def cut_off(database: LocalPostgreSQL, cluster: LocalCluster) -> Iterator[None]:
    """Its Pods only reach each other. Commands can still be run in them."""
    with cut(cluster.pods, [pod for other in database.clusters if other is not cluster for pod in other.pods]):
        yield


def _send(processes: Collection[int], number: signal.Signals) -> None:
    for pid in processes:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def _freeze(pod: Pod | LocalPod, *programs: str) -> set[int]:
    """Also the processes that these start in the meantime."""
    stopped = set[int]()
    while running := pod.network.list_processes(*programs) - stopped:
        _send(running, signal.SIGSTOP)
        stopped |= running
    assert stopped, f"{pod.name} does not run {programs}"
    return stopped


@contextmanager
def frozen(pod: Pod | LocalPod, *programs: str) -> Iterator[None]:
    """``programs``: patroni, postgres, etcd, haproxy or pgbouncer. Their ports stay open."""
    stopped = _freeze(pod, *programs)
    try:
        yield
    finally:
        _send(stopped, signal.SIGCONT)


def kill(pod: Pod | LocalPod, *programs: str) -> None:
    """All their processes. If the first one of a container is among them, the container starts again."""
    _send(_freeze(pod, *programs), signal.SIGKILL)


@contextmanager
def full_disk(member: Pod) -> Iterator[None]:
    volume = member.find_volume("data")
    with (volume / "filler").open("wb", buffering=0) as filler:
        try:
            while True:
                filler.write(bytes(2**20))
        except OSError as problem:
            assert problem.errno == errno.ENOSPC, problem
    try:
        yield
    finally:
        (volume / "filler").unlink(missing_ok=True)


def wipe_disk(member: Pod) -> None:
    """It starts again with an empty volume."""
    member.stop()
    for path in member.find_volume("data").iterdir():
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink()
    member.start()


def replace_etcd(etcd: LocalPods) -> None:
    """It is deleted and created again: empty, and with another token, but at the same addresses."""
    for pod in etcd.pods:
        pod.template.write_text(re.sub(r'("initial-cluster-token": ")', r"\1next-", pod.template.read_text()))
    restarts = {pod: pod.restarts for pod in etcd.pods}
    with ExitStack() as stack:
        for pod in etcd.pods:
            stack.enter_context(frozen(pod, "etcd"))
        for pod in etcd.pods:
            pod.lose_disk()
    wait_until(lambda: all(pod.restarts > count and etcd.can_read(pod) for pod, count in restarts.items()), "new etcd")
