"""Check that a restore from an archive whose database is gone gives all that was asked for, or nothing."""

import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import places
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup import backup_commands
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.backups import CommandError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.backups import parse_target_time
from helpers.local_backups import Backups, check_rows_until, run_archived
from helpers.playbooks import ROOT
from helpers.s3_store import CREDENTIALS, KEY
from helpers.teams import LIST_SUPERUSERS, Teams, make_traps
from helpers.written_rows import LIST_KEYS, Row

pytestmark = pytest.mark.usefixtures("quiet_machine")

# This program damages a WAL segment in the store, and gives the file the name that fits its new content.
DAMAGE_RECORDS = Path(__file__).with_name("damage_records.py").read_text()


class Gone(NamedTuple):
    """Describe the archive of a PostgreSQL whose members have been stopped.

    The SQL database of a hostile owner was dropped right after the second of the ``times``.
    """

    backups: Backups
    segments: list[str]  # the names of three WAL segments after the base backup
    times: list[float]  # one time within each of these segments, in seconds since the epoch
    rows: list[Row]  # acknowledged rows, all of which are in the archive


@pytest.fixture(scope="module", params=[18, 14])
def ended(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Gone]:
    """Yield the archive of a PostgreSQL 18 or 14 that has archived three segments with rows, and has then stopped."""
    with run_archived(tmp_path_factory.mktemp("gone"), version=request.param) as backups:
        database, segments, times = backups.database, [], []
        primary = database.await_healthy()[0]
        backups.archive_segment(primary)
        time.sleep(2)  # the end of a base backup is rounded up
        teams = Teams(database)
        teams.declare([{"name": "shop", "owner": "shop"}])
        teams.run("shop", "shop", make_traps("traps"))
        for number in range(3):
            times.append(time.time())
            if number == 1:
                teams.run("postgres", "postgres", "DROP DATABASE shop")
            database.await_writes()
            rows = database.read_rows()
            segments.append(backups.archive_segment(primary))
        for each in database.clusters:
            for pod in (each.writer, each.proxy, each.member):
                pod.stop()
        yield Gone(backups, segments, times, rows)


@pytest.fixture
def gone(ended: Gone, tmp_path: Path) -> Iterator[Gone]:
    """Yield the shared archive to a test that may change the store, and undo the changes afterwards."""
    bucket = ended.backups.store.bucket
    subprocess.run(["cp", "--archive", str(bucket / "prod"), str(tmp_path)], check=True)
    yield ended
    subprocess.run(["rm", "-r", str(bucket / "prod")], check=True)
    subprocess.run(["cp", "--archive", str(tmp_path / "prod"), str(bucket)], check=True)
    ended.backups.use()


def check_fails(backups: Backups, restore: dict[str, Any], message: str) -> None:
    """Check that this restore fails with an error that matches the pattern ``message``, and leaves no data behind."""
    assert re.search(message, backups.recover(restore).get("error", ""))
    assert backups.run("ls", "-A", str(places.DATA.parent)) == ""


def flip_byte(path: Path) -> None:
    """Flip one bit in the middle of this file."""
    with path.open("r+b") as file:
        file.seek(path.stat().st_size // 2)
        byte = file.read(1)[0]
        file.seek(-1, 1)
        file.write(bytes([byte ^ 1]))


def test_each_time_and_the_end(gone: Gone) -> None:
    for target in gone.times:
        check_rows_until(target, gone.rows, gone.backups.restore(target))
    assert {row.key for row in gone.rows} <= {*gone.backups.restore().split()}


def test_all_objects_are_in_its_own_folder(gone: Gone) -> None:
    """Check that all objects are in the database's archive, and that each WAL file has the name of its member.

    This could go wrong because Patroni removes its own variables from the environment of PostgreSQL.
    """
    assert gone.backups.store.list_files() == gone.backups.list_files("**/*")
    assert all("_db-postgresql-" in path.name for path in gone.backups.list_files("wal/*/*"))


def test_hole(gone: Gone) -> None:
    planned = gone.backups.choose()
    for path in gone.backups.list_files(f"wal/{gone.segments[1]}/*"):
        path.unlink()
    check_fails(gone.backups, planned, "deleted since it was listed")
    with pytest.raises(ModuleError, match=r"(?s)a hole after its last base backup.*FROM.*a hole") as refusal:
        gone.backups.choose()
    keys = gone.backups.restore(parse_target_time(re.findall(r"(?m)(\S+) +a hole$", str(refusal.value))[0]))
    assert {row.key for row in gone.rows if row.ended < gone.times[0]} < {*keys.split()}
    with pytest.raises(ModuleError, match="no backup reaches"):
        gone.backups.choose(gone.times[2] + 2)
    check_rows_until(gone.times[0], gone.rows, gone.backups.restore(gone.times[0]))


@pytest.mark.parametrize("kind", ["base", "wal"])
def test_damaged_file(gone: Gone, kind: str) -> None:
    for path in gone.backups.list_files("base/*" if kind == "base" else f"wal/{gone.segments[1]}/*"):
        flip_byte(path)
    check_fails(gone.backups, gone.backups.choose(), "damaged")


def test_base_backup_is_cut_short(gone: Gone) -> None:
    """Check that a restore fails if the base backup ends after a whole block of its encryption.

    The encryption does not notice that the following blocks are missing.
    """
    (path,) = gone.backups.list_files("base/*")
    with path.open("r+b") as file:
        file.truncate(32 + 10 * (2**16 + 16))
    check_fails(gone.backups, gone.backups.choose(), "its end is missing")


@pytest.mark.parametrize("segment", [1, 2])
def test_wal_was_damaged_before_it_was_archived(gone: Gone, segment: int) -> None:
    """Check that a restore fails if a segment has the right checksum but a damaged WAL record.

    PostgreSQL itself takes a WAL record that it cannot read as the end of the WAL.
    """
    for name in {path.parent.name for path in gone.backups.list_files("wal/*/*")}:
        for path in gone.backups.list_files(f"wal/{name}/*") if name > gone.segments[2] else ():
            path.unlink()
    gone.backups.run("python3", "-c", DAMAGE_RECORDS, gone.segments[segment])
    check_fails(gone.backups, gone.backups.choose(), "the WAL is damaged")


@contextmanager
def refused(backups: Backups, message: str, **changed: Any) -> Iterator[None]:
    """Change the settings for the store, and check that the block raises an error that matches ``message``.

    The error must show neither the encryption key nor the secret access key. ``changed`` is passed to ``Backups.use``,
    and stays in effect after the block.
    """
    backups.use(**changed)
    with pytest.raises((ModuleError, CommandError), match=message) as refusal:
        yield
    assert KEY not in str(refusal.value) and CREDENTIALS["AWS_SECRET_ACCESS_KEY"] not in str(refusal.value)


def test_wrong_key_bucket_or_ca(gone: Gone, tmp_path: Path) -> None:
    backups, s3 = gone.backups, gone.backups.store.options
    cases: dict[str, dict[str, Any]] = {
        "the key is another one": {"key": "another key, which is long enough"},
        "the bucket other does not exist": {"s3": {**s3, "bucket": "other"}},
        "certificate": {"s3": {**s3, "endpoint_url": s3["endpoint_url"], "ca_cert": tmp_path / "empty"}},
    }
    (tmp_path / "empty").touch()
    for message, changed in cases.items():
        with refused(backups, message, **changed):
            backups.choose()
        with refused(backups, message, **changed):
            backups.commands.run(backup_commands.try_store)


def test_wrong_key_before_the_first_base_backup_has_ended(gone: Gone) -> None:
    backups = gone.backups
    for path in backups.list_files("done/*") + backups.list_files("wal/*.history/*"):
        path.unlink()
    assert backups.commands.run(backup_commands.try_store) == {}
    with refused(backups, "the key is another one", key="another key, which is long enough"):
        backups.commands.run(backup_commands.try_store)


def test_times_that_cannot_be_reached(gone: Gone) -> None:
    for target in (gone.times[0] - 3600, time.time() + 3600):
        with pytest.raises(ModuleError, match=r"(?s)no backup reaches.*its end"):
            gone.backups.choose(target)
    # The last segment of an archive may have been written long after the last commit.
    planned = gone.backups.choose()
    check_fails(
        gone.backups, {**planned, "source": [*planned["source"][:3], time.time(), False]}, "no commit after that time"
    )


def test_data_that_patroni_gives_up_is_not_restored_for_ever(gone: Gone) -> None:
    planned = gone.backups.choose()
    assert ["error" in gone.backups.recover(planned) for _start in range(3)] == [False, False, True]


def test_base_backup_without_its_mark_does_not_count(gone: Gone) -> None:
    (mark,) = gone.backups.list_files("done/*")
    mark.unlink()
    with pytest.raises(ModuleError, match="no base backup"):
        gone.backups.choose()


def test_restore_test_adds_nothing_to_the_archive(gone: Gone) -> None:
    backups, version = gone.backups, gone.backups.database.setup.version
    before = {*backups.store.list_files()}
    assert backups.commands.run(backup_commands.prove, version)["last_commit"] > gone.times[2]
    assert [path.name for path in {*backups.store.list_files()} - before] == ["tested.bin"]
    assert {row.key for row in gone.rows} <= {*backups.restore().split()}
    with pytest.raises(CommandError, match=f"it is of PostgreSQL {version}"):
        backups.commands.run(backup_commands.prove, 17)


def restore_by_hand(backups: Backups, target: float) -> str:
    """Run the steps of "Restore without this collection" in docs/how-to/backup.md, and return their output.

    ``target`` is the time to restore, in seconds since the epoch. The output ends with the keys of the restored rows.
    Fails if a step fails, or if the restored server has another superuser than postgres.
    """
    s3 = backups.store.options
    page = (ROOT / "docs/how-to/backup.md").read_text().partition("## Restore without this collection")[2]
    (_variables, *steps) = re.findall(r"(?s)```shell\n(.*?)```", page)
    ca, folder = places.TEMPORARY / "ca.crt", places.VOLUME / "by-hand"
    backups.run("sh", "-c", f"cat >{ca}; rm -rf {folder}; mkdir {folder}", stdin=Path(s3["ca_cert"]).read_text())
    variables = {"ENDPOINT": s3["endpoint_url"], "FOLDER": f"{s3['bucket']}/prod/postgresql/postgresql/db", "KEY": KEY}
    variables |= {**CREDENTIALS, "RCLONE_CA_CERT": str(ca), "HOME": str(folder), "REGION": s3["region"]}
    variables |= {"TARGET": datetime.fromtimestamp(target, UTC).strftime("%Y-%m-%d %H:%M:%S.%f")}
    superusers = f'test "$(psql -h "$PWD" -XAtc "{LIST_SUPERUSERS}" shop)" = postgres'
    end = [superusers, f'psql -h "$PWD" -XAtc "{LIST_KEYS}"', "pg_ctl stop -sD data"]
    script = "\n".join([f"cd {folder}; PATH=$PATH:{places.RCLONE.parent}", *steps, *end])
    return backups.run("env", *(f"{name}={value}" for name, value in variables.items()), "bash", "-ec", script)


def test_steps_of_the_page_restore_it_by_hand(gone: Gone) -> None:
    before = gone.backups.store.list_files()
    check_rows_until(gone.times[1], gone.rows, restore_by_hand(gone.backups, gone.times[1]))
    assert gone.backups.store.list_files() == before


def test_steps_of_the_page_believe_no_forged_commit(tmp_path: Path) -> None:
    """Check that a restore by hand is not misled by a prepared transaction that is named like a later commit.

    In the output of ``pg_waldump``, the name first stays within the line of its own WAL record, and then begins a new
    line.
    """
    forged = "rmgr: Transaction, tx: 1, lsn: 0/1, prev 0/0, desc: COMMIT 2999-01-01 00:00:00.000000 UTC"
    with run_archived(tmp_path, parameters={"max_prepared_transactions": 1}) as backups:
        teams = Teams(backups.database)
        teams.declare([{"name": "shop", "owner": "shop"}])
        teams.run("shop", "shop", f"BEGIN; PREPARE TRANSACTION '{forged}'; COMMIT PREPARED '{forged}'")
        backups.database.await_writes()
        target = time.time()
        backups.database.await_writes()
        backups.archive_segment(teams.primary)
        check_rows_until(target, backups.database.read_rows(), restore_by_hand(backups, target))
        teams.run("shop", "shop", f"BEGIN; PREPARE TRANSACTION E'\\n{forged}'")
        backups.archive_segment(teams.primary)
        with pytest.raises(AssertionError, match="STOP may be forged"):
            restore_by_hand(backups, target)
