"""Check that no commit is lost in combinations of faults that Patroni alone does not survive.

These faults lose commits if Patroni alone chooses the primary and the replicas that confirm its commits.
"""

import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import send
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import get_reports
from helpers.local_faults import (
    cut,
    cut_off,
    dropped,
    frozen,
    frozen_child,
    lagging,
    request_switchover,
    restart,
    set_leader_key,
    stopped,
    without_writers,
)
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import poll, wait_until
from helpers.written_rows import NAMESPACE


def is_primary(cluster: LocalCluster) -> bool:
    """Return whether the server in this cluster answers a query and is not in recovery."""
    return cluster.run("sh", "-c", "psql -XAtc 'SELECT pg_is_in_recovery()'; true") == "f"


def await_leader_key(*holders: LocalCluster) -> None:
    """Wait until the member of one of these clusters has the leader key, as read in the first cluster."""
    names = [each.member.name for each in holders]
    wait_until(lambda: holders[0].read_leader_key() in names, f"one of {names} has the leader key")


@pytest.mark.quick
def test_replica_lags_and_the_other_restarts_when_the_primary_is_lost(database: LocalPostgreSQL) -> None:
    old, behind, latest = database.await_healthy()
    with ExitStack() as lost:
        with lagging(database, old, behind), stopped(latest.member):
            database.check_no_writes(6, since=time.time() + 1)
            lost.enter_context(cut_off(database, old))
            wait_until(lambda: database.etcd.can_read(behind.etcd), "etcd")  # etcd may have lost its leader too
            set_leader_key(behind, None)  # the key would take 20 s to expire
            await_leader_key(behind)
            assert not poll(lambda: is_primary(behind), timeout=3), "it is promoted without the newest commits"
        database.await_writes(behind, latest)
    database.check_rows()


def test_switchover_to_a_replica_that_lags_when_the_primary_is_lost(database: LocalPostgreSQL) -> None:
    old, behind, latest = database.await_healthy()
    count_stops = old.watch_log("received fast shutdown request")
    with ExitStack() as lost:
        with lagging(database, old, behind):
            request_switchover(old, behind)
            wait_until(count_stops, "the primary stops")
            lost.enter_context(cut_off(database, old))
        database.await_writes(behind, latest)
    database.check_rows()


def test_primary_without_replicas_acknowledges_nothing(database: LocalPostgreSQL) -> None:
    """Check that a primary without replicas acknowledges nothing, even with ``pg_receivewal`` or after a restart."""
    old, *replicas = database.await_healthy()
    with ExitStack() as lost:
        with stopped(*(each.member for each in replicas)):
            since = time.time()
            old.run("sh", "-c", "timeout 20 pg_receivewal --synchronous --no-loop -D `mktemp -d` >/dev/null 2>&1 &")
            wait_until(lambda: "pg_receivewal" in old.query("SELECT application_name FROM pg_stat_replication"))
            database.check_no_writes(3, since)
            restart(old.member)
            wait_until(lambda: old.member.containers["postgresql"].execute(["psql", "-c", ""], 10, "") == (0, ""))
            database.check_no_writes(5, since)
            lost.enter_context(cut_off(database, old))
        database.await_writes(*replicas)
    database.check_rows()


def test_new_primary_cannot_read_a_parameter(database: LocalPostgreSQL) -> None:
    """Check that a new primary waits for a replica, although a broken parameter makes it ignore every reload.

    The test also drops the packets between the two members. The parameter alone does not keep the replica away, because
    Patroni takes the earlier value from an etcd member that lags.
    """
    old, *others = database.await_healthy()
    members = [each.member for each in others]

    def set_archive_command(value: str) -> None:
        patch = {"postgresql": {"parameters": {"archive_command": value}}}
        send(database.clients[others[0].context], NAMESPACE, others[0].member.name, "PATCH config", patch)

    database.await_started()
    set_archive_command("/bin/true\n")
    # While Patroni writes the file, it is empty, which gives other errors.
    wait_until(
        lambda: [len(each.errors) for each in get_reports(database.read_samples(*others)).values()] == [1, 1], "errors"
    )
    with ExitStack() as lost:
        with dropped(members, members, PORT):
            lost.enter_context(cut_off(database, old))
            since = time.time()
            wait_until(lambda: any(map(is_primary, others)), "a new primary")
            database.check_no_writes(4, since)
        set_archive_command("/bin/true")
        database.await_writes(*others)
    database.check_rows()


@contextmanager
def without_new_wal(database: LocalPostgreSQL, primary: LocalCluster) -> Iterator[None]:
    """Keep the primary from writing WAL during the block, so that both replicas are level for an election.

    This freezes the writers, and also three background processes, because PostgreSQL itself writes WAL every 15
    seconds.
    """
    with without_writers(database), ExitStack() as stack:
        for title in ("background writer", "checkpointer", "autovacuum launcher"):
            stack.enter_context(frozen_child(primary.member, title))
        wait_until(lambda: time.time() - max(row.ended for row in database.read_rows(last=5)) > 1, "a pause")
        yield


@pytest.mark.parametrize("second", ["a replica has no etcd", "a link breaks", "the key is deleted"])
def test_patroni_of_the_primary_hangs(database: LocalPostgreSQL, second: str) -> None:
    """Check that no row is lost if the Patroni of the primary hangs, and a second fault happens.

    The server of that primary goes on serving its clients for as long as a replica confirms their commits.
    """
    old, first, other = database.await_healthy()
    with frozen(old.member, "patroni"):
        with ExitStack() as faults:
            with without_new_wal(database, old):
                if second != "a link breaks":
                    faults.enter_context(cut([other.member], database.etcd.pods))
                if second != "a replica has no etcd":
                    faults.enter_context(cut([old.member], [first.member]))
                if second == "the key is deleted":
                    set_leader_key(first, None)
                wait_until(lambda: is_primary(first) or is_primary(other), "a new primary")
            time.sleep(2)  # in which the old primary could acknowledge commits
        database.await_writes(first, other)
    database.check_rows()


@pytest.mark.parametrize("does_restart", [False, True])
def test_new_primary_is_cut_off_before_its_voter_follows(database: LocalPostgreSQL, does_restart: bool) -> None:
    """Check that no row is lost if the old primary gets the leader key back, and meets its successor's voter."""
    old, elected, voter = database.await_healthy()
    with ExitStack() as away:
        with frozen(old.member, "patroni", "guard"), dropped([voter.member], [elected.member], PORT):
            with without_new_wal(database, old):
                set_leader_key(voter, elected)
                wait_until(lambda: is_primary(elected), "the promotion")
            away.enter_context(cut_off(database, elected))
            wait_until(lambda: database.etcd.can_read(voter.etcd), "etcd")
            set_leader_key(voter, old)
            if does_restart:
                restart(old.member)
        database.await_writes(old, voter)
        with cut_off(database, old):
            away.close()
            database.await_writes(elected, voter)
    database.check_rows()
