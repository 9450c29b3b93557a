"""Check that a PostgreSQL recovers without a person when its coordinator has lost its keys, or has old ones."""

import os
import time
from contextlib import ExitStack

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    CONFIGURATION,
    GUARD_PORT,
    PORT,
    STOP,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import hold
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    ETCD_PORT,
    POSTGRESQL,
)
from helpers.local_faults import (
    MEMBER_PROGRAMS,
    back_up_etcd,
    cut,
    delayed,
    dropped,
    frozen,
    replace_etcd,
    restart,
    restore_etcd,
    stopped,
    wipe_disk,
)
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import wait_until
from helpers.written_rows import LIST_KEYS, find_missing_rows


def test_etcd_is_deleted_and_created_again(database: LocalPostgreSQL) -> None:
    """Check that the replica with all commits wins if the primary is lost while the coordinator is replaced.

    The member that reaches the empty coordinator first lacks commits.
    """
    old, behind, latest = database.await_healthy()
    etcd = database.etcd.pods
    with ExitStack() as lost:
        lost.enter_context(dropped([behind.member], [old.member], PORT))
        wait_until(lambda: find_missing_rows(database.read_rows(last=30), behind.query(LIST_KEYS)), "it lags")
        with dropped([latest.member], etcd, ETCD_PORT):
            lost.enter_context(cut([old.member], [*etcd, behind.member, latest.member]))
            replace_etcd(database.etcd)
            wait_until(lambda: "db-postgresql" in behind.read_leader_key(), "somebody has the leader key")
        database.await_writes(behind, latest)
    assert database.await_healthy()[0] is latest
    database.check_rows()


def test_empty_volume_meets_an_empty_etcd(database: LocalPostgreSQL) -> None:
    """Check that the member which has created the database does not create it again on an empty volume."""
    first, *others = database.clusters
    with dropped([each.member for each in others], database.etcd.pods, ETCD_PORT):
        with frozen(first.member, "patroni"):
            replace_etcd(database.etcd)
            wipe_disk(first.member)
        wait_until(lambda: (state := first.read_guard()) and state.vote, "it has heard the others")
        time.sleep(3)  # in which Patroni could begin
    database.await_writes()
    assert first.read_log().count("trying to bootstrap a new cluster") == 1
    database.check_rows()


@pytest.mark.parametrize("away", [3, 2], ids=["no member answers", "no quorum"])
def test_member_that_starts_without_etcd_waits_for_it(database: LocalPostgreSQL, away: int) -> None:
    """Check that the container of a member stays while it cannot use etcd, as in a cluster that is cut off.

    If it ended again and again, the kubelet would wait for up to five minutes before the start that succeeds.
    """
    _primary, replica, _other = database.await_healthy()
    container = replica.member.containers[POSTGRESQL]
    restarts = container.restarts + 1
    pods = database.etcd.pods
    has_waited = replica.watch_log("Patroni waits, because no member of etcd is healthy (one-etcd-")
    with cut(pods[:away], [replica.member, *pods[away:]]):
        replica.run("sh", "-c", "kill 1")
        wait_until(lambda: container.restarts == restarts, "a new container")
        time.sleep(25)  # in which Patroni would give up
        assert container.restarts == restarts
        assert has_waited()
    database.await_healthy()
    database.check_rows()


def test_member_starts_beside_an_etcd_member_without_quorum(database: LocalPostgreSQL) -> None:
    """Check that a member uses the two other etcd members if its own one answers, but is cut off from them."""
    primary, replica, other = database.await_healthy()
    with cut([replica.etcd], [primary.etcd, other.etcd]):
        restart(replica.member)
        with stopped(primary.member):
            database.await_writes(replica, other)
    database.await_healthy()
    database.check_rows()


def test_member_starts_beside_a_slow_etcd_member(database: LocalPostgreSQL) -> None:
    """Check that a member uses another etcd member if its own one is healthy, but too slow for Patroni's login."""
    primary, replica, other = database.await_healthy()
    with delayed([replica.etcd], [replica.member], 0.7):
        restart(replica.member)
        with stopped(primary.member):
            database.await_writes(replica, other)
    database.await_healthy()
    database.check_rows()


def test_etcd_member_loses_its_quorum_just_before_the_first_login(database: LocalPostgreSQL) -> None:
    """Check that a member turns to another etcd member if the one that it has found healthy cannot log it in.

    The member reads its configuration between the check and the login, so a named pipe in its place stops it there.
    """
    primary, replica, other = database.await_healthy()
    container, has_given_up = replica.member.containers[POSTGRESQL], replica.watch_log("cannot log in to etcd")
    file = replica.member.find_volume("programs") / CONFIGURATION.name
    with stopped(replica.member):
        original = file.rename(file.with_name("original"))
        os.mkfifo(file)
    restarts = container.restarts
    with ExitStack() as stack:
        with file.open("w") as pipe:  # this waits until the member reads
            original.replace(file)
            stack.enter_context(cut([replica.etcd], [primary.etcd, other.etcd]))
            pipe.write(file.read_text())
        wait_until(lambda: has_given_up() and replica.is_serving(), "a second start")
    assert container.restarts == restarts
    assert database.passwords["etcd"] not in replica.read_log()
    database.check_rows()


def test_member_can_be_held_while_its_server_runs_without_patroni(database: LocalPostgreSQL) -> None:
    """Check a hold after the guard has killed Patroni, while the next Patroni waits for etcd."""
    _primary, replica, _other = database.await_healthy()
    with dropped([replica.member], database.etcd.pods, ETCD_PORT):
        has_waited = replica.watch_log("Patroni waits")
        replica.run("sh", "-c", "kill -USR2 1")
        wait_until(has_waited, "a Patroni that waits")
        assert replica.member.network.list_processes("postgres")
        hold(database.clients[replica.context], database.database.namespace, replica.member.name)
        wait_until(lambda: not replica.member.network.list_processes("postgres"), "the end of PostgreSQL")
    replica.run("rm", str(STOP))
    database.await_healthy()
    database.check_rows()


def test_old_primary_returns_first_to_a_restored_etcd(database: LocalPostgreSQL) -> None:
    """Check that a former primary acknowledges nothing just because the restored coordinator says that it leads.

    The former primary was frozen, so it still runs as a primary.
    """
    old, *others = database.await_healthy()
    back_up_etcd(database)
    with ExitStack() as old_is_away, ExitStack() as new_is_away:
        old_is_away.enter_context(frozen(old.member, *MEMBER_PROGRAMS))
        new, replica = database.await_winner(others)
        new_is_away.enter_context(frozen(new.member, *MEMBER_PROGRAMS))
        # The replica hears nothing of the old primary's guard, and Patroni tells it to follow the old primary.
        with dropped([old.member], [replica.member], GUARD_PORT), dropped([replica.member], [old.member], GUARD_PORT):
            restore_etcd(database)
            since = time.time()
            old_is_away.close()
            database.check_no_writes(8, since)
        database.await_writes(old, replica)
    database.check_rows()
