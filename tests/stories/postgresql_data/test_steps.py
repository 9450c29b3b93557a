"""Check what status, switchover and restore do with a PostgreSQL whose programs run as plain processes."""

import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, contextmanager
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import FILES, GUARD_PORT, PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import leader, patroni
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.addresses import find_closed_addresses
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.leader import Switchover
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import (
    find_member_problems,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import (
    find_dangers,
    find_member_warnings,
)
from helpers.last_member import go_on_alone, read_offer
from helpers.local_changes import apply_parameters
from helpers.local_faults import (
    dropped,
    empty_volume,
    frozen,
    frozen_child,
    lagging,
    request_switchover,
    restart,
    stopped,
    wipe_disk,
)
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import TIMEOUT, wait_for, wait_until

FIND_CHECKPOINT = "SELECT pid FROM pg_stat_activity WHERE query = 'CHECKPOINT' AND state = 'active'"


def switch_over(database: LocalPostgreSQL, target: LocalCluster) -> None:
    """Move the primary to the member in ``target``, as the playbook switchover does, and check that it leads.

    Raises ApiError if the switchover is refused or fails.
    """
    move = Switchover(database.clients, database.database, requested=target.member.name)
    choice = move.apply(move.choose())
    assert choice.leader and choice.leader.pod == target.member.name, choice


@pytest.mark.parametrize("name", ["fsync", "synchronous_commit", "synchronous_standby_names"])
def test_status_sees_alter_system(database: LocalPostgreSQL, name: str) -> None:
    primary = database.await_healthy()[0]
    samples, before = database.read_samples(), primary.query(f"SHOW {name}")
    assert (
        find_dangers("db/one", samples) + find_member_warnings("db/one", samples) + find_member_problems(samples, 3, 0)
        == []
    )
    primary.run("psql", "-c", f"ALTER SYSTEM SET {name} = 'off'", "-c", "SELECT pg_reload_conf()")
    (line,) = wait_for(lambda: find_dangers("db/one", database.read_samples()))
    assert f"{primary.member.name} runs with another {name}" in str(line)
    primary.run("psql", "-c", f"ALTER SYSTEM SET {name} = '{before}'", "-c", "SELECT pg_reload_conf()")
    wait_until(lambda: not find_dangers("db/one", database.read_samples()))


def test_status_sees_a_member_without_a_guard(database: LocalPostgreSQL) -> None:
    """Check that status reports guards that do not respond, and that this is no reason for a failover."""
    primary, replica, _other = database.await_healthy()
    with frozen(primary.member, "guard"), frozen(replica.member, "guard"):
        problems = find_member_problems(database.read_samples(), 3, 0)
        assert {*problems} == {
            f"{each.context} {each.member.name}: its guard does not respond" for each in (primary, replica)
        }
        database.await_writes()
    assert database.await_healthy()[0] is primary


def test_status_sees_guards_that_do_not_reach_each_other(database: LocalPostgreSQL) -> None:
    _primary, first, second = database.await_healthy()
    with dropped([first.member], [second.member], GUARD_PORT):
        (line,) = wait_for(lambda: find_dangers("db/one", database.read_samples()))
    assert f"the guard of {first.member.name} does not reach {second.member.name}" in str(line)


def test_status_tries_the_address_in_each_cluster(database: LocalPostgreSQL) -> None:
    primary, first, second = database.await_healthy()
    assert find_closed_addresses(database.clients, database.database) == []
    with dropped([first.proxy], [primary.member], PORT), frozen(second.proxy, "pgbouncer"):
        lines = find_closed_addresses(database.clients, database.database)
    closed = dict(re.findall(r"in (\S+), .* on port ([\d and]+)\.", "\n".join(map(str, lines))))
    assert closed == {first.context: "5432 and 6432", second.context: "6432"}


def test_switchover_avoids_the_replica_that_lags(database: LocalPostgreSQL) -> None:
    primary, behind, latest = database.await_healthy()
    count_requests = primary.watch_log(f"candidate={latest.member.name}")
    with lagging(database, primary, behind):
        wait_for(lambda: database.read_samples(behind), lambda found: "lags by" in found[0]["role"])
        move = Switchover(database.clients, database.database, avoided=[primary.context])
        leader = move.apply(move.choose()).leader
        assert leader and leader.pod == latest.member.name
        assert count_requests()
    database.check_rows()


def test_replica_that_lags_is_no_spare_and_is_waited_for(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, behind, _latest = database.await_healthy()
    started = primary.query("SELECT pg_postmaster_start_time()")
    with lagging(database, primary, behind), monkeypatch.context() as patch:
        (sample,) = wait_for(lambda: database.read_samples(behind), lambda found: "lags by" in found[0]["role"])
        assert not sample["linearizable"]
        patch.setattr(leader, "_CATCH_UP_SECONDS", 5.0)
        with pytest.raises(ApiError, match="primary was not stopped"):
            switch_over(database, behind)
        assert primary.query("SELECT pg_postmaster_start_time()") == started
    switch_over(database, behind)
    database.check_rows()


def test_switchover_while_the_other_replica_is_down(database: LocalPostgreSQL) -> None:
    old, new, down = database.await_healthy()
    with stopped(down.member):
        switch_over(database, new)
        database.await_writes(old, new)
    database.check_rows()


@pytest.mark.parametrize("is_patronis", [False, True], ids=["before the request", "that of Patroni"])
def test_switchover_waits_for_a_slow_checkpoint(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch, is_patronis: bool
) -> None:
    """Check a checkpoint that lasts longer than the 20 seconds for which Patroni waits for a switchover."""
    primary, _other, target = database.await_healthy()
    count_requests = primary.watch_log("received switchover request")
    if is_patronis:
        monkeypatch.setattr(leader, "make_checkpoint", lambda *_arguments: None)
    with ThreadPoolExecutor(1) as pool:
        with frozen_child(primary.member, ": checkpointer"):
            switchover = pool.submit(switch_over, database, target)
            wait_until(lambda: primary.query(FIND_CHECKPOINT), "the start of the checkpoint")
            assert not wait([switchover], 30).done, switchover.exception()
            assert count_requests() == is_patronis
            database.await_writes()
        switchover.result()
    assert database.await_healthy()[0] is target
    database.check_rows()


def test_switchover_reaches_its_target_if_the_primary_changes_during_the_checkpoint(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, target, other = database.await_healthy()
    checkpoints = list[str]()

    def change_the_primary(client: Any, namespace: str, pod: str) -> None:
        patroni.make_checkpoint(client, namespace, pod)
        checkpoints.append(pod)
        if pod == primary.member.name:
            request_switchover(primary, other)
            wait_until(other.is_primary, "the other primary")
            database.await_healthy()

    monkeypatch.setattr(leader, "make_checkpoint", change_the_primary)
    switch_over(database, target)
    assert checkpoints == [primary.member.name, other.member.name]
    assert database.await_healthy()[0] is target
    database.check_rows()


def test_switchover_gives_up_if_the_primary_changes_during_each_checkpoint(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, target, other = database.await_healthy()
    count_promotions = target.watch_log("selected new timeline ID")

    def change_the_primary(_client: Any, _namespace: str, pod: str) -> None:
        old, new = (primary, other) if pod == primary.member.name else (other, primary)
        request_switchover(old, new)
        wait_until(new.is_primary, "the other primary")
        database.await_healthy()

    monkeypatch.setattr(leader, "make_checkpoint", change_the_primary)
    with pytest.raises(ApiError, match="the primary has changed by itself 3 times"):
        switch_over(database, target)
    assert database.await_healthy()[0] is other
    assert not count_promotions()
    database.check_rows()


@pytest.mark.parametrize("is_before", [False, True], ids=["after the checkpoint", "before the checkpoint"])
def test_switchover_reaches_its_target_if_the_primary_dies(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch, is_before: bool
) -> None:
    """Check a second choice that is made before the election has ended, whichever replica wins that election."""
    primary, target, other = database.await_healthy()
    with ExitStack() as stack:

        def kill_the_primary(client: Any, namespace: str, pod: str) -> None:
            if pod == primary.member.name and is_before:
                stack.enter_context(stopped(primary.member))
            patroni.make_checkpoint(client, namespace, pod)
            if pod == primary.member.name and not is_before:
                stack.enter_context(stopped(primary.member))

        monkeypatch.setattr(leader, "make_checkpoint", kill_the_primary)
        switch_over(database, target)
        database.await_writes(target, other)
    assert database.await_healthy()[0] is target
    database.check_rows()


def test_switchover_goes_on_if_the_checkpoint_fails(database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that only a checkpoint that does not end is a reason to refuse. This one cannot log in."""
    primary, target, _other = database.await_healthy()
    count_refusals = primary.watch_log('database "missing" does not exist')
    execute = primary.member.execute

    def spoil(namespace: str, pod: str, container: str, command: list[str], *more: Any) -> tuple[int, str]:
        return execute(
            namespace, pod, container, [each.replace("connect_timeout=5", "missing") for each in command], *more
        )

    monkeypatch.setattr(primary.member, "execute", spoil)
    switch_over(database, target)
    assert count_refusals() == 1


def test_switchover_stops_nothing_if_the_checkpoint_does_not_end(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    primary, target, _other = database.await_healthy()
    count_requests = primary.watch_log("received switchover request")
    monkeypatch.setattr(patroni, "_CHECKPOINT_SECONDS", 3)
    with frozen_child(primary.member, ": checkpointer"), pytest.raises(ApiError, match="primary was not stopped"):
        switch_over(database, target)
    assert not count_requests()
    assert database.await_healthy()[0] is primary


def test_checkpoint_is_not_ended_by_a_transaction_timeout(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply_parameters(database, {"transaction_timeout": "3s"})
    primary, target, _other = database.await_healthy()
    count_requests = primary.watch_log("received switchover request")
    monkeypatch.setattr(patroni, "_CHECKPOINT_SECONDS", 8)
    with frozen_child(primary.member, ": checkpointer"), pytest.raises(ApiError, match="has not ended within 8 s"):
        switch_over(database, target)
    assert not count_requests()
    apply_parameters(database, {})


def test_timeouts_of_applications_do_not_apply_to_patroni(database: LocalPostgreSQL) -> None:
    """Check a switchover by Patroni alone, as in a drain, whose checkpoint takes longer than these timeouts."""
    names = ["lock_timeout", "idle_session_timeout", "transaction_timeout"]
    apply_parameters(database, dict.fromkeys(names, "3s"))
    primary, target, _other = database.await_healthy()
    with frozen_child(primary.member, ": checkpointer"):
        request_switchover(primary, target)
        session = wait_for(lambda: primary.query(FIND_CHECKPOINT), bool)
        time.sleep(6)
        assert primary.query(FIND_CHECKPOINT) == session
    wait_until(target.is_primary, "the new primary")
    for user in ("postgres", "rewinder"):
        assert [target.run("psql", "-U", user, "postgres", "-XAtc", f"SHOW {name}") for name in names] == ["0"] * 3
    apply_parameters(database, {})
    database.check_rows()


def test_switchover_fails_if_the_target_dies_with_the_leader_key(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Check that the run does not believe the other members, which name the dead member as the leader for a while."""
    primary, target, other = database.await_healthy()
    monkeypatch.setattr(leader, "_PROMOTION_SECONDS", 10.0)
    with ExitStack() as stack:

        def send_and_kill(*arguments: Any) -> None:
            patroni.send(*arguments)  # returns when the target has the leader key
            stack.enter_context(stopped(target.member))

        monkeypatch.setattr(leader, "send", send_and_kill)
        with pytest.raises(ApiError, match=r"does not respond|no leader"):
            switch_over(database, target)
        database.await_writes(primary, other)
    database.check_rows()


def test_switchover_that_fails_is_taken_back(database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that the key ``failover`` in etcd is removed if Patroni writes that key and then hangs."""
    primary, target, _other = database.await_healthy()
    key = f"{database.setup.prefix}failover"
    with ExitStack() as stack:

        def hang(client: LocalCluster, *_arguments: Any) -> None:
            stack.enter_context(frozen(primary.member, "patroni"))
            target.etcd.etcdctl("put", key, f'{{"leader": "{primary.member.name}", "member": "{target.member.name}"}}')
            raise ApiError(client.context, "send", "the request", "it does not respond")

        monkeypatch.setattr(leader, "send", hang)
        move = Switchover(database.clients, database.database, requested=target.member.name)
        choice = move.choose()
        assert choice.leader and choice.target
        with pytest.raises(ApiError, match="it does not respond"):
            move.hand_over(choice.leader, choice.target)
        assert target.etcd.etcdctl("get", key) == ""
    database.await_writes()


@contextmanager
def hanging_report(cluster: LocalCluster) -> Iterator[None]:
    """Let the query for the state of this server hang during the block, as if it waited for a disk.

    The query reads the file ``postmaster.opts``, which is replaced by a named pipe.
    """
    options = FILES / "postmaster.opts"
    cluster.run("sh", "-c", f"mv {options} {options}.old && mkfifo {options}")
    try:
        yield
    finally:
        cluster.run("sh", "-c", f"exec 3<>{options} && mv {options}.old {options}")


@pytest.mark.parametrize("is_primary_busy", [False, True], ids=["target", "primary"])
def test_switchover_takes_no_timeout_for_a_position(
    database: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch, is_primary_busy: bool
) -> None:
    """Check that a switchover is refused while the primary or the target does not report its WAL position.

    The target replays nothing, so it could not be promoted. Only the two positions would show that.
    """
    monkeypatch.setattr(leader, "_CATCH_UP_SECONDS", 15.0)
    primary, target, _other = database.await_healthy()
    busy = primary if is_primary_busy else target
    with hanging_report(busy), frozen_child(target.member, "startup"):
        with pytest.raises(ApiError, match=f"{busy.member.name}.* does not say how much"):
            switch_over(database, target)
        assert primary.query("SELECT pg_is_in_recovery()") == "f"
    database.check_rows()


def test_last_member_goes_on_alone(unstarted: LocalPostgreSQL) -> None:
    """Check that the last member goes on alone, and that it needs a new accepted risk for that after a restart.

    Afterwards one of the other members gets a new volume, and the former primary returns with its data after all.
    """
    database = unstarted
    database.start()
    old, last, wiped = database.await_healthy()
    assert not go_on_alone(database)["changed"]
    writers = ExitStack()  # rows that the last member lacks would be lost
    for each in database.clusters:
        writers.enter_context(frozen(each.writer, "python3"))
    database.check_rows()
    with stopped(old.member):
        with stopped(wiped.member):
            first = read_offer(database, f"postgresql.alone={last.member.name}")
            assert go_on_alone(database, first)["source"] == last.member.name
            assert not go_on_alone(database, first)["changed"]
            restart(last.member)
            last.await_role("standby")
            second = read_offer(database, first)
            assert second != first and go_on_alone(database, second)["changed"]
        wipe_disk(wiped.member)
        last.query("CREATE TABLE afterwards ()")
    writers.close()
    assert database.await_healthy()[0] is last
    database.await_writes()
    database.check_rows()


def test_no_empty_database_takes_the_place_of_three_lost_volumes(unstarted: LocalPostgreSQL) -> None:
    unstarted.start_members()
    unstarted.await_healthy()
    with stopped(*(each.member for each in unstarted.clusters)):
        for each in unstarted.clusters:
            empty_volume(each.member)
    first = unstarted.clusters[0]
    wait_until(lambda: "waiting for leader to bootstrap" in first.read_log(), "it waits")
    assert first.read_log().count("trying to bootstrap a new cluster") == 1


def test_copy_of_another_volume_takes_no_part(database: LocalPostgreSQL) -> None:
    _primary, original, copy = database.await_healthy()
    with stopped(original.member, copy.member):
        source, target = (each.member.find_volume("data") for each in (original, copy))
        shutil.rmtree(target / "pgroot")
        subprocess.run(["cp", "-a", f"{source}/.", str(target)], check=True)
    copy.await_role("standby")
    database.await_writes()
    assert [each["role"] for each in database.read_samples(copy)] == ["has data, but no vote of its own"]
    wipe_disk(copy.member)
    database.check_rows()


def test_member_starts_while_its_etcd_member_hangs(database: LocalPostgreSQL) -> None:
    """Check that a member starts while the etcd member in its cluster hangs, and later returns to that etcd member.

    Without help, Patroni would wait for the first etcd member in its list.
    """
    replica = database.await_healthy()[1]
    with frozen(replica.etcd, "etcd"):
        restart(replica.member)
        database.await_healthy()
    own = f"Selected new etcd server https://{replica.etcd.name}."
    wait_until(
        lambda: own in re.findall(r"Selected new etcd server .*", replica.read_log())[-1], "it returns to its own"
    )


def test_patch_that_does_not_fit_stops_the_start(database: LocalPostgreSQL) -> None:
    member = database.clusters[0].member.containers[POSTGRESQL]
    start = (
        "import patroni.dcs.etcd3, patroni.ha, guard.patroni.start_patroni; del patroni.ha.Ha.check_failsafe_topology"
    )
    code, output = member.execute(["python3", "-c", f"{start}; guard.patroni.start_patroni.main()"], TIMEOUT, "") or (
        0,
        "",
    )
    assert code == 1 and "cannot patch this Patroni: Ha has no function check_failsafe_topology" in output
