"""Back up a PostgreSQL of plain processes, and check what can be restored from its backups."""

import json
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard import places
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.backup import backup_commands, recovery
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import probe_pod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import backups
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import inspect_member
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.restore import choose_source
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.backups import (
    check_backups,
    describe_backups,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import Report
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import make_command
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import POSTGRESQL
from helpers.containers import Pod
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL, make_postgresql
from helpers.s3_store import S3Store
from helpers.waiting import TIMEOUT, wait_until
from helpers.written_rows import LIST_KEYS, NAMESPACE, Row
from lab.build.postgresql import RCLONE_IMAGE

_STORE, _TEMPORARY = 99, 98  # the last numbers of the addresses of the store and of the temporary Pod
_ADDRESS = f"10.99.0.{_STORE}"
_PLAIN = "-c ssl=off -c archive_mode=off -c listen_addresses= -c synchronous_standby_names="


def make_store(folder: Path) -> S3Store:
    """Return a store below this folder, with an address in the network of the local Pods, without starting it."""
    return S3Store(folder / "store", _ADDRESS)


class Backups:
    """Take, inspect and restore the backups of a ``LocalPostgreSQL``.

    The constructor starts ``pod``, a temporary Pod like the one that the playbooks make. Restores happen in that Pod,
    and leave the members alone.
    """

    def __init__(self, database: LocalPostgreSQL, store: S3Store) -> None:
        self.database, self.store = database, store
        job = probe_pod._make_job(backups._make_pod(NAMESPACE, database.setup, 36000, has_volume=True), "probe", 0)
        body = {"metadata": {"namespace": NAMESPACE, "name": "probe"}, "spec": job["spec"]["template"]["spec"]}
        client: Any = Pod(database.folder, "k8s-1", database.etcd.switch.add_network(_TEMPORARY), body, [])
        self.pod: Pod = client
        self.pod.start()
        self.commands = backups.Commands(client, (NAMESPACE, "probe", probe_pod.PROBE_CONTAINER))
        wait_until(lambda: self.pod.containers["probe"].execute(["true"], TIMEOUT, ""))
        self.use()

    def use(self, **changed: Any) -> None:
        """Give the temporary Pod its files for the store, with these changes to the module's option ``backup``.

        ``changed`` can also have ``key``, which replaces the key that encrypts the backups.
        """
        self.run(*backups._UNPACK, stdin=backups._pack(self.database.make_store_settings(**changed)))

    def run(self, *command: str, stdin: str = "") -> str:
        """Run a command in the temporary Pod, and return its output, or fail if the command fails."""
        code, output = self.pod.execute(NAMESPACE, "probe", probe_pod.PROBE_CONTAINER, command, TIMEOUT, stdin)
        assert code == 0, output
        return output.strip()

    def list_files(self, pattern: str) -> list[Path]:
        """Return the files in the database's archive that match a glob pattern, such as ``done/*``."""
        return self.store.list_files(f"{self.database.archive}/{pattern}")

    def await_base(self, count: int = 1) -> None:
        """Wait until the database's archive has at least so many complete base backups."""
        wait_until(lambda: len(self.list_files("done/*")) >= count, "a base backup")

    def take(self, cluster: LocalCluster) -> dict[str, Any]:
        """Take a base backup in the member of this cluster.

        Returns the answer of the member, with the ``name`` of the backup and with what has ``expired``.
        """
        client = self.database.clients[cluster.context]
        return backups.Commands(client, (NAMESPACE, cluster.member.name, POSTGRESQL)).run(backup_commands.take)

    def end_segment(self, primary: LocalCluster) -> str:
        """Make the primary switch to a new WAL segment, and return the name of the segment that has ended."""
        primary.query("SELECT pg_current_xact_id()")
        return primary.query("SELECT pg_walfile_name(pg_switch_wal() - 1)")

    def archive_segment(self, primary: LocalCluster) -> str:
        """End the primary's WAL segment, wait until the store has the segment, and return its name."""
        name = self.end_segment(primary)
        wait_until(lambda: self.list_files(f"wal/{name}/*"), f"{name} in the store")
        return name

    @contextmanager
    def without_segment(self, name: str) -> Iterator[None]:
        """Take all copies of this WAL segment out of the store until the block ends."""
        (folder,) = {path.parent for path in self.list_files(f"wal/{name}/*")}
        aside = folder.rename(self.store.folder / "aside")
        yield
        aside.rename(folder)

    @contextmanager
    def out_of_reach(self, *clusters: LocalCluster) -> Iterator[None]:
        """Drop the packets from the members of these clusters to the store until the block ends."""
        rule = ["OUTPUT", "--destination", _ADDRESS, "--jump", "DROP"]
        with ExitStack() as stack:
            for each in clusters:
                each.member.network.run("iptables", "--wait", "--append", *rule)
                stack.callback(each.member.network.run, "iptables", "--wait", "--delete", *rule)
            yield

    def read_status(self) -> tuple[list[str], list[str]]:
        """Return what status says about the backups: its failures, and its other lines.

        Members that give no state are left out.
        """
        members = {}
        for each in self.database.clusters:
            state = inspect_member(self.database.clients[each.context], NAMESPACE, each.member.name, 10)
            if state and isinstance(state["report"], Report) and state["report"].archiving:
                members[each.member.name] = state["report"].archiving
        findings = check_backups(self.database.database.key, members)
        failures = [each.advice for each in findings if each.severity == Severity.FAIL]
        others = [each.advice for each in findings if each.severity != Severity.FAIL]
        return failures, [describe_backups(members), *others]

    def choose(self, target: float | None = None, backup: str = "latest", *accept: str) -> dict[str, Any]:
        """Choose what to restore as the playbook restore does, and return the field ``restore`` of a setup.

        ``target`` is the time to restore, in seconds since the epoch, or None for the end of the archive. Raises
        ModuleError if no backup reaches the target.
        """
        time = "" if target is None else datetime.fromtimestamp(target, UTC).isoformat()
        request, database = {"origin": "db", "backup": backup, "target_time": time}, self.database
        options = {**database.options, "restore": request, "accept": accept}
        return database.call(lambda module: choose_source(module, database.clients, self.commands), **options)

    def recover(self, restore: dict[str, Any]) -> dict[str, Any]:
        """Restore the data in the temporary Pod, with the command that the first member would run.

        ``restore`` is a result of ``choose``. Returns the result that the command has written, which has the key
        ``error`` after a failure.
        """
        self.run("sh", "-c", f"mkdir -p {places.SETTINGS}; cat >{places.RESTORE_SOURCE}", stdin=json.dumps(restore))
        self.run("sh", "-c", f"{' '.join(make_command(recovery))}; true")
        return dict(json.loads(self.run("cat", str(places.RESTORE_RESULT))))

    def restore(self, target: float | None = None, statement: str = LIST_KEYS, name: str = "postgres") -> str:
        """Restore a backup in the temporary Pod, and return what the restored data answers to a SQL statement.

        ``target`` is the time to restore, in seconds since the epoch, or None for the end of the archive. ``name`` is
        the SQL database to ask. By default, the answer has the keys of the writers' rows.
        """
        result = self.recover(self.choose(target))
        assert "error" not in result, result
        self.run("sh", "-c", f"pg_ctl start -sD {places.DATA} -l {places.VOLUME}/log -o '{_PLAIN}'")
        try:
            return self.run("psql", f"--host={places.TEMPORARY}", "-XAtc", statement, name)
        finally:
            self.run("pg_ctl", "stop", "-sD", str(places.DATA), "--mode=immediate")

    def check_end(self) -> None:
        """Check that a restore to the end of the archive has all rows that have been acknowledged by now."""
        rows = self.database.read_rows()
        assert rows
        assert {row.key for row in rows} <= {*self.restore().split()}


def check_rows_until(target: float, rows: Sequence[Row], keys: str) -> None:
    """Check that restored data has each row acknowledged before ``target``, and no row sent after it.

    ``target`` is in seconds since the epoch, and ``keys`` is the answer of the restored data to ``LIST_KEYS``. There
    must be rows on both sides of the target.
    """
    earlier, later = {row.key for row in rows if row.ended < target}, {row.key for row in rows if row.began > target}
    assert earlier and later
    assert (earlier - {*keys.split()}, later & {*keys.split()}) == (set(), set())


@contextmanager
def make_archived(folder: Path, store: S3Store, keep_days: float = 0, **options: Any) -> Iterator[Backups]:
    """Make a PostgreSQL with backups to this store, and yield its ``Backups``.

    The store serves during the block. As with ``make_postgresql``, the members do not run yet. The hour of the daily
    backup is twelve hours away.
    """
    folder.mkdir(exist_ok=True)
    hour = (datetime.now(UTC).hour + 12) % 24
    backup = {"s3": store.options, "keep_days": keep_days, "hour": hour, "image": RCLONE_IMAGE.reference}
    with (
        make_postgresql(folder, backup=backup, **options) as database,
        store.serving(database.etcd.switch.add_network(_STORE).enter),
    ):
        archived = Backups(database, store)
        try:
            yield archived
        finally:
            archived.pod.delete()


@contextmanager
def run_archived(folder: Path, **options: Any) -> Iterator[Backups]:
    """Start a PostgreSQL with a new store, and yield its ``Backups``.

    The block begins when the writers write, and the schedule has taken a base backup.
    """
    with make_archived(folder, make_store(folder), **options) as archived:
        archived.database.start()
        archived.await_base()
        yield archived
