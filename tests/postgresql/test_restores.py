"""Check that a restore gives the rows that were asked for, or fails.

The tests share one PostgreSQL, whose writers are stopped.
"""

import shutil
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup import backup_commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import restore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.backups import (
    describe_databases,
)
from helpers.local_backups import Backups, run_archived
from helpers.local_changes import declare
from helpers.local_faults import cut_off_primary, frozen_child
from helpers.teams import Teams
from helpers.waiting import wait_for, wait_until
from helpers.written_rows import NAMESPACE

# On a new machine, the first of these tests compiles the S3 server.
pytestmark = [pytest.mark.timeout(1500), pytest.mark.xdist_group("restores"), pytest.mark.usefixtures("quiet_machine")]
ORDERS = "CREATE TABLE orders (id serial); INSERT INTO orders SELECT FROM generate_series(1, 1000)"
# This script creates a SQL database and a prepared transaction whose names end with a byte that is not UTF-8. Without
# that byte, they are the names of another SQL database and of no transaction.
ODD_NAMES = r"""
CREATE DATABASE ascii TEMPLATE template0 ENCODING SQL_ASCII LOCALE 'C';
\connect ascii
SELECT format('CREATE DATABASE %I TEMPLATE shop', E'shop\xff') \gexec
BEGIN; CREATE TABLE locked (); PREPARE TRANSACTION E'open\xff';
"""
BULK_LOAD = "BEGIN; CREATE TABLE bulk AS SELECT repeat('x', 1000) FROM generate_series(1, 50000); ROLLBACK"
DELETE = "DELETE FROM orders WHERE id = 1"
LATER_COMMIT = "prev 0/0, desc: COMMIT 2999-01-01 00:00:00.000000 UTC"
# The name of this transaction looks like the end of a commit's line in the output of pg_waldump. It has the position of
# the transaction's own WAL record.
FORGED_NAME = rf"""
BEGIN; SELECT pg_current_xact_id();
SELECT format('lsn: %s, {LATER_COMMIT}', pg_current_wal_insert_lsn()) AS name \gset
PREPARE TRANSACTION :'name'; ROLLBACK PREPARED :'name';
"""


@pytest.fixture(scope="module")
def backups(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Backups]:
    """Yield the backups of a PostgreSQL in which nothing commits but the tests."""
    parameters = {"autovacuum": False, "max_prepared_transactions": 2}
    with run_archived(tmp_path_factory.mktemp("restores"), parameters=parameters) as archived:
        for each in archived.database.clusters:
            each.writer.stop()
        time.sleep(2)  # the end of a base backup is rounded up
        yield archived


@pytest.fixture
def teams(backups: Backups) -> Iterator[Teams]:
    """Yield teams in which the user shop owns the SQL database shop, with 1,000 rows in the table ``orders``."""
    teams = Teams(backups.database)
    teams.declare([{"name": "shop", "owner": "shop", "extensions": ["amcheck"]}])
    teams.run("shop", "shop", ORDERS)
    yield teams
    teams.drop_all()


def test_nothing_commits_between_the_target_and_a_dropped_database(backups: Backups, teams: Teams) -> None:
    """Check that a restore stops before ``DROP DATABASE`` if that is the first commit after the target.

    Whole segments lie between the target and the drop, and two lines in the dump of the WAL only look like later
    commits.
    """
    teams.run("shop", "shop", FORGED_NAME)
    lsn = teams.run("shop", "shop", "SELECT pg_current_wal_insert_lsn()")
    forged = f"rmgr: Transaction len (rec/tot): 34/34, tx: 1, lsn: {lsn}, {LATER_COMMIT}"
    name = f"E'\\n{forged}\\n'"
    teams.run("shop", "shop", f"BEGIN; {DELETE}; PREPARE TRANSACTION {name}")
    teams.run("shop", "shop", f"COMMIT PREPARED {name}")
    target = time.time()
    for _segment in range(2):
        teams.run("postgres", "postgres", "SELECT pg_logical_emit_message(false, '', ''); SELECT pg_switch_wal()")
    next_id = "SELECT pg_snapshot_xmax(pg_current_snapshot())::text::int"
    before = int(teams.primary.query(next_id))
    teams.run("postgres", "postgres", "DROP DATABASE shop WITH (FORCE)")
    assert int(teams.primary.query(next_id)) == before + 1
    assert backups.restore(target, "SELECT count(*) FROM orders", "shop") == "999"


def test_sequence_is_as_it_was_before_setval(backups: Backups, teams: Teams) -> None:
    target = time.time()
    teams.run("shop", "shop", "SELECT setval('orders_id_seq', 1)")
    assert backups.restore(target, "SELECT nextval('orders_id_seq') > 1000", "shop") == "t"


def test_prepared_transaction_keeps_no_password(teams: Teams) -> None:
    """Check that site rolls back a prepared transaction that blocks a new password.

    A prepared transaction that only locks rows of its own team stays.
    """
    teams.run("shop", "shop", "BEGIN; SAVEPOINT s; ALTER ROLE shop PASSWORD 'leaked'; PREPARE TRANSACTION 'it''s'")
    teams.run("shop", "shop", f"BEGIN; {DELETE}; PREPARE TRANSACTION 'orders'")
    assert declare(teams.database, {"shop": "new"}, users=[{"name": "shop"}])[0] == "give user shop a new password"
    assert teams.primary.query("SELECT gid FROM pg_prepared_xacts") == "orders"
    teams.run("shop", "shop", "COMMIT PREPARED 'orders'")


def test_target_lies_within_the_drop(backups: Backups, teams: Teams) -> None:
    """Check that a restore to a time in the middle of ``DROP DATABASE`` fails until a person accepts the loss.

    The drop waits for a checkpoint, while another transaction commits.
    """
    with ThreadPoolExecutor() as pool, frozen_child(teams.primary.member, "checkpointer"):
        pool.submit(teams.run, "postgres", "postgres", "DROP DATABASE shop")
        wait_until(lambda: teams.primary.query("SELECT 1 FROM pg_database WHERE datconnlimit = -2"))
        teams.primary.query("INSERT INTO written VALUES ('during the drop')")
        target = time.time()
    error = backups.recover(backups.choose(target))["error"]
    assert "had already begun to delete shop" in error
    result = backups.recover(backups.choose(target, "latest", error.split()[-3]))
    assert describe_databases(result) == "It has the databases postgres, shop (without data: it was being dropped)"


def test_archive_of_a_rehearsal_is_not_taken(backups: Backups) -> None:
    """Check that a restore takes the database's own archive, although that of a rehearsal was written later.

    A third archive is encrypted with another key. Without the Cluster, a person must name the archive.
    """
    database = backups.database
    own = backups.store.bucket / database.archive
    rehearsal, foreign = own.with_name("db-rehearsal"), own.with_name("db-foreign")
    history = foreign / f"wal/00000002.history/20260101T000000Z_{64 * '0'}_db-postgresql-0.gz.bin"
    history.parent.mkdir(parents=True)
    history.write_bytes(b"RCLONE\0\0" + bytes(200))
    backups.archive_segment(database.await_healthy()[0])
    time.sleep(1)
    shutil.copytree(own, rehearsal, copy_function=shutil.copyfile)
    try:
        assert backups.choose()["source"][0] == database.archive
        with pytest.MonkeyPatch.context() as patch:
            patch.delitem(database.control.objects, cluster_path(NAMESPACE, "db"))
            with pytest.raises(ModuleError, match=r"(?s)3 databases have had this name.*db-foreign .*cannot be decr"):
                backups.choose()
            assert backups.choose(None, database.setup.scope)["source"][0] == database.archive
    finally:
        for folder in (rehearsal, foreign):
            shutil.rmtree(folder)


def test_restore_test_calls_no_function_of_a_team(backups: Backups, teams: Teams) -> None:
    """Check that the restore test calls the function of amcheck, and not a team's function of the same name.

    The team's function fits the arguments better, and would make the restore test fail.
    """
    head = "CREATE FUNCTION bt_index_check(index oid, heapallindexed bool) RETURNS void LANGUAGE plpgsql"
    teams.run("shop", "shop", f"CREATE INDEX ON orders (id); {head} AS $$BEGIN RAISE 'runs as %', user; END$$")
    teams.run("postgres", "postgres", ODD_NAMES)
    backups.archive_segment(teams.primary)
    teams.run("postgres", "ascii", "SELECT format('ROLLBACK PREPARED %L', gid) FROM pg_prepared_xacts \\gexec")
    assert backups.commands.run(backup_commands.prove, 18)["last_commit"]


def test_former_primary_has_archived_more_than_the_new_one(backups: Backups, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a restore follows the new primary, although the former primary has archived more WAL.

    The former primary is cut off during a bulk load, and still reaches the store. At first the other members do not
    reach the store.
    """
    database = backups.database
    former, *others = database.await_healthy()
    former.query("CREATE TABLE notes AS SELECT 'before' AS note")
    before = time.time()
    backups.archive_segment(former)
    former.query("UPDATE notes SET note = note")  # a replica has now confirmed that whole segment
    with cut_off_primary(database, former) as allow_demotion:
        with backups.out_of_reach(*others), monkeypatch.context() as patch:
            former.query(BULK_LOAD)
            primary = wait_for(lambda: [each for each in others if each.is_primary()])[0]
            primary.query("INSERT INTO notes VALUES ('after')")
            after = time.time()
            former.query("BEGIN; DELETE FROM notes; ROLLBACK")
            backups.archive_segment(former)
            allow_demotion()
            patch.setattr(restore, "_ARCHIVE_SECONDS", 5)
            with pytest.raises(ModuleError, match="its latest WAL is not in the store"):
                backups.choose()
            assert "no commit after that time" in backups.recover(backups.choose(after))["error"]
            assert backups.restore(before, "TABLE notes") == "before"
        assert backups.restore(None, "TABLE notes").split() == ["before", "after"]
    database.await_healthy()
