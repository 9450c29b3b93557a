"""Check that backups can be turned on for a running PostgreSQL, and that a dropped table can be restored."""

import base64
import re
import subprocess
import time
from datetime import UTC, datetime

import pytest

from helpers.etcd_repairs import refuse, run, succeed
from helpers.lab_backups import DB, ONLY_POSTGRESQL, read_keys
from helpers.labs import inject_faults
from helpers.local_backups import check_rows_until
from helpers.playbooks import ROOT, kubectl, make_command, make_environment
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    await_writes,
    check_rows,
    query,
    read_rows,
    read_status,
    start_writers,
)
from helpers.s3_store import CREDENTIALS, KEY, S3Store
from helpers.uninstall import delete_databases
from helpers.waiting import wait_for
from lab.faults import Fault
from lab.settings import Lab


def check_no_keys(text: str) -> None:
    """Check that the text has neither the encryption key nor the store's secret access key, plain or in base64."""
    secrets = (KEY, CREDENTIALS["AWS_SECRET_ACCESS_KEY"])
    encoded = [base64.b64encode(each[start:].encode()).decode()[:20] for each in secrets for start in range(3)]
    assert [each for each in (*secrets, *encoded) if each in text] == []


def test_store_that_does_not_work_is_refused(lab: Lab, store: S3Store) -> None:
    output = refuse(lab, "site", *ONLY_POSTGRESQL, "-vvv", postgresql_backup_s3={**store.options, "bucket": "other"})
    assert "nothing of it was written" in output and "[postgresql.store]" in output
    check_no_keys(output)
    assert "db-store" not in kubectl(lab, "k8s-1", "get", "secrets", "-n", NAMESPACE)


def test_backups_are_turned_on(lab: Lab, backups: str) -> None:
    check_no_keys(backups)
    check_rows(lab)
    assert not any(run(lab, "playbooks/site.yml", *ONLY_POSTGRESQL).changed.values())
    check_no_keys(kubectl(lab, "control", "get", "clusters,componentdefinitions,configmaps", "-A", "-o", "json"))
    check_no_keys(kubectl(lab, "k8s-1", "get", "pods,configmaps", "-A", "-o", "json"))


@pytest.mark.usefixtures("backups")
def test_backup_is_proven_without_the_control_plane(lab: Lab) -> None:
    with inject_faults(lab, Fault("control", "api")):
        output = succeed(lab, "backup", "-vvv", **DB, backup_restore_test=True, kubeblocks_request_timeout=5)
    assert re.search(r"_db-postgresql-(\d)\.tar\.gz is complete.*restored and checked in k8s-", output)
    check_no_keys(output)
    assert re.search(
        r"last base backup .* ago, last archived WAL .* ago, last restore test .* ago", succeed(lab, "status")
    )
    assert read_status(lab)["failures"] == []


def kill_restore(lab: Lab, *words: str) -> None:
    """Run the playbook restore with these arguments, and kill it when it begins to wait for the restored data."""
    command, environment = make_command(lab, "playbooks/restore.yml", *words), make_environment(PYTHONUNBUFFERED="1")
    with subprocess.Popen(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True) as restore:
        assert any("has not restored the data" in line for line in restore.stdout or ())
        restore.kill()


@pytest.mark.usefixtures("backups")
def test_dropped_table_is_back(lab: Lab, store: S3Store) -> None:
    await_writes(lab, MEMBERS)
    target = int(time.time()) + 1
    time.sleep(2)
    query(lab, await_leader(lab), "DROP TABLE written")
    text = datetime.fromtimestamp(target, UTC).isoformat()
    assert re.search(r"BACKUP FROM TO THEN db-\w+ 20\S+Z 20\S+Z its end", succeed(lab, "restore", "--check", **DB))
    assert "never overwrites" in refuse(lab, "restore", **DB, restore_target_time=text)
    assert "not a time with a zone" in refuse(lab, "restore", **DB, restore_name="back", restore_target_time=text[:19])
    kill_restore(lab, "-e", f"kubeblocks_database=db restore_name=back restore_target_time={text}")
    output = succeed(lab, "restore", "-vvv", "--diff", **DB, restore_name="back", restore_target_time=text)
    assert re.search(r"back is restored from the archive db-\w+, and its last commit is of 20", output)
    assert "It has the databases postgres" in output
    assert re.search(r"Add this to postgresql_clusters: .*name\W+back", output)
    check_no_keys(output)
    check_rows_until(target, read_rows(lab), read_keys(lab, "back"))
    # The restored database has one archive of its own. Two members that start at once may both take its first backup.
    marks = wait_for(lambda: store.list_files("prod/postgresql/postgresql/back/*/done/*"))
    assert len({mark.parent for mark in marks}) == 1
    delete_databases(lab, "postgresql/back")
    start_writers(lab)


@pytest.mark.usefixtures("backups")
def test_restore_that_has_failed_is_run_again(lab: Lab, store: S3Store) -> None:
    contents = {path: path.read_bytes() for path in store.list_files("**/db/*/base/*")}
    for path, content in contents.items():
        path.write_bytes(content[:-100] + bytes(100))
    assert "the file is damaged. It has no data, and nobody can connect" in refuse(
        lab, "restore", **DB, restore_name="again"
    )
    status = ("sh", "-c", "pg_isready; true")
    assert "no response" in kubectl(lab, "k8s-1", "exec", "-n", NAMESPACE, "again-postgresql-0", "--", *status)
    for path, content in contents.items():
        path.write_bytes(content)
    query(lab, await_leader(lab), "INSERT INTO written VALUES ('the last row')")
    succeed(lab, "restore", **DB, restore_name="again")
    assert "the last row" in read_keys(lab, "again")
    delete_databases(lab, "postgresql/again")
