"""Test repairs of real etcds, whose members run on this machine as if in Pods of several clusters."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.leader import EtcdLeaderMove
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair import repair as repair_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.disks import EXISTING, SET_STATE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.observe import Observer
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.repair import Repair, await_quorum
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.report import (
    find_open_problems,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.steps import (
    ADD,
    DESCRIPTIONS,
    PROMOTE,
    PROTECT,
    REMOVE,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.space import free_space
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.members import find_alarms
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.running import RunningEtcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.leader import MARKED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.interrupted_runs import REPAIR_CHANGES
from helpers.local_control_plane import LocalControlPlane
from helpers.local_pods import KilledRun, LocalPod, LocalPods, kill_after_each, run_etcd
from helpers.waiting import TIMEOUT, wait_until

Start = Callable[..., LocalPods]
VALUE = b"Value that is damaged later"


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """Provide a function that starts and returns an etcd, which runs until the test ends.

    The function takes the number of members, the lab's name for the version (``etcd`` or ``etcd35``), and settings of
    etcd. The fixture also shortens the time in which a repair confirms a problem to one second.
    """
    monkeypatch.setattr(repair_module, "_CONFIRM_SECONDS", 1.0)
    with ExitStack() as stack:

        def start_etcd(members: int, module: str = "etcd", **settings: str) -> LocalPods:
            return stack.enter_context(run_etcd(tmp_path, members, module, **settings))

        yield start_etcd


def repair(etcd: LocalPods, marked: tuple[str, ...] = (), **options: Any) -> tuple[list[str], list[str]]:
    """Repair this etcd, and return the lines that describe what was done and the problems that remain.

    The members in the contexts ``marked`` are left out. ``options`` are further arguments of the Observer. Raises
    ModuleError if the etcd has no quorum or the repair fails.
    """
    module, observer = Module(SharedSpec(), output=print), Observer(etcd.clients, etcd.database, marked, **options)
    observation = await_quorum(module, observer)
    run = Repair(module, observer, observation, observation, TIMEOUT)
    done = run.run()
    return done, find_open_problems(run.observation.facts)


def have_all_data(etcd: LocalPods, *keys: str) -> bool:
    """Return whether the local data of every member has exactly these keys."""
    answers = [pod.etcdctl("get", "", "--prefix", "--keys-only", "--consistency=s").split() for pod in etcd.pods]
    return answers == [sorted(keys)] * len(etcd.pods)


@pytest.mark.parametrize("module", ["etcd35", "etcd"])
def test_lost_disk(start: Start, module: str) -> None:
    etcd = start(3, module)
    etcd.pods[0].etcdctl("put", "before", "it")
    etcd.pods[1].lose_disk()
    done, problems = repair(etcd)
    expected = [f"{etcd.pods[1].name}: {DESCRIPTIONS[action]}" for action in (REMOVE, ADD, PROMOTE)]
    assert [line for line in done if line in expected] == expected  # its container may have started it already
    assert problems == []
    etcd.pods[1].etcdctl("put", "later", "it")
    assert have_all_data(etcd, "before", "later")
    assert repair(etcd) == ([], [])


@pytest.mark.quick
def test_lost_disk_with_authentication(start: Start) -> None:
    """Check that a member with a lost disk is repaired in an etcd that requires a user.

    This needs care, because a learner does not answer the requests of a user.
    """
    etcd = start(3, bcrypt_cost="4")
    for command in ("user add root:s3cret", "user grant-role root root", "auth enable"):
        etcd.pods[0].etcdctl(*command.split())
    etcd.pods[1].lose_disk()
    assert repair(etcd, credentials=Credentials("root", "s3cret"))[1] == []
    keys = etcd.pods[1].etcdctl("--user=root:s3cret", "get", "", "--prefix", "--consistency=s")
    assert keys == ""


def test_long_pause_before_the_next_start(start: Start) -> None:
    """Check that a repair gives a member a new Pod instead of waiting for the next start of its container.

    Kubernetes starts a container that has often failed after up to five minutes, but at once in a new Pod.
    """
    etcd = start(3)
    etcd.pods[1].pause, etcd.pods[1].restarts = TIMEOUT * 10, 7
    etcd.pods[1].lose_disk()
    assert repair(etcd)[1] == []
    assert etcd.pods[1].pods_created == 2
    assert etcd.can_read(etcd.pods[1])


def test_member_votes_only_when_its_container_runs(start: Start) -> None:
    """Check that a repair promotes a learner to a voter only while the container of that member runs.

    While a cluster is marked, the operator creates no Pods there. So the member keeps its Pod, and Kubernetes pauses
    before it starts etcd again.
    """
    etcd = start(5)
    lost = etcd.pods[1:3]
    for pod in lost:
        pod.pause, pod.restarts = 20.0, 3
        pod.lose_disk()
    voters_run = []

    def check(command: str) -> None:
        if "member promote" in command:
            entries = [line.split(", ") for line in etcd.pods[0].etcdctl("member", "list").splitlines()]
            voters = [entry[2] for entry in entries if entry[-1] == "false"]
            voters_run.append(all(pod.is_running for pod in etcd.pods if pod.name in voters))

    for pod in etcd.pods:
        pod.on_command = check
    assert repair(etcd, unmanaged=("k8s-2", "k8s-3"))[1] == []
    assert [pod.pods_created for pod in lost] == [1, 1]
    assert voters_run == [True, True]


def test_runs_that_are_killed_after_each_change(start: Start) -> None:
    """Check that a repair completes although a run is killed after each of its changes.

    The member was removed from the member list while it was away, so its disk has to be emptied too.
    """
    etcd = start(3)
    etcd.pods[0].etcdctl("put", "before", "it")
    members = etcd.pods[0].etcdctl("member", "list").splitlines()
    (removed,) = (line.split(",")[0] for line in members if etcd.pods[2].name in line)
    wait_until(lambda: "removed from cluster" in etcd.pods[0].try_etcdctl("member", "remove", removed), "it is removed")
    killed = kill_after_each(etcd.pods, REPAIR_CHANGES)
    for _change in range(3):
        with pytest.raises(KilledRun):
            repair(etcd)
    assert killed == ["member add", "$DATA.replaced", "member promote"]
    assert repair(etcd) == ([f"{etcd.pods[2].name}: {DESCRIPTIONS[PROTECT]}"], [])
    assert repair(etcd) == ([], [])
    assert have_all_data(etcd, "before")


def test_only_member_is_protected(start: Start) -> None:
    """Check that a repair needs no second member to keep a voter from starting with an empty disk."""
    etcd = start(1)
    observation = Observer(etcd.clients, etcd.database, ()).observe()
    observation.survivor_pod.run_script("a script that lets etcd join", SET_STATE, STATE=EXISTING)
    assert repair(etcd) == ([f"{etcd.pods[0].name}: {DESCRIPTIONS[PROTECT]}"], [])


def test_two_lost_disks_of_five(start: Start) -> None:
    """Check that two of five members are repaired after both have lost their disks.

    The first member joins while the member list is shorter than the list with which the addon starts etcd.
    """
    etcd = start(5)
    etcd.pods[0].etcdctl("put", "before", "it")
    for pod in (etcd.pods[1], etcd.pods[4]):
        pod.lose_disk()
    assert repair(etcd)[1] == []
    assert have_all_data(etcd, "before")


@pytest.mark.parametrize("members", [3, 5])
def test_another_disk_is_lost_during_the_repair(start: Start, members: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that no data is lost if a second member loses its disk while the first one is repaired.

    Of three members, only one then has the data. That member keeps it, and the repair changes nothing more. Of five
    members, both are repaired.
    """
    monkeypatch.setattr(repair_module, "_SETTLE_SECONDS", 5.0)
    etcd = start(members)
    first, second = etcd.pods[1:3]
    etcd.pods[0].etcdctl("put", "before", "it")
    commands: list[str] = []

    def lose_second(command: str) -> None:
        commands.append(command)
        if sum("member add" in each for each in commands) == 1 and "member add" in command:
            second.lose_disk()

    for pod in etcd.pods:
        pod.on_command = lose_second
    first.lose_disk()
    if members == 3:
        with pytest.raises(ModuleError):
            repair(etcd)
        changes = [change for command in commands for change in REPAIR_CHANGES if change in command]
        assert changes == ["member remove", "member add"]
        assert "before" in etcd.pods[0].etcdctl("get", "before", "--consistency=s")
    else:
        assert repair(etcd)[1] == []
        assert have_all_data(etcd, "before")


def test_marked_members_are_left_out(start: Start) -> None:
    etcd = start(5, strict_reconfig_check="false")
    etcd.pods[1].lose_disk()
    etcd.pods[2].lose_disk()
    done, problems = repair(etcd, marked=("k8s-2",))
    assert problems == []
    assert all(etcd.pods[2].name in line for line in done)


def test_etcd_refuses_new_members_while_another_is_away(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a repair fails with the reason of etcd if etcd refuses to add a member while another is away.

    With strict-reconfig-check, etcd 3.6.5 requires all members to be connected.
    """
    monkeypatch.setattr(repair_module, "_ADD_SECONDS", 10.0)
    etcd = start(5)
    etcd.pods[1].lose_disk()
    etcd.pods[2].lose_disk()
    with pytest.raises(ModuleError, match="unhealthy cluster"):
        repair(etcd, marked=("k8s-2",))


@pytest.mark.quick
def test_without_a_quorum_nothing_changes(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repair_module, "_SETTLE_SECONDS", 5.0)
    etcd = start(3)
    for pod in etcd.pods[1:]:
        pod.lose_disk()
    commands: list[str] = []
    for pod in etcd.pods:
        pod.on_command = commands.append
    with pytest.raises(ModuleError, match="it has no quorum, so nothing was changed"):
        repair(etcd)
    assert commands
    assert not [command for command in commands if any(change in command for change in REPAIR_CHANGES)]


def change_data(pod: LocalPod, files: str) -> None:
    """Corrupt ``VALUE`` on the disk of a member as a broken disk would, and wait until the member starts again.

    The member is stopped for the change. ``files`` is a glob pattern below its data folder, and one of those files must
    contain the value.
    """
    previous = pod.container
    pod.restart()
    assert previous
    previous.wait(60)
    contents = {path: path.read_bytes() for path in pod.data.glob(files)}
    assert any(VALUE in content for content in contents.values())
    for path, content in contents.items():
        path.write_bytes(content.replace(VALUE, VALUE.swapcase()))
    wait_until(lambda: pod.container is not previous, "it starts again")


def test_member_with_other_data(start: Start) -> None:
    """Check that a repair replaces the data of a member that differs from the others, and clears the alarm.

    etcd compares the members from time to time. If they differ, it refuses writes.
    """
    etcd = start(3, corrupt_check_time="1000000000")
    broken = etcd.pods[1]
    etcd.pods[0].etcdctl("put", "key", VALUE.decode())
    wait_until(lambda: any(VALUE in path.read_bytes() for path in broken.data.glob("member/snap/db")), "it is saved")
    change_data(broken, "member/snap/db")
    wait_until(lambda: "CORRUPT" in etcd.pods[0].try_etcdctl("alarm", "list"), "etcd notices it")
    done, problems = repair(etcd)
    assert (done[0], problems) == (f"{broken.name}: {DESCRIPTIONS[REMOVE]}", [])
    assert broken.etcdctl("get", "key", "--consistency=s") == f"key\n{VALUE.decode()}\n"
    assert etcd.pods[0].etcdctl("alarm", "list") == ""
    etcd.pods[0].etcdctl("put", "later", "it")


def test_member_whose_data_cannot_be_read(start: Start) -> None:
    etcd = start(3)
    broken = etcd.pods[1]
    etcd.pods[0].etcdctl("put", "key", VALUE.decode())
    wait_until(lambda: "key" in broken.etcdctl("get", "key", "--consistency=s"), "it has the key")
    change_data(broken, "member/wal/*.wal")
    wait_until(lambda: "crc mismatch" in (broken.folder / "current.log").read_text(), "it fails")
    done, problems = repair(etcd)
    assert (done[0], problems) == (f"{broken.name}: {DESCRIPTIONS[REMOVE]}", [])
    assert have_all_data(etcd, "key")


@pytest.mark.quick
def test_leader_moves_away(start: Start) -> None:
    etcd = start(3)

    def get_leader() -> LocalPod:
        return next(pod for pod in etcd.pods if pod.is_leader())

    before = get_leader()
    move = EtcdLeaderMove(etcd.clients, etcd.database, avoided=[before.context])
    after = move.apply(move.choose()).leader
    assert after and after.pod == get_leader().name != before.name
    assert move.choose().target is None
    back = EtcdLeaderMove(etcd.clients, etcd.database, requested=before.name)
    back.apply(back.choose())
    assert get_leader() is before
    # The leadership can leave a marked cluster, but cannot move back there.
    out = EtcdLeaderMove(etcd.clients, etcd.database, marked=[before.context], avoided=[before.context])
    out.apply(out.choose())
    assert get_leader() is not before
    back = EtcdLeaderMove(etcd.clients, etcd.database, marked=[before.context], requested=before.name)
    assert back.choose().problem == f"{before.name} ({before.context}) cannot lead: {MARKED}"


def test_full_database(start: Start) -> None:
    etcd = start(3, quota_backend_bytes=str(16 * 2**20))
    value = "x" * 120_000  # Linux allows only slightly longer arguments

    def is_full() -> bool:
        return "database space exceeded" in etcd.pods[0].try_etcdctl("put", "x", value)

    wait_until(is_full, "it is full", pause=0.01)
    control: Any = LocalControlPlane(etcd.clients)
    running = RunningEtcd(Module(SharedSpec(), output=print), control, etcd.clients, etcd.database)
    assert [line.advice.partition(" is active")[0] for line in find_alarms("db/one", running.read_samples()[0])] == [
        "alarm NOSPACE"
    ]
    module, observer = Module(SharedSpec(), output=print), Observer(etcd.clients, etcd.database, ())
    observation = await_quorum(module, observer)
    assert observation.is_full
    lines = free_space(module, observation)
    assert len(lines) == 3
    assert not is_full()
    assert not await_quorum(module, observer).is_full
    assert find_alarms("db/one", running.read_samples()[0]) == []
