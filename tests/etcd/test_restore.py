"""Test backups and restores of real etcds, whose members run on this machine as if in several clusters."""

import json
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils import _contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd import etcdctl, snapshot
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.etcdctl import MemberPod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair import repair as repair_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.given_up import (
    require_finished_restores,
    set_old_data_aside,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.observe import Observer
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.open_log import read_open_log
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.repair import Repair, await_quorum
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore import from_backup, view
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.continue_alone import continue_alone
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.database import RestoredDatabase
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.restore.from_backup import restore_backup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import Credentials
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.restores import (
    Restore,
    describe_unfinished,
    read_restores,
    write_restore,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import BackupSpec, RestoreSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import database_backup
from helpers.interrupted_runs import RESTORE_CHANGES
from helpers.local_control_plane import CLUSTER_UID, NAMESPACE, LocalControlPlane
from helpers.local_faults import frozen
from helpers.local_pods import KilledRun, LocalPod, LocalPods, kill_after_each, killed_after, run_etcd
from helpers.specs import to_spec
from helpers.waiting import TIMEOUT, wait_until

Start = Callable[..., LocalPods]
DATABASE = {"namespace": "db", "name": "one", "component": "etcd", "operator_namespace": NAMESPACE}
PARAMS: dict[str, Any] = {
    **DATABASE,
    "credentials_secret": None,
    "accept": [],
    "run_id": "a run",
    "request_timeout": 60.0,
    "timeout": 300,
    "wait_timeout": 0,
    "give_up": [],
    "s3": None,
}
PASSWORD = "secret-of-this-test"  # noqa: S105
RESTORES = f"/api/v1/namespaces/{NAMESPACE}/configmaps/kubeblocks-multicluster-restores"


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """Provide a function that starts and returns an etcd, which runs until the test ends.

    The function takes the number of members, the lab's name for the version (``etcd`` or ``etcd35``), and a name for
    the folder of that etcd. The fixture also shortens the time in which a repair confirms a problem, and lengthens two
    timeouts.
    """
    monkeypatch.setattr(repair_module, "_CONFIRM_SECONDS", 1.0)
    # A busy machine needs longer timeouts.
    monkeypatch.setattr(etcdctl, "_MARGIN", 120.0)
    monkeypatch.setattr(view, "_DEADLINE", 300.0)
    with ExitStack() as stack:

        def start_etcd(members: int, module: str = "etcd", name: str = "first") -> LocalPods:
            (tmp_path / name).mkdir()
            return stack.enter_context(run_etcd(tmp_path / name, members, module))

        yield start_etcd


def make_target(
    etcd: LocalPods, control: LocalControlPlane, available: Iterable[LocalPod] | None = None, **params: Any
) -> RestoredDatabase:
    """Return this etcd as the target of a restore, with these parameters of the module changed.

    ``available`` has the members whose clusters respond, by default all. The clusters of the other members are written
    to the record of marks in ``control``.
    """
    clients: Any = {pod.context: pod for pod in (etcd.pods if available is None else available)}
    marks = {context: {"state": "marked"} for context in etcd.clients if context not in clients}
    path = f"/api/v1/namespaces/{NAMESPACE}/configmaps/kubeblocks-multicluster-marks"
    control.objects[path] = {"data": {"marks": json.dumps(marks)}}
    client: Any = control
    return RestoredDatabase(
        Module(to_spec(RestoreSpec, {**PARAMS, **params}), output=print),
        client,
        clients,
        etcd.database,
        NAMESPACE,
        CLUSTER_UID,
        (),
    )


def repair(etcd: LocalPods, cluster_id: str = "", marked: Sequence[str] = ()) -> None:
    """Repair this etcd, without the members in the contexts ``marked``.

    ``cluster_id`` names the etcd to keep if the members belong to several. The data of the other etcds is then kept in
    the volumes. Raises ModuleError if the repair fails.
    """
    module = Module(to_spec(RestoreSpec, {}), output=print)
    observer = Observer(etcd.clients, etcd.database, marked, cluster_id=cluster_id, keeps_data=bool(cluster_id))
    observation = await_quorum(module, observer)
    Repair(module, observer, observation, observation, TIMEOUT).run()


def connect_others(etcd: LocalPods, *, are_connected: bool) -> None:
    """Connect or disconnect all members but the first, and wait until the first has a quorum or has none."""
    survivor, *others = etcd.pods
    for pod in others:
        etcd.set_connected(pod, is_connected=are_connected)
    wait_until(lambda: etcd.can_read(survivor) is are_connected, "the quorum has changed")


@contextmanager
def running_on_renamed_data(pod: LocalPod) -> Iterator[None]:
    """Let a member run with a renamed data folder, as after a run that was killed before it restarted etcd.

    Every 30 seconds, etcd looks for old files, and ends if its folder is gone. So etcd is frozen until a command has
    looked at its open files, or until the block ends.
    """
    with ExitStack() as stack:
        stack.enter_context(frozen(pod, "etcd"))
        pod.data.rename(pod.folder / "default.etcd.before-x")
        pod.on_command = lambda command: stack.close() if "/proc/1/fd" in command else None
        yield


def read_all(pod: LocalPod, *options: str) -> list[str]:
    """Return all keys in the local data of this member, read by etcdctl with these further options."""
    return pod.etcdctl(*options, "get", "", "--prefix", "--keys-only", "--consistency=s").split()


@pytest.mark.parametrize("module", ["etcd35", "etcd"])
def test_two_of_three_members_are_lost_and_return(start: Start, module: str) -> None:
    etcd = start(3, module)
    survivor, *lost = etcd.pods
    control, names = LocalControlPlane(etcd.clients), [pod.name for pod in lost]
    survivor.etcdctl("put", "before", "it")
    assert read_all(survivor) == ["before"]
    connect_others(etcd, are_connected=False)

    with pytest.raises(
        ModuleError, match=r"all writes up to revision 2.*\n.*etcd-1, one-etcd-2; you have not named them"
    ):
        continue_alone(make_target(etcd, control, [survivor]))
    with survivor.waiting_client():
        result = continue_alone(make_target(etcd, control, [survivor], give_up=names))
    assert (result["changed"], result["revision"], result["given_up"]) == (True, 2, names)
    survivor.etcdctl("put", "after", "it")
    assert read_all(survivor) == ["after", "before"]
    assert [path.name.partition(".before-")[0] for path in survivor.folder.glob("*.before-*")] == ["default.etcd"]
    assert not (survivor.folder / "kubeblocks-multicluster-restore").exists()
    again = continue_alone(make_target(etcd, control, [survivor], give_up=names))
    assert (again["changed"], again["given_up"]) == (False, names)

    for pod in lost:
        etcd.set_connected(pod, is_connected=True)
    wait_until(lambda: all(etcd.can_read(pod) for pod in lost), "the old members elect a leader")
    restore: Any = control
    new_id = read_restores(restore, NAMESPACE)[etcd.database.key]["new_id"]
    with pytest.raises(ModuleError, match="2 different etcds"):
        Observer(etcd.clients, etcd.database, ()).observe()
    assert Observer(etcd.clients, etcd.database, (), cluster_id=new_id).observe().survivor == survivor.name
    target = make_target(etcd, control)
    returning = [pod.context for pod in lost]
    with running_on_renamed_data(lost[0]):
        assert len(set_old_data_aside(target.module, target.control_plane, target.clients, returning=returning)) == 2
    assert not any(etcd.can_read(pod) for pod in lost)
    restarts = lost[0].restarts
    while lost[0].restarts < restarts + 3:  # this covers every moment of a start without data
        assert set_old_data_aside(target.module, target.control_plane, target.clients, returning=returning) == []
    repair(etcd)
    assert [read_all(pod) for pod in etcd.pods] == 3 * [["after", "before"]]


def test_repair_keeps_the_data_of_members_that_were_given_up(start: Start) -> None:
    """Check that a repair keeps the old data of members that a restore has given up.

    The members have returned, but nobody could set their data aside yet. That data can have writes that no other member
    has.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    control: Any = LocalControlPlane(etcd.clients)
    connect_others(etcd, are_connected=False)
    continue_alone(make_target(etcd, control, [survivor], give_up=[pod.name for pod in lost]))
    for pod in lost:
        etcd.set_connected(pod, is_connected=True)
    repair(etcd, read_restores(control, NAMESPACE)[etcd.database.key]["new_id"])
    assert all(etcd.can_read(pod) for pod in etcd.pods)
    assert [len(list(pod.folder.glob("*.before-*/member/wal"))) for pod in etcd.pods] == [1, 1, 1]


def test_repair_keeps_the_newer_data_of_a_member_that_restarts(start: Start) -> None:
    """Check that a repair never deletes the newer data of a restore's survivor while the survivor is down.

    The record of the restore is lost, the lost members work again, and the survivor's etcd is just restarting.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    connect_others(etcd, are_connected=False)
    control = LocalControlPlane(etcd.clients)
    continue_alone(make_target(etcd, control, [survivor], give_up=[pod.name for pod in lost]))
    survivor.etcdctl("put", "newer", "it")
    for pod in lost:
        etcd.set_connected(pod, is_connected=True)
    wait_until(lambda: all(etcd.can_read(pod) for pod in lost), "the old members elect a leader")
    survivor.pause = 10 * TIMEOUT
    survivor.restart()
    wait_until(lambda: not survivor.is_running, "it has ended")
    with pytest.raises(ModuleError, match="data of 2 different etcds") as error:
        repair(etcd)
    assert f"{survivor.name} (does not respond)" in str(error.value)
    # A person chooses the former etcd. The newer data is still only renamed.
    former = etcd.pods[1].etcdctl("endpoint", "status", "--write-out=json")
    module, cluster_id = (
        Module(to_spec(RestoreSpec, {}), output=print),
        str(json.loads(former)[0]["Status"]["header"]["cluster_id"]),
    )
    observer = Observer(etcd.clients, etcd.database, (), cluster_id=cluster_id)
    observation = await_quorum(module, observer)
    Repair(module, observer, observation, observation, TIMEOUT).run()
    assert all(etcd.can_read(pod) for pod in etcd.pods)
    assert len(list(survivor.folder.glob("*.before-*/member/wal"))) == 2, "of the restore, and with the newer key"


@pytest.mark.parametrize("has_users", [False, True])
def test_survivor_was_restarted(start: Start, has_users: bool) -> None:
    """Check that a restore continues with a survivor that has restarted since it lost its quorum.

    That happens after a power failure, for example. Without a quorum, etcd then answers no client, not even with its
    status.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    survivor.etcdctl("put", "before", "it")
    user = enable_users(survivor) if has_users else []
    connect_others(etcd, are_connected=False)
    restarts = survivor.restarts
    survivor.restart()
    wait_until(lambda: survivor.restarts > restarts, "it has ended")
    wait_until(lambda: has_open_log(etcd.clients[survivor.context]), "it has opened its data")
    result = continue_alone(
        make_target(etcd, LocalControlPlane(etcd.clients), [survivor], give_up=[pod.name for pod in lost])
    )
    assert result["revision"] == 2
    assert survivor.etcdctl(*user, "get", "before") == "before\nit\n"


def has_open_log(client: Any) -> bool:
    """Return whether the etcd process in this local Pod has opened its write-ahead log.

    The result is False while the Pod has no container.
    """
    try:
        return read_open_log(MemberPod(client, "db", client.name)) is not None
    except ApiError:  # a restart is counted before the next container exists
        return False


def enable_users(pod: LocalPod) -> list[str]:
    """Create the user root and enable authentication, and return the options of etcdctl for that user."""
    for words in (f"user add root:{PASSWORD}", "user grant-role root root", "auth enable"):
        pod.etcdctl(*words.split())
    return [f"--user=root:{PASSWORD}"]


def test_quorum_is_lost_during_a_repair(start: Start) -> None:
    """Check that a restore continues with the survivor if one of two voters and a learner are left."""
    etcd = start(3)
    survivor, lost, learner = etcd.pods
    survivor.etcdctl("put", "before", "it")
    learner.lose_disk()
    kill_after_each([learner], ['|| rm "$DATA"'])
    with pytest.raises(KilledRun):
        repair(etcd)
    wait_until(lambda: "learner" in learner.try_etcdctl("get", "x"), "it has joined")
    etcd.set_connected(lost, is_connected=False)
    wait_until(lambda: not etcd.can_read(survivor), "the quorum is lost")
    continue_alone(make_target(etcd, LocalControlPlane(etcd.clients), [survivor, learner], give_up=[lost.name]))
    assert read_all(survivor) == ["before"]


def test_quorum_is_lost_again_after_a_restore(start: Start) -> None:
    """Check that members are repaired after two restores, when they return with the data of two former etcds."""
    etcd = start(3)
    survivor, second, third = etcd.pods
    control: Any = LocalControlPlane(etcd.clients)
    connect_others(etcd, are_connected=False)
    continue_alone(make_target(etcd, control, [survivor], give_up=[second.name, third.name]))
    etcd.set_connected(second, is_connected=True)
    target = make_target(etcd, control, [survivor, second])
    assert len(set_old_data_aside(target.module, target.control_plane, target.clients)) == 1
    repair(etcd, marked=[third.context])
    survivor.etcdctl("put", "between", "it")
    etcd.set_connected(second, is_connected=False)
    wait_until(lambda: not etcd.can_read(survivor), "the quorum is lost again")
    continue_alone(make_target(etcd, control, [survivor], give_up=[second.name, third.name]))
    for pod in (second, third):
        etcd.set_connected(pod, is_connected=True)
    target = make_target(etcd, control)
    third.has_pod = False
    assert len(set_old_data_aside(target.module, target.control_plane, target.clients)) == 1
    third.has_pod = True
    assert len(set_old_data_aside(target.module, target.control_plane, target.clients, returning=[third.context])) == 1
    repair(etcd)
    assert [read_all(pod) for pod in etcd.pods] == 3 * [["between"]]


def test_runs_that_are_killed_after_each_change(start: Start) -> None:
    etcd = start(3)
    survivor, *lost = etcd.pods
    control, names = LocalControlPlane(etcd.clients), [pod.name for pod in lost]
    survivor.etcdctl("put", "before", "it")
    connect_others(etcd, are_connected=False)
    killed = kill_after_each([survivor], RESTORE_CHANGES)
    for _change in RESTORE_CHANGES:
        with pytest.raises(KilledRun):
            continue_alone(make_target(etcd, control, [survivor], give_up=names))
    assert tuple(killed) == RESTORE_CHANGES
    continue_alone(make_target(etcd, control, [survivor], give_up=names))
    assert read_all(survivor) == ["before"]
    survivor.etcdctl("put", "after", "it")


def test_keepers_are_paused_before_any_data_is_replaced(start: Start) -> None:
    """Check that a restore pauses the keepers of the lost members before it replaces any data.

    The clusters of the lost members respond, so their keepers could start the former etcd beside the new one.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    control: Any = LocalControlPlane(etcd.clients)
    connect_others(etcd, are_connected=False)
    for pod in lost:
        pod.has_pod = False
    target = make_target(etcd, control, [survivor], give_up=[pod.name for pod in lost])
    kill_after_each([survivor], RESTORE_CHANGES[:1])
    with pytest.raises(KilledRun):
        continue_alone(replace(target, clients=etcd.clients))
    assert [list(pod.keeper) for pod in etcd.pods] == [[], *([f"{pod.name}.paused"] for pod in lost)]
    (line,) = describe_unfinished(control, NAMESPACE)
    assert str(line).startswith(f"db/one: its restore from {survivor.name} has not finished")

    for pod in lost:
        pod.has_pod = True
    connect_others(etcd, are_connected=True)
    etcd.await_members()
    continue_alone(make_target(etcd, control))
    assert [pod.keeper for pod in etcd.pods] == [{}, {}, {}], "nobody was given up in the end"
    assert describe_unfinished(control, NAMESPACE) == []


def test_restore_of_a_deleted_database_pauses_no_keeper(start: Start) -> None:
    etcd = start(3)
    control: Any = LocalControlPlane(etcd.clients)
    restore = Restore(uid=CLUSTER_UID, by="", since="", source=etcd.pods[0].name, revision=1, token="", finished=True)
    restore["given_up"] = {etcd.pods[1].name: etcd.pods[1].context}
    write_restore(control, NAMESPACE, etcd.database.key, restore)
    for uid, is_paused in ((CLUSTER_UID, True), ("a new Cluster of that name", False)):
        control.cluster["metadata"]["uid"] = uid
        make_target(etcd, control).update_keepers(etcd.clients)
        assert bool(etcd.pods[1].keeper) is is_paused


def test_prepared_data_is_not_used_after_later_writes(start: Start) -> None:
    """Check that a restore does not use the data that a killed run has prepared before later writes.

    The lost members return after the run was killed, and are lost again later.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    control, names = LocalControlPlane(etcd.clients), [pod.name for pod in lost]
    connect_others(etcd, are_connected=False)
    kill_after_each([survivor], ["--mark-compacted"])
    with pytest.raises(KilledRun):
        continue_alone(make_target(etcd, control, [survivor], give_up=names))
    survivor.on_command = lambda _command: None
    connect_others(etcd, are_connected=True)
    etcd.await_members()
    assert continue_alone(make_target(etcd, control))["changed"]
    assert json.loads(control.get(RESTORES)["data"]["restores"]) == {}
    assert all(etcd.can_read(pod) for pod in etcd.pods), "nobody was given up, so nothing was set aside"
    survivor.etcdctl("put", "later", "it")
    connect_others(etcd, are_connected=False)
    continue_alone(make_target(etcd, control, [survivor], give_up=names))
    assert read_all(survivor) == ["later"]


def test_lost_members_return_while_data_is_copied(start: Start) -> None:
    """Check that a restore keeps a write that succeeded because the lost members returned while it copied data.

    The members are lost again before the copy of the data is used, and that copy lacks what was written in the
    meantime.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    control, names = LocalControlPlane(etcd.clients), [pod.name for pod in lost]

    def write_in_between(command: str) -> None:
        if RESTORE_CHANGES[0] in command:
            survivor.on_command = lambda _command: None
            connect_others(etcd, are_connected=True)
            survivor.etcdctl("put", "later", "it")
            connect_others(etcd, are_connected=False)

    connect_others(etcd, are_connected=False)
    survivor.on_command = write_in_between
    continue_alone(make_target(etcd, control, [survivor], give_up=names))
    assert read_all(survivor) == ["later"]


def test_etcd_ends_while_its_data_is_replaced(start: Start) -> None:
    """Check that a restore completes if the survivor's etcd ends while its data is replaced.

    etcd ends by itself if it looks for old files at the moment in which a restore has renamed its folder.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    survivor.etcdctl("put", "before", "it")
    connect_others(etcd, are_connected=False)
    target = make_target(etcd, LocalControlPlane(etcd.clients), [survivor], give_up=[pod.name for pod in lost])
    configuration, survivor.pause = survivor.folder / "etcd.conf", TIMEOUT
    with ThreadPoolExecutor() as pool:
        restoring = pool.submit(continue_alone, target)
        wait_until(lambda: "state: existing" in configuration.read_text(), "the replacement has begun", pause=0.01)
        survivor.restart()
        restored = survivor.folder / "kubeblocks-multicluster-restore/data"
        wait_until(lambda: restoring.done() or not restored.exists(), "the replacement has ended")
        survivor.starts_now.set()
    assert restoring.result()["revision"] == 2
    assert read_all(survivor) == ["before"]


@pytest.mark.parametrize("is_killed", [False, True])
def test_etcd_starts_between_the_two_renames(start: Start, tmp_path: Path, is_killed: bool) -> None:
    """Check that a restore completes if etcd starts between the renames of the old and of the restored data.

    An etcd that starts then finds no data, and creates a folder in the place of the restored one.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    survivor.etcdctl("put", "before", "it")
    connect_others(etcd, are_connected=False)
    control, names = LocalControlPlane(etcd.clients), [pod.name for pod in lost]
    shutil.copy(Path(__file__).with_name("held_mv.sh"), tmp_path / "mv")
    survivor.environment["PATH"] = f"{tmp_path}:{survivor.environment['PATH']}"
    with ThreadPoolExecutor() as pool:
        restoring = pool.submit(continue_alone, make_target(etcd, control, [survivor], give_up=names))
        try:
            wait_until((tmp_path / "held").exists, "its own data has been renamed")
            survivor.restart()
            wait_until((survivor.data / "member").exists, "etcd has started without data")
            if is_killed:
                (tmp_path / "kill").touch()
        finally:
            (tmp_path / "go").touch()
    assert isinstance(restoring.exception(), ApiError) if is_killed else restoring.result()["revision"] == 2
    assert continue_alone(make_target(etcd, control, [survivor], give_up=names))["changed"] is is_killed
    assert read_all(survivor) == ["before"]
    survivor.etcdctl("put", "after", "it")


@pytest.mark.parametrize("event", ["", "they are lost again", "the survivor restarts"])
def test_lost_members_return_before_etcd_uses_the_new_data(start: Start, event: str) -> None:
    """Check that later writes are kept if the lost members return before the survivor uses the restored data.

    The survivor still runs with its old data, and must start with that data next time too.
    """
    etcd = start(3)
    survivor, *lost = etcd.pods
    control, names = LocalControlPlane(etcd.clients), [pod.name for pod in lost]
    connect_others(etcd, are_connected=False)
    kill_after_each([survivor], RESTORE_CHANGES[2:3])
    with pytest.raises(KilledRun):
        continue_alone(make_target(etcd, control, [survivor], give_up=names))
    client: Any = control
    require_finished_restores(Module(to_spec(RestoreSpec, PARAMS)), client, etcd.clients)
    connect_others(etcd, are_connected=True)
    etcd.await_members()
    survivor.etcdctl("put", "later", "it")
    if event == "they are lost again":
        connect_others(etcd, are_connected=False)
        continue_alone(make_target(etcd, control, [survivor], give_up=names))
        assert read_all(survivor) == ["later"]
        return
    if event == "the survivor restarts":
        survivor.restart()
        wait_until(lambda: etcd.can_read(survivor) and read_all(survivor) == [], "it uses the restored data")
        with pytest.raises(ModuleError, match="Run restore again first"):
            require_finished_restores(Module(to_spec(RestoreSpec, PARAMS)), client, etcd.clients)
        with pytest.raises(ModuleError, match="the former etcd and the restored one accept writes"):
            continue_alone(make_target(etcd, control))
        repair(etcd, read_restores(client, NAMESPACE)[etcd.database.key]["cluster_id"])
        assert [read_all(pod) for pod in etcd.pods] == 3 * [["later"]]
        return
    other = Path(f"{survivor.data}.before-29990101T000000Z/member/wal")  # the clock was wrong in an earlier restore
    other.mkdir(parents=True)
    (other / "0.wal").write_text("other data")
    assert continue_alone(make_target(etcd, control))["changed"]
    assert other.exists(), "other data was put in place"
    survivor.restart()
    wait_until(lambda: etcd.can_read(survivor), "it has started again")
    assert [read_all(pod) for pod in etcd.pods] == 3 * [["later"]]


@pytest.mark.quick
def test_backup_is_restored_into_a_new_etcd(start: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a backup is restored into a new etcd, also if two runs are killed on the way.

    The backup has users, and the restore must work without their credentials.
    """
    old = start(3)
    old.pods[0].etcdctl("put", "before", "it")
    user = enable_users(old.pods[0])
    clients = {**old.clients, "control": LocalControlPlane(old.clients)}
    monkeypatch.setattr(_contexts.Contexts, "client", lambda _contexts, key, _timeout=None: clients[key])
    monkeypatch.setattr(snapshot, "read_credentials", lambda _secret: Credentials("root", PASSWORD))
    contexts = [{"context": key, "plane": "control" if key == "control" else "data"} for key in clients]
    store: dict[str, Any] = {"folder": str(tmp_path / "backups")}
    params = {**PARAMS, **store, "contexts": contexts, "keep": 1, "keep_days": 0.0, "restore_test": True}
    results = [database_backup.run(Module(to_spec(BackupSpec, params), output=print))]
    time.sleep(1)  # the order of backups depends on their second
    results.append(database_backup.run(Module(to_spec(BackupSpec, params), output=print)))
    assert results[1]["deleted"] == [results[0]["backup"]["name"]]
    assert results[1]["backup"]["revision"] == 2
    assert len(list((tmp_path / "backups").iterdir())) == 2

    new, control = start(3, name="second"), LocalControlPlane(old.clients)
    with killed_after(RestoredDatabase, "await_quorum"):
        restore_backup(make_target(new, control, backup="latest", **store))
    new.pods[1].etcdctl(*user, "put", "after", "it")
    with killed_after(from_backup, "write_restore"):
        restore_backup(make_target(new, control, backup="latest", **store))
    result = restore_backup(make_target(new, control, backup="latest", **store))
    assert result["source"] == results[1]["backup"]["name"]
    assert [read_all(pod, *user) for pod in new.pods] == 3 * [["after", "before"]]
    assert restore_backup(make_target(new, control, backup="latest", **store))["changed"] is False
    assert not [*(tmp_path / "second").glob("*/kubeblocks-multicluster-restore")]
    with pytest.raises(ModuleError, match=r"A new database has no users"):
        restore_backup(make_target(new, LocalControlPlane(old.clients), backup="latest", **store))
