"""Check changes of the store, the encryption key and the credentials of backups, and turning backups off."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import change
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.changes import Members
from helpers.etcd_repairs import refuse, run, succeed
from helpers.failover import retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.lab_backups import DB, ONLY_POSTGRESQL
from helpers.labs import inject_faults
from helpers.playbooks import kubectl
from helpers.postgresql import MEMBERS, NAMESPACE, apply_postgresql, check_rows
from helpers.s3_store import CREDENTIALS, KEY, S3Store
from helpers.waiting import wait_for
from lab.faults import Fault
from lab.settings import Lab

pytestmark = pytest.mark.usefixtures("backups")


def test_another_key_is_refused(lab: Lab, tmp_path: Path) -> None:
    output = refuse(lab, "site", *ONLY_POSTGRESQL, postgresql_backup_key_file=str(tmp_path / "key"))
    assert "postgresql_backup_key_file is not a file" in output, output
    (tmp_path / "key").write_text("another key, which is long enough")
    for mode in ([], ["--check"]):  # check mode does not ask the store
        output = refuse(lab, "site", *ONLY_POSTGRESQL, *mode, postgresql_backup_key_file=str(tmp_path / "key"))
        assert "the key is another one than that with which its members encrypt" in output, output


def test_fewer_days_need_an_acceptance(lab: Lab) -> None:
    read_cluster = ("get", "cluster", "db", "-n", NAMESPACE, "-o", "jsonpath={.metadata.annotations}")
    before = kubectl(lab, "control", *read_cluster)
    output = refuse(lab, "site", *ONLY_POSTGRESQL, backup_keep_days=1)
    (risk,) = {*re.findall(r"\[(postgresql\.fewer_days=\S+)\]", output)}
    output = succeed(
        lab, "site", *ONLY_POSTGRESQL, "--check", "--diff", backup_keep_days=1, kubeblocks_accept_once=[risk]
    )
    assert "postgresql/db: keep its backups for 1 day instead of" in output
    assert kubectl(lab, "control", *read_cluster) == before


def test_another_store_needs_its_secret(lab: Lab, store: S3Store) -> None:
    moved: dict[str, Any] = {"backup_s3": {**store.options, "prefix": "next/", "secret": "default/missing"}}
    risks = re.findall(r"\[(postgresql\.other_store=\S+)\]", refuse(lab, "site", *ONLY_POSTGRESQL, **moved))
    assert "it has no Secret default/missing" in refuse(
        lab, "site", *ONLY_POSTGRESQL, **moved, kubeblocks_accept_once=risks
    )


def test_run_does_not_undo_a_later_one(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a run of site is refused if another run has changed the database since the first run began.

    The first run has nothing to change when it begins.
    """
    plan = change.Change.plan

    def plan_and_wait(work: change.Change, members: Members) -> Any:
        succeed(lab, "site", *ONLY_POSTGRESQL, postgresql_failover_seconds=4)
        return plan(work, members)

    monkeypatch.setattr(change.Change, "plan", plan_and_wait)
    assert "another run has just changed it" in apply_postgresql(lab)["msg"]


def test_member_that_was_away_gets_the_new_settings(lab: Lab) -> None:
    def read_settings(context: str) -> str:
        return kubectl(lab, context, "get", "secret", "db-store", "-n", NAMESPACE, "-o", "jsonpath={.data}")

    before = read_settings("k8s-3")
    with inject_faults(lab, Fault("k8s-3", "partition")):
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert marked.code == 0, marked
        succeed(lab, "site", *ONLY_POSTGRESQL, postgresql_backup_hour=23)
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback"))
    assert read_settings("k8s-3") == read_settings("k8s-1") != before


def test_other_credentials_and_another_key_need_no_restart(lab: Lab, tmp_path: Path) -> None:
    def list_containers() -> list[str]:
        path = "jsonpath={.status.containerStatuses[0].containerID}"
        return [
            kubectl(lab, context, "get", "pod", pod, "-n", NAMESPACE, "-o", path) for context, pod in MEMBERS.items()
        ]

    other, before = S3Store(tmp_path, lab.host_address, 7071), list_containers()
    other.key_file.write_text(f"not {KEY}")
    key = {"postgresql_backup_key_file": str(other.key_file)}
    assert "Another key needs another prefix" in refuse(lab, "site", *ONLY_POSTGRESQL, **key)
    credentials = {name: f"other-{value}" for name, value in CREDENTIALS.items()}
    kubectl(lab, "control", "patch", "secret", "s3", "-n", "default", "-p", json.dumps({"stringData": credentials}))
    with other.serving(credentials=credentials):
        moved: dict[str, Any] = {**key, "backup_s3": {**other.options, "prefix": "next/"}}
        risks = re.findall(r"\[(postgresql\.other_store=\S+)\]", refuse(lab, "site", *ONLY_POSTGRESQL, **moved))
        assert "next/ instead of" in succeed(lab, "site", *ONLY_POSTGRESQL, **moved, kubeblocks_accept_once=risks)
        wait_for(lambda: other.list_files("next/**/done/*"))
    assert list_containers() == before


def test_backups_only_end_with_an_acceptance(lab: Lab) -> None:
    output = refuse(lab, "site", *ONLY_POSTGRESQL, backup_s3={})
    (risk,) = {*re.findall(r"\[(postgresql\.no_backups=postgresql/db:\w+)\]", output)}
    succeed(lab, "site", *ONLY_POSTGRESQL, backup_s3={}, kubeblocks_accept_once=[risk])
    for context in ("control", "k8s-1"):
        assert "db-store" not in kubectl(lab, context, "get", "secrets", "-n", NAMESPACE)
    check_rows(lab)
    assert "it has no store" in run(lab, "playbooks/backup.yml", **DB).joined_output
