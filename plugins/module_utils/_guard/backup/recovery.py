# Private to this collection.
# pylint: disable=ansible-bad-function  # this runs in a Pod, which has no run_command of Ansible
"""Restore an archive into the volume, with a server that nobody else can reach and that never archives.

Run as a program, this is the command with which Patroni creates a new database from a backup.
"""

from __future__ import annotations

import json
import os
import re
import secrets
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from itertools import chain
from pathlib import Path
from typing import Any, NamedTuple

from ..files import delete_data, link_data, write_file
from ..places import FILES, INVALID_DATABASE, OUTSIDERS, RESTORE_RESULT, RESTORE_SOURCE, read_run
from ..wal_files import WalError, format_lsn
from .archive import Archive, Base, Source, UnreachableError, describe_time
from .stop_point import find_stop_point
from .store import Store, StoreError, decompress
from .wal import PLAN, REACHED

_PARAMETERS = {
    "listen_addresses": "",
    "archive_mode": "off",
    "hot_standby": "off",
    "recovery_target_action": "promote",
    "max_wal_size": "128MB",
    "max_logical_replication_workers": "0",  # a subscription would take changes away from the original
    "autovacuum": "off",
    # These limits are high enough for all that the restored data may have.
    "max_prepared_transactions": "1000",
    "max_replication_slots": "1000",
}
_OF_THE_ORIGINAL = ("standby.signal", "patroni.dynamic.json", "backup_manifest")
_OWN_LINES = re.compile(
    r"(?im)^(synchronous_standby_names|archive_\w+|primary_\w+|restore_command|recovery_\w+"
    r"|default_transaction_read_only) .*\n"
)
_MOST_STARTS = 2
_PADDING = bytes(1024)  # pg_basebackup 14 leaves it out after the last file, and not each tar accepts that
# A team can put any bytes into the name of a database or of a prepared transaction, and psql does not print them all.
_PREPARED = "SELECT json_agg(json_build_array(database, encode(textsend(gid), 'hex'))) FROM pg_prepared_xacts"
# This is only for restored data that is thrown away. The SQL databases of initdb have IDs below 16384.
_MAKE_PLAIN = """
UPDATE pg_database SET datname = '{prefix}' || oid, datallowconn = true WHERE oid >= 16384;
DELETE FROM pg_db_role_setting
"""
_LAST_COMMIT = "SELECT extract(epoch FROM pg_last_xact_replay_timestamp())"
_DATABASES = f"""
SELECT json_agg(json_build_array(
    oid, datname, datconnlimit = {INVALID_DATABASE} OR (pg_stat_file('base/' || oid, true)).isdir IS NULL, datallowconn)
  ORDER BY datname)
FROM pg_database
"""  # noqa: S608 - a constant


class RecoveryError(Exception):
    """Report that a restore or its check has failed, so the data in the volume must not be used."""


class RestoredDatabase(NamedTuple):
    """Describe one SQL database in the restored data."""

    oid: str
    name: str
    is_half_dropped: bool  # DROP DATABASE had begun to delete its files, and had not committed
    takes_connections: bool


class Recovered(NamedTuple):
    """Describe the result of a restore: the time of its last commit, and its SQL databases."""

    last_commit: float | None  # seconds since the epoch. None if that commit is in the base backup
    databases: Sequence[RestoredDatabase]


def _run(*command: str | Path, database: str = "postgres") -> str:
    """Run a program of PostgreSQL as the superuser and return its output, or raise RecoveryError if it fails.

    ``command`` is the program and its arguments. ``database`` is the SQL database to which it connects by default.
    """
    options = "-c default_transaction_read_only=off -c statement_timeout=0 -c search_path=pg_catalog"
    variables = {**os.environ, "PGUSER": "postgres", "PGDATABASE": database, "PGOPTIONS": options, "LC_ALL": "C"}
    done = subprocess.run(command, env=variables, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode:
        raise RecoveryError(f"{command[0]}: {' '.join((done.stdout + done.stderr).split())[:250]}")
    return done.stdout.strip()


def _query(socket: Path, statement: str, database: str = "postgres") -> str:
    """Run a statement with psql in the server whose socket is in this folder, and return the bare output."""
    return _run("psql", f"--host={socket}", "-XAtc", statement, database=database)


def _list_databases(socket: Path) -> list[RestoredDatabase]:
    """Return the SQL databases of the restored server, in the order of their names."""
    return [RestoredDatabase(*row) for row in json.loads(_query(socket, _DATABASES))]


def _unpack(store: Store, path: str) -> None:
    """Replace the data in the volume by the base backup with this path, and verify it with pg_verifybackup.

    The files that only apply to the original member, such as ``standby.signal``, are deleted. The data gets no symbolic
    link. Raises RecoveryError and StoreError.
    """
    delete_data()
    FILES.mkdir(0o700)
    with suppress(BrokenPipeError), subprocess.Popen(["tar", "-x", "-C", FILES], stdin=subprocess.PIPE) as tar:
        for chunk in chain(decompress(store.download(path)), [_PADDING]):
            if tar.stdin:
                tar.stdin.write(chunk)
    if tar.returncode:
        raise RecoveryError("cannot unpack the base backup. The volume may be too small")
    FILES.chmod(0o700)
    _run("pg_verifybackup", FILES)
    for name in _OF_THE_ORIGINAL:
        (FILES / name).unlink(missing_ok=True)


def _configure(folder: Path, timeline: int, stop: int | None) -> None:
    """Write the files ``conf`` and ``hba`` of the recovering server into ``folder``, and create ``recovery.signal``.

    The server will recover up to ``timeline``, and only listen on a socket in ``folder``. ``stop`` is the LSN before
    which all WAL records are replayed, or None for the end of the WAL.
    """
    parameters = {
        **_PARAMETERS,
        "unix_socket_directories": str(folder),
        "hba_file": str(folder / "hba"),
        "restore_command": f"python3 -m {__package__}.wal fetch {folder} %f %p",
        "recovery_target_timeline": str(timeline),
    }
    if int((FILES / "PG_VERSION").read_text()) >= 18:  # before, max_replication_slots was their limit too
        parameters["max_active_replication_origins"] = "1000"
    if stop is not None:
        parameters |= {"recovery_target_lsn": format_lsn(stop), "recovery_target_inclusive": "off"}
    (folder / "conf").write_text("".join(f"{name} = '{value}'\n" for name, value in parameters.items()))
    (folder / "hba").write_text("local all all trust\n")
    (FILES / "recovery.signal").touch()


def _explain(log: str) -> str:
    """Return the first error in a log of PostgreSQL, or a general sentence if the log has none."""
    errors = re.findall(r"(?:ERROR|FATAL|PANIC):  (.*)", log)
    return errors[0] if errors else "PostgreSQL has ended"


@contextmanager
def _run_server(folder: Path) -> Iterator[None]:
    """Start PostgreSQL on the restored data, run the block when it has recovered, and stop the server again.

    ``folder`` has the configuration that ``_configure`` has written, and gets the server's socket and log. This server
    ignores what ALTER SYSTEM has set. After a success, those settings are written back, without the settings for
    replication, archiving, recovery and read-only transactions. Raises RecoveryError if the server ends before it has
    recovered, or does not stop cleanly.
    """
    automatic = FILES / "postgresql.auto.conf"
    log = folder / "log"
    of_people = _OWN_LINES.sub("", automatic.read_text())
    automatic.write_text("")
    command = ["postgres", "-D", str(FILES), f"--config-file={folder / 'conf'}"]
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as server:
        try:
            while read_run()[1] != "ready":
                if server.poll() is not None:
                    raise RecoveryError(_explain(log.read_text(errors="replace")))
                time.sleep(0.05)
            yield
        finally:
            server.send_signal(signal.SIGINT)
    if server.returncode:
        raise RecoveryError(_explain(log.read_text(errors="replace")))
    write_file(automatic, of_people)


def _unpack_any(store: Store, bases: Sequence[Base]) -> Base:
    """Replace the data in the volume by the first of these base backups that is not damaged, and return that backup.

    If all fail, the RecoveryError or StoreError of the last one is raised.
    """
    for base in bases[:-1]:
        try:
            _unpack(store, base.tar)
        except (RecoveryError, StoreError) as problem:
            sys.stderr.write(f"trying an earlier base backup than {base.tar}: {problem}\n")
        else:
            return base
    _unpack(store, bases[-1].tar)
    return bases[-1]


def _find_stop(source: Source, archive: Archive, base: Base) -> int | None:
    """Return the LSN before which a restore to the time ``source.target`` stops, or None if it replays all WAL.

    If the restore does not replay all WAL, this deletes the data in the volume, and downloads the WAL after ``base``
    there to search it. Raises RecoveryError if that time cannot be reached, and StoreError.
    """
    if source.is_to_last or source.target is None:
        return None
    delete_data()
    (FILES / "pg_wal").mkdir(parents=True)
    try:
        return find_stop_point(source, archive, base, source.target)
    except (UnreachableError, WalError) as problem:
        raise RecoveryError(str(problem)) from problem


def recover(source: Source, finish: Callable[[Path], object], spare: int = 0) -> Recovered:
    """Replace the data in the volume by a restore of this source, and return its last commit and SQL databases.

    ``finish`` is called while the restored server runs, with the folder of its socket. ``spare`` is how many earlier
    base backups may be tried if the chosen backup is damaged. Afterwards the server is stopped, and the data has no
    symbolic link yet. Raises RecoveryError and StoreError.
    """
    store = Store(source.archive)
    archive = store.go_back(store.read_archive(), source.target)
    base = next((each for each in archive.bases if each.mark == source.mark), None)
    if base is None or archive.find_last(base) < source.last:
        raise RecoveryError("files of the archive have been deleted since it was listed")
    stop = _find_stop(source, archive, base)
    earlier = [each for each in reversed(archive.bases) if each < base and archive.find_last(each) >= source.last]
    base = _unpack_any(store, [base, *earlier[:spare]])
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        files = archive.list_files(base, source.last)
        (folder / PLAN).write_text(json.dumps({"archive": source.archive, "files": files, "last": source.last}))
        _configure(folder, archive.timeline, stop)
        with _run_server(folder):
            last_commit = float(_query(folder, _LAST_COMMIT) or 0)
            # PostgreSQL takes a record that it cannot read as the end of the WAL.
            if source.is_to_last and not (folder / REACHED).exists():
                raise RecoveryError(f"the WAL is damaged after {describe_time(last_commit or base.ended)}")
            if stop and source.target and last_commit > source.target:
                raise RecoveryError("the base backup has later commits, because the clock of its member was behind")
            databases = _list_databases(folder)
            finish(folder)
    return Recovered(last_commit or None, databases)


def _check_all(socket: Path) -> None:
    """Roll back all prepared transactions, and run pg_amcheck on all SQL databases of the restored server.

    The extension ``amcheck`` is first dropped with all that depends on it. SQL databases that take no connections are
    not checked. Raises RecoveryError for damage.
    """
    for database, name in json.loads(_query(socket, _PREPARED) or "[]"):  # pg_amcheck would wait for their locks
        escaped = re.sub("(..)", r"\\x\1", name)
        _query(socket, f"ROLLBACK PREPARED E'{escaped}'", database)
    # In another schema than pg_catalog, the owner of the database could have a function that pg_amcheck would call.
    for each in _list_databases(socket):
        if each.takes_connections and not each.is_half_dropped:
            _query(socket, "DROP EXTENSION IF EXISTS amcheck CASCADE", each.name)
    _run("pg_amcheck", f"--host={socket}", "--all", "--install-missing=pg_catalog", "--heapallindexed")


def check_data(socket: Path) -> None:
    """Check all tables and indexes of a restored server with pg_amcheck, and raise RecoveryError for damage.

    The data must be thrown away afterwards, because the SQL databases first lose the names and the settings that their
    owners have given them. ``socket`` is the folder with the server's socket.
    """
    prefix = f"d{secrets.token_hex(4)}_"
    names = {f"{prefix}{each.oid}": each.name for each in _list_databases(socket)}
    _query(socket, _MAKE_PLAIN.format(prefix=prefix))
    try:
        _check_all(socket)
    except RecoveryError as problem:
        raise RecoveryError(re.sub(rf"{prefix}\d+", lambda found: names.get(found[0], ""), str(problem))) from problem


def _prepare_roles(socket: Path) -> None:
    """Remove the restored passwords of postgres, the pooler and the exporter, and make sure postgres can write.

    ``socket`` is the folder with the restored server's socket. ``site`` sets the passwords of the new Secret later.
    Patroni must write, also if a person had stopped all writes.
    """
    if _query(socket, "SELECT 1 FROM pg_db_role_setting WHERE setconfig::text LIKE '%default_transaction_read_only%'"):
        _query(socket, "ALTER ROLE postgres IN DATABASE postgres SET default_transaction_read_only = off")
    for role in OUTSIDERS:
        if _query(socket, f"SELECT to_regrole('{role}')"):
            _query(socket, f"ALTER ROLE {role} PASSWORD NULL")


def _read_state() -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the playbook's request for a restore, and the saved result of the same attempt, or ``{}`` for that.

    The request has ``source``, ``accepted`` and ``attempt``. The result has ``error`` after a failure, and otherwise
    ``last_commit``, ``databases`` and ``count``.
    """
    request = json.loads(RESTORE_SOURCE.read_text())
    result = json.loads(RESTORE_RESULT.read_text()) if RESTORE_RESULT.exists() else {}
    return request, result if result.get("attempt") == request["attempt"] else {}


def _require_whole(databases: Sequence[RestoredDatabase], accepted: Collection[str]) -> None:
    """Raise RecoveryError if a restored SQL database is half dropped, unless its risk is in ``accepted``.

    That happens if the time of the restore lies within a DROP DATABASE. The risk is ``postgresql.half_dropped=OID``.
    """
    for each in databases:
        risk = f"postgresql.half_dropped={each.oid}"
        if each.is_half_dropped and risk not in accepted:
            raise RecoveryError(
                f"at that time, DROP DATABASE had already begun to delete {each.name}. If you do not need that "
                f"database, add {risk} to kubeblocks_accept_once"
            )


def _restore(source: Source, accepted: Collection[str], count: int) -> dict[str, Any]:
    """Replace the data in the volume by a restore of this source for Patroni, and return the result to save.

    After a success, the data has its symbolic link, and the result has ``last_commit``, ``databases`` and ``count``,
    which is one higher. After a failure, the data is deleted, and the result only has the message ``error``.

    ``accepted`` are the IDs of the accepted risks. ``count`` is how often the restore has already worked in this
    attempt, after which Patroni has given the data up. From 2 on, the restore fails at once.
    """
    try:
        if count >= _MOST_STARTS:
            raise RecoveryError("Patroni cannot start with the restored data. The log of the first member says why")
        recovered = recover(source, _prepare_roles, spare=2)
        if source.target is not None:
            _require_whole(recovered.databases, accepted)
        link_data()
    except (RecoveryError, StoreError, OSError) as problem:
        sys.stderr.write(f"cannot restore: {problem}\n")
        delete_data()
        return {"error": str(problem)}
    return {**recovered._asdict(), "count": count + 1}


def main() -> int:
    """Restore the backup that the playbook has requested, save the result on the volume, and return 0 or 1.

    If this attempt has failed before, the program first waits for the next run of the playbook, because each try would
    download everything again.
    """
    request, earlier = _read_state()
    while "error" in earlier:
        time.sleep(1)
        request, earlier = _read_state()
    result = _restore(Source(*request["source"]), request["accepted"], earlier.get("count", 0))
    write_file(RESTORE_RESULT, json.dumps({**result, "attempt": request["attempt"]}))
    return int("error" in result)


if __name__ == "__main__":
    raise SystemExit(main())
