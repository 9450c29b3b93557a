"""Check that a PostgreSQL survives faults of single disks and processes."""

import json
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import peers
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import EMPTY
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    COPY_PASSWORD,
    GUARD_SOCKET,
    PORT,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.report import read_report
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import parse_report
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import make_command
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from helpers.last_member import go_on_alone, read_offer
from helpers.local_faults import (
    MEMBER_PROGRAMS,
    cut,
    cut_off,
    dropped,
    empty_volume,
    frozen,
    frozen_child,
    full_disk,
    kill,
    request_new_copy,
    restart,
    set_leader_key,
    stopped,
    wipe_disk,
    without_writers,
)
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import NAMESPACE

COPIED = "replica has been created using basebackup"


@pytest.mark.quick
def test_disk_of_a_replica_is_full_and_then_replaced(database: LocalPostgreSQL) -> None:
    primary, broken, other = database.await_healthy()
    count_errors, count_copies = broken.watch_log("No space left on device"), broken.watch_log(COPIED)

    def is_out_of_space() -> bool:
        primary.query("SELECT pg_switch_wal()")  # the existing WAL files have room for many rows
        return count_errors() > 0

    with full_disk(broken.member):
        wait_until(is_out_of_space, "the replica cannot write", pause=1)
        database.await_writes()
        wipe_disk(broken.member)
    wait_until(count_copies, "a new copy")
    assert database.await_healthy()[0] is primary
    with frozen(other.member, "postgres"):
        database.await_writes()  # only the member with the new copy of the data can confirm commits
    database.check_rows(primary)


def test_killed_processes_return(database: LocalPostgreSQL) -> None:
    old, replica, _other = database.await_healthy()
    count_starts = old.watch_log("database system is ready to accept")
    kill(old.member, "postgres")
    kill(replica.member, "guard")
    kill(old.etcd, "etcd")
    kill(replica.proxy, "haproxy", "pgbouncer")
    wait_until(lambda: count_starts() and database.etcd.can_read(old.etcd), "PostgreSQL and etcd")
    database.await_writes()
    assert [each.restarts for each in replica.proxy.containers.values()] == [1, 1]
    database.check_rows()


def test_member_reports_while_a_query_hangs(database: LocalPostgreSQL) -> None:
    """Check that the report of a member has the earlier answers when its last query hangs.

    The last query stands for a query that waits for a disk, which does not end at its timeout either.
    """
    primary = database.await_healthy()[0]
    queries = {"early": "SELECT 42", "patient": "SET statement_timeout = 0", "late": "SELECT pg_sleep(40)"}
    command = make_command(commands, "report", "4", json.dumps(queries))
    client = database.clients[primary.context]
    code, output = client.execute(NAMESPACE, primary.member.name, POSTGRESQL, command, 30)
    answer = read_report(output)
    assert code == 0 and answer and answer.answers == {"early": "42", "patient": ""}, output
    assert parse_report(primary.member.name, answer)
    primary.query("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'")


def test_voter_loses_its_disk_and_meets_only_the_old_primary(database: LocalPostgreSQL) -> None:
    """Check that a voter which has forgotten its vote confirms no commit of the old primary.

    The old primary still runs, and has the leader key.
    """
    old, *others = database.await_healthy()
    with ExitStack() as new_is_away:
        with frozen(old.member, *MEMBER_PROGRAMS):
            new, voter = database.await_winner(others)
            new_is_away.enter_context(cut([new.member], [old.member, voter.member, *database.etcd.pods]))
            wipe_disk(voter.member)
            voter.await_role("empty")
            since = time.time()
            set_leader_key(voter, old)
        database.check_no_writes(8, since)
        assert [each["role"] for each in database.read_samples(voter)] == ["new volume, waits for both other members"]
    database.await_writes()
    database.check_rows()


def test_new_database_acknowledges_nothing_before_the_first_copy(unstarted: LocalPostgreSQL) -> None:
    """Check that the first member acknowledges no commit until a replica has a copy of the data.

    The first member restarts during ``initdb``. After its next restart, it needs the vote of a member without data.
    """
    first, *others = unstarted.clusters
    with dropped([each.member for each in others], [first.member], PORT):
        unstarted.start_members()
        wait_until((first.member.find_volume("data") / "pgroot/data/global/pg_control").exists, "initdb", pause=0.01)
        restart(first.member)
        wait_until(lambda: "initialized a new cluster" in first.read_log(), "the first member")
        wait_until(lambda: first.await_role("primary").number == 1, "its vote")
        assert "CREATE TABLE" not in first.run("sh", "-c", "timeout -s KILL 3 psql -c 'CREATE TABLE alone ()'; true")
        assert first.query("SELECT query FROM pg_stat_activity WHERE wait_event = 'SyncRep'") == "CREATE TABLE alone ()"
        restart(first.member)
        wait_until(lambda: "selected new timeline ID: 2" in first.read_log(), "its election")
    unstarted.await_healthy()[0].query("CREATE TABLE together ()")


def test_first_answer_of_a_guard_is_true(unstarted: LocalPostgreSQL, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a guard on an empty volume reports the role ``empty`` from its very first answer.

    A member that hears of data on another volume does not count as new, so after a wrong answer no database would ever
    be created.
    """
    member = unstarted.clusters[0].member
    member.start()
    (patroni,) = wait_for(lambda: member.network.list_processes("patroni"))
    monkeypatch.setattr(peers, "GUARD_SOCKET", Path(f"/proc/{patroni}/root{GUARD_SOCKET}"))
    for _start in range(10):
        state = wait_for(lambda: peers.ask_own_guard()[0], pause=0.0002)
        assert state and state.role == EMPTY
        kill(member, "guard")


def test_member_restarts_between_its_copy_and_its_first_start(database: LocalPostgreSQL) -> None:
    """Check that no row is lost if a member restarts after it has copied the data, and the primary is then lost.

    The copied data looks like that of a primary that has crashed. A recovery as a primary would put the member's
    position ahead of all commits.
    """
    old, copied, latest = database.await_healthy()
    data = copied.member.find_volume("data") / "pgroot/data"
    wipe_disk(copied.member)
    wait_until((data / "global/pg_control").exists, "the copy", pause=0.005)
    copied.member.stop()
    with ExitStack() as lost:
        with dropped([copied.member], [old.member], PORT):
            copied.member.start()
            copied.await_role("standby")
            database.await_writes(old)
            lost.enter_context(cut_off(database, old))
        database.await_writes(copied, latest)
    database.check_rows()


def list_first(path: Path) -> None:
    """Rename files until this file is the first one that a program gets when it reads the folder.

    A file system lists the files in the order of their last renaming, or in the opposite order.
    """
    for entries in ([path], [each for each in path.parent.iterdir() if each != path]):
        if next(path.parent.iterdir()) != path:
            for each in entries:
                each.rename(path.with_name("renamed")).rename(each)
    assert next(path.parent.iterdir()) == path


def test_voter_hangs_in_its_replay_and_has_an_unwritten_segment(database: LocalPostgreSQL) -> None:
    """Check that a replica that lags does not win while the only voter with the last commits hangs in its replay.

    The voter seems to wait for WAL. It also has a segment file full of zeros, over which ``pg_waldump`` stumbles.
    """
    old, behind, latest = database.await_healthy()
    waits = "SELECT wait_event = 'RecoveryWalStream' FROM pg_stat_activity WHERE backend_type = 'startup'"
    with ExitStack() as lost, ExitStack() as hung:

        def hangs_while_it_waits() -> bool:
            hung.close()
            hung.enter_context(frozen_child(latest.member, "startup"))
            return latest.query(waits) == "t"

        wait_until(hangs_while_it_waits)
        wal = latest.member.find_volume("data") / "pgroot/data/pg_wal"
        with frozen(latest.member, "guard"), frozen_child(latest.member, "walreceiver"):
            unwritten = wal / f"{1:08X}{255:08X}{0:08X}"
            unwritten.write_bytes(bytes(2**24))
            lost.callback(unwritten.unlink, missing_ok=True)
            list_first(unwritten)
        database.await_writes(old)
        # The member that lags passes the leader key on so soon that a look at etcd could miss it.
        count_candidacies = behind.watch_log(f"voting for {behind.member.name}")
        with dropped([old.member], [behind.member]):
            database.await_writes(old)
            lost.enter_context(cut_off(database, old))
        wait_until(count_candidacies, "it stands")
        database.check_no_writes(4)
        hung.close()
        database.await_writes(behind, latest)
    database.check_rows()


def test_patroni_deletes_the_data_in_one_step(database: LocalPostgreSQL) -> None:
    """Check that Patroni only removes the symbolic link to the data before it makes a new copy of the data.

    A member with half of its data could start, and vote. Patroni does not document that it only removes the symbolic
    link.
    """
    copied = database.await_healthy()[1]
    folder, count_copies = copied.member.find_volume("data") / "pgroot", copied.watch_log(COPIED)
    with frozen(copied.member, "guard"):
        copied.run("rm", str(COPY_PASSWORD))  # so that pg_basebackup does not begin
        before = {*folder.glob("files/base/*/PG_VERSION")}
        count_attempts = copied.watch_log("not run: the guard knows no")
        request_new_copy(copied)
        wait_until(count_attempts, "the attempt to copy")
        assert before and {*folder.glob("files/base/*/PG_VERSION")} == before and not (folder / "data").exists()
    wait_until(count_copies, "a new copy")
    database.check_rows()


def test_member_that_went_on_alone_is_given_up_and_returns(unstarted: LocalPostgreSQL) -> None:
    """Check that a member that went on alone and was then given up returns as a replica of its successor.

    It has more WAL than the member that went on alone after it, and both began on the same timeline.
    """
    database = unstarted
    database.start()
    wiped, first, second = database.await_healthy()
    writers = ExitStack()
    writers.enter_context(without_writers(database))
    database.check_rows()
    with stopped(wiped.member, second.member):
        go_on_alone(database, read_offer(database))
        for _segment in range(3):
            first.run("psql", "-c", "CHECKPOINT", "-c", "SELECT pg_switch_wal()")
        first.member.stop()
        empty_volume(wiped.member)
    go_on_alone(database, read_offer(database))
    writers.close()
    database.await_writes(wiped, second)
    first.member.start()
    assert database.await_healthy()[0] is second
    with stopped(second.member):
        database.await_writes(wiped, first)
    database.check_rows()
