"""Faults of single disks and processes."""

from __future__ import annotations

from helpers.local_faults import frozen, full_disk, kill, wipe_disk
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_until


def count_starts(cluster: LocalCluster) -> int:
    return cluster.read_log().count("database system is ready to accept")


def test_disk_of_a_replica_is_full_and_then_replaced(database: LocalPostgreSQL) -> None:
    primary, broken, other = database.await_healthy()

    def is_out_of_space() -> bool:
        primary.query("SELECT pg_switch_wal()")  # files that exist have room for many rows
        return "No space left on device" in broken.read_log()

    with full_disk(broken.member):
        wait_until(is_out_of_space, "the replica cannot write", pause=1)
        database.await_writes()
        wipe_disk(broken.member)
    wait_until(lambda: broken.read_log().count("replica has been created using basebackup") == 2, "a second copy")
    assert database.await_healthy()[0] is primary
    with frozen(other.member, "postgres"):
        database.await_writes()  # only the new copy can confirm them
    database.check_rows(primary)


def test_killed_processes_return(database: LocalPostgreSQL) -> None:
    old, replica, _other = database.await_healthy()
    starts = count_starts(old)
    kill(old.member, "postgres")
    kill(old.etcd, "etcd")
    kill(replica.proxy, "haproxy", "pgbouncer")
    wait_until(lambda: count_starts(old) > starts and database.etcd.can_read(old.etcd), "PostgreSQL and etcd")
    database.await_writes()
    assert [each.restarts for each in replica.proxy.containers.values()] == [1, 1]
    database.check_rows(database.await_healthy()[0])
