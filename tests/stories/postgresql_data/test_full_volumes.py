"""Check what repair does when volumes are full, because nobody has made them larger in time."""

from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES, RESERVE, VOLUME
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.roll import RollMember
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import patroni, roll, volumes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.repair import Repair
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.changes import Members
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.repair import (
    is_full,
    needs_reserve,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import find_read_only
from helpers.local_changes import repair, repair_after_timeouts
from helpers.local_faults import frozen_child, restart, slow_logins, stopped
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_until

WRITING = ("-c", "SET default_transaction_read_only = off")


def fill(cluster: LocalCluster, folder: Path = VOLUME / "pgroot") -> None:
    """Use up all free space on the volume of this member, with a file ``filling`` in this folder."""
    cluster.run("sh", "-c", f"cat /dev/zero >>{folder}/filling 2>/dev/null; true")


@pytest.fixture
def all_full(unstarted: LocalPostgreSQL) -> LocalPostgreSQL:
    """Provide a new PostgreSQL whose three members have worked, and whose volumes have just been filled."""
    unstarted.start()
    unstarted.await_healthy()
    for each in unstarted.clusters:
        fill(each)
    return unstarted


def make_read_only(database: LocalPostgreSQL) -> None:
    """Use the reserves of all members as repair does, although their volumes have room."""

    def use_reserves(module: Module) -> None:
        work = Repair(module, database.clients, database.cluster, bool)
        pods = [*work.read().by_pod]
        with volumes.stopped(work, pods):
            for pod in pods:
                patroni.change_volume(work.get_client(pod), database.database.namespace, pod, "use-reserve")

    database.call(use_reserves, wait_timeout=TIMEOUT)
    database.await_healthy()
    database.await_started()


def test_next_member_waits_for_a_restart_that_outlasts_its_request(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check a replica whose checkpoint hangs. It goes on streaming, and must not count as healthy for that."""
    make_read_only(database)
    replicas = database.await_healthy()[1:]
    asked = list[str]()

    def send_briefly(client: Any, namespace: str, pod: str, *more: Any) -> None:
        with monkeypatch.context() as patch:
            if not asked:
                patch.setattr(patroni, "_WRITE_SECONDS", 3.0)
            asked.append(pod)
            patroni.send(client, namespace, pod, *more)

    monkeypatch.setattr(roll, "send", send_briefly)
    first = min(replicas, key=lambda each: each.member.name)
    with ThreadPoolExecutor(1) as pool:
        with frozen_child(first.member, ": checkpointer"):
            work = pool.submit(repair, database)
            wait_until(lambda: asked, "the first restart")
            assert not wait([work], 20).done, work.exception()
            assert asked == [first.member.name]
        assert len(work.result()) == 3
    database.await_writes()
    database.check_rows()


def test_refused_restart_of_a_read_only_primary_is_an_error(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check a refusal after which the new reserve has left less than a quarter of the volume free."""
    make_read_only(database)
    primary = database.await_healthy()[0]
    (sample,) = database.read_samples(primary)
    filling = primary.member.find_volume("data") / "filling"
    filling.write_bytes(bytes(sample["free"] - sample["capacity"] // 4 - 45 * 2**20))

    def spoil(client: Any, namespace: str, pod: str, request: str, body: Any) -> None:
        patroni.send(client, namespace, pod, request, {"role": "replica"} if pod == primary.member.name else body)

    with monkeypatch.context() as patch, pytest.raises(ApiError, match="restart conditions are not satisfied"):
        patch.setattr(roll, "send", spoil)
        repair(database)
    filling.unlink()
    assert repair(database) == [f"let {primary.member.name} write again"]
    database.await_writes()
    database.check_rows()


def test_three_full_volumes_and_back(unstarted: LocalPostgreSQL) -> None:
    database = unstarted
    database.start()
    primary = database.await_healthy()[0]
    primary.query("CREATE TABLE big (filling text) WITH (toast_tuple_target = 8000)")
    with suppress(AssertionError):
        for _step in range(200):
            primary.query("INSERT INTO big SELECT repeat('x', 1000) FROM generate_series(1, 10000)")
    for each in database.clusters:  # use up the last free space, as the next commits would
        fill(each)
        restart(each.member)
        each.await_role("primary", "standby", "starting", "stopped")
    assert "use the reserves of" in repair(database)[0]
    assert "it is read-only" in find_read_only("db/one", database.read_samples())[0].advice
    database.check_no_writes(2)
    database.check_rows()
    database.await_healthy()[0].run("psql", *WRITING, "-c", "DROP TABLE big", "-c", "CHECKPOINT")
    wait_until(lambda: all(each["free"] > 2**29 for each in database.read_samples()), "room")
    assert len(repair(database)) == 3
    database.await_writes()
    database.check_rows()
    assert all(each.run("stat", "-c%s", str(RESERVE)) == str(2**26) for each in database.clusters)


def test_replica_was_full_first(unstarted: LocalPostgreSQL) -> None:
    """Check that repair copies the data again for a replica that lacks more WAL than its reserve can hold."""
    database = unstarted
    database.start()
    primary, first, _other = database.await_healthy()
    fill(first, FILES)
    primary.query("CREATE TABLE big AS SELECT repeat('x', 1000) FROM generate_series(1, 100000)")
    for each in database.clusters:
        fill(each, FILES if each is first else VOLUME / "pgroot")
    steps = repair(database)
    assert "use the reserves of" in steps[0] and f"give {first.member.name} a new copy" in steps[1]
    database.check_rows()


def test_full_volumes_that_the_first_reading_has_missed(all_full: LocalPostgreSQL) -> None:
    """Check that repair uses the reserves although all members were too busy to answer when it began."""
    database = all_full
    steps = repair_after_timeouts(database)
    assert len(steps) == 1 and "use the reserves of" in steps[0], steps
    assert "it is read-only" in find_read_only("db/one", database.read_samples())[0].advice
    database.check_rows()


def test_full_volumes_that_are_only_seen_after_a_new_pod(unstarted: LocalPostgreSQL) -> None:
    """Check that a cure which deletes nothing does not keep repair from using the reserves afterwards."""
    database = unstarted
    database.start()
    dead = database.await_healthy()[1]
    for each in database.clusters:
        fill(each)
    dead.member.stop()

    def start_again(work: Repair, member: RollMember) -> None:
        del work._cures[member.pod]
        dead.member.start()

    def miss_until_started(members: Members) -> bool:
        return replace.called and needs_reserve(members)

    with (
        patch.object(Repair, "replace", autospec=True, side_effect=start_again) as replace,
        patch(f"{Repair.__module__}.needs_reserve", miss_until_started),
    ):
        steps = repair(database)
    assert f"give {dead.member.name} a new Pod" in steps[0] and "use the reserves of" in steps[1], steps
    database.check_rows()


def test_repair_is_killed_before_the_third_reserve(all_full: LocalPostgreSQL) -> None:
    """Check that repair finishes after a killed run has left all members stopped, and two reserves used."""
    database = all_full

    def change_two(*arguments: Any) -> None:
        if change.call_count == 3:
            raise InterruptedError
        patroni.change_volume(*arguments)

    with (
        patch(f"{Repair.__module__}.change_volume", side_effect=change_two) as change,
        patch.object(volumes.Holds, "release", return_value=[]),
        pytest.raises(InterruptedError),
    ):
        repair(database)
    assert "use the reserves of" in repair(database)[0]
    assert [sample["report"].is_read_only for sample in database.read_samples()] == [True] * 3
    database.check_rows()


def test_slow_server_does_not_stop_members_that_are_full_again(database: LocalPostgreSQL) -> None:
    """Check that members whose reserves are used up need no stop, after which they would have no room to vote."""
    make_read_only(database)
    slow = database.await_healthy()[1]
    for each in database.clusters:
        fill(each)
    with slow_logins(slow.member):
        members = database.call(lambda module: Repair(module, database.clients, database.cluster, bool).read())
    assert slow.member.name in members.unanswered and all(map(is_full, members.by_pod.values()))
    assert not needs_reserve(members)
    for each in database.clusters:
        each.run("rm", f"{VOLUME}/pgroot/filling")
    assert len(repair(database)) == 3
    database.check_rows()


def test_full_replica_and_wrong_password_stop_nobody(unstarted: LocalPostgreSQL) -> None:
    database = unstarted
    database.start()
    primary, full, _other = database.await_healthy()
    primary.query("ALTER ROLE replicator PASSWORD 'new'")
    fill(full, FILES)
    primary.query("SELECT pg_terminate_backend(pid) FROM pg_stat_replication")
    steps = repair(database)
    assert steps[0] == "give replicator the password that is in the Secret"
    assert not any("reserves" in step for step in steps), steps
    database.await_writes()
    database.check_rows()


def test_full_volumes_while_a_cluster_is_marked(unstarted: LocalPostgreSQL) -> None:
    database = unstarted
    database.start()
    *left, lost = database.await_healthy()
    with stopped(lost.member):
        for each in left:
            fill(each)
        assert "use the reserves of" in repair(database, marked=lost)[0]
        for each in left:
            each.run("rm", f"{VOLUME}/pgroot/filling")
        primary = next(each for each in left if each.await_role("primary", "standby").role == "primary")
        primary.run("psql", *WRITING, "-c", "ALTER ROLE postgres SET default_transaction_read_only = off")
        assert len(repair(database, marked=lost)) == 2
        for each in left:
            assert each.run("psql", "-U", "pooler", "postgres", "-XAtc", "SHOW default_transaction_read_only") == "off"
        database.await_writes(*left)
    database.check_rows()
