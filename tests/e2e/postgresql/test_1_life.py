"""A PostgreSQL from its creation on, while clients in each cluster write."""

from __future__ import annotations

import json
import re
import shlex
import socket
import subprocess
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from helpers.etcd_repairs import MESH, SITE, run
from helpers.failover import (
    get_marks,
    get_object,
    have_marks,
    inject_faults,
    retry_until_unmarked,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.playbooks import AuditLog, call_module, get_control_plane_uid, make_contexts
from helpers.postgresql import (
    DATABASE,
    LOCAL,
    MEMBERS,
    NAMESPACE,
    apply_postgresql,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    move_leader,
    query,
    read_status,
    run_in_postgresql,
    start_writers,
)
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.settings import Lab

STATUS = "playbooks/status.yml"


def test_created(lab: Lab) -> None:
    refused = run(lab, SITE, postgresql_placement=["k8s-1", "k8s-2"], preflight_in_cluster="never")
    assert refused.code != 0 and refused.output.count("[postgresql.domains]") == 1, refused.output
    site = run(lab, SITE, "-vvv", "--diff")
    assert site.code == 0, site.output
    secret = get_object(lab, "secrets", "db-passwords", NAMESPACE)
    assert [each for each in [*secret["data"].values(), *decode_secret(secret).values()] if each in site.output] == []
    settings = "SELECT current_setting('data_checksums'), current_setting('synchronous_standby_names'), version()"
    assert re.match(r"on\|ANY 1 \(.*\)\|PostgreSQL 18\.", query(lab, await_leader(lab), settings))
    start_writers(lab)


def test_second_site_changes_nothing(lab: Lab) -> None:
    audit, site = AuditLog(lab), run(lab, SITE)
    assert site.code == 0 and {*site.changed.values()} == {0}, site.output
    assert [line for lines in audit.writes().values() for line in lines if "/leases/" not in line] == []


def test_first_command_of_the_page_for_the_person_on_call(lab: Lab) -> None:
    lines = (lab.inventory / "on-call.md").read_text().splitlines()
    commands = [line for line in lines if line.startswith("ansible-playbook")]
    script = "\n".join([*(line for line in lines if line.startswith("export ")), commands[0]])
    assert len(commands) == 6
    sentence = "postgresql/db: 3 of 3 members are healthy, and 3 of 3 of etcd/etcd: any one more cluster may fail"
    shell = ["env", "-i", "PATH=/usr/bin:/bin", "LANG=C.UTF-8", "sh", "-c", script]
    output = wait_for(
        lambda: subprocess.run(shell, capture_output=True, text=True, check=True).stdout, lambda text: sentence in text
    )
    assert (output.count("primary, timeline"), output.count("streams, lag"), output.count("  leader  ")) == (1, 2, 1), (
        output
    )


def test_connection_strings(lab: Lab, tmp_path: Path) -> None:
    """With a user whom PgBouncer has to look up."""
    shown = run(lab, "playbooks/endpoints.yml", endpoints_render=["env", "haproxy"], endpoints_directory=str(tmp_path))
    assert shown.code == 0 and f"POSTGRESQL_URL=postgresql://postgres@{LOCAL}/postgres" in shown.output, shown.output
    assert {path.name for path in tmp_path.iterdir()} == {"etcd.env", "haproxy.cfg", "postgresql.env"}
    primary = await_leader(lab)
    query(lab, primary, "CREATE USER app PASSWORD 'of-app'")
    replica, answers = min(MEMBERS.keys() - {primary}), {}
    for name, url in (line.split("=", 1) for line in shlex.split((tmp_path / "postgresql.env").read_text())):
        answers[name] = run_in_postgresql(
            lab, replica, "psql", url.replace("postgres@", "app:of-app@"), "-XAtc", "SELECT pg_is_in_recovery()"
        )
    assert answers == {
        f"POSTGRESQL_{kind}URL": "t\n" if kind == "READ_" else "f\n"
        for kind in ("", "READ_", "POOL_", "MEMBERS_", "EXTERNAL_")
    }


@pytest.mark.parametrize("call", ["PATCH config", "POST restart", "POST switchover", "POST reinitialize"])
def test_patroni_needs_a_password(lab: Lab, call: str) -> None:
    method, path = call.split()
    curl = (
        "curl",
        "-so",
        "/dev/null",
        "-w",
        "%{http_code}",
        "-X",
        method,
        "-d",
        '{"ttl": 99}',
        f"db-postgresql-1:8008/{path}",
    )
    assert [run_in_postgresql(lab, "k8s-1", *curl, *user) for user in ((), ("-u", "patroni:wrong"))] == ["401", "401"]


def test_refusals(lab: Lab, tmp_path: Path) -> None:
    audit = AuditLog(lab)
    changed = apply_postgresql(lab, version=14, resources={}, parameters={"fsync": False})["msg"]
    assert (changed.count("[postgresql.changed]"), changed.count("[postgresql.option]")) == (2, 1), changed
    assert "[postgresql.etcd]" in apply_postgresql(lab, name="other", etcd="etcd/none")["msg"]
    backup = call_module("database_backup", {"contexts": make_contexts(lab), **DATABASE, "folder": str(tmp_path)})
    for result in (backup, call_for(lab, "database_repair"), call_for(lab, "database_restore")):
        assert "does not do that for postgresql" in result["msg"]
    assert not any(audit.writes().values())
    image = apply_postgresql(lab, name="other", image="lab.invalid/lab/busybox:1")["msg"]
    assert "Patroni 4.0.7 or newer" in image and "[postgresql.image]" in image, image


def test_parameters_and_unsafe_settings(lab: Lab) -> None:
    assert apply_postgresql(lab, parameters={"work_mem": "7MB"})["changed"]
    wait_until(lambda: {query(lab, context, "SHOW work_mem") for context in MEMBERS} == {"7MB"})
    run_in_postgresql(lab, "k8s-1", "patronictl", "edit-config", "--force", "--quiet", "-s", "check_timeline=false")
    wait_for(lambda: read_status(lab), lambda report: "has changed check_timeline" in str(report["problems"]))
    assert apply_postgresql(lab)["changed"]
    wait_until(lambda: query(lab, "k8s-2", "SHOW work_mem") == "4MB")
    wait_for(lambda: read_status(lab), lambda report: report["problems"] == [])


def test_cluster_of_the_primary_is_lost_and_returns(lab: Lab) -> None:
    lost = await_leader(lab)
    others = sorted(MEMBERS.keys() - {lost})
    with inject_faults(lab, faults.Fault(lost, "partition"), faults.Fault("control", "partition")):
        await_writes(lab, others)
        faults.heal(lab, "control", print)
        wait_for(
            lambda: read_status(lab), lambda report: report["summary"][0] == f"{lost} does not respond. Run failover"
        )
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_reason="fire", **MESH))
        assert marked.code == 0 and have_marks(lab, lost), marked.output
        sentence = (
            f"2 of 3 members are healthy, and 2 of 3 of etcd/etcd: if {' or '.join(others)} fails too, writes stop"
        )
        assert sentence in marked.output
        status = run(lab, STATUS)
        assert status.code == 0 and f" on {socket.gethostname()} for failure (fire)" in status.output, status.output
        assert get_marks(lab)[lost]["run"] not in status.output
    await_writes(lab, MEMBERS)
    wait_until(lambda: "streaming" in run_in_postgresql(lab, lost, "curl", "-s", "localhost:8008/patroni"))
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    assert await_leader(lab) != lost
    check_rows(lab)


def test_switchover(lab: Lab) -> None:
    before = await_leader(lab)
    moved = run(lab, "playbooks/switchover.yml", kubeblocks_database="postgresql/db", switchover_avoid=[before])
    assert moved.code == 0 and await_leader(lab) != before, moved.output
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_new_control_plane(lab: Lab) -> None:
    """The operator updates the variables of members in the first cluster, so the container there is ended."""
    move_leader(lab, "k8s-2")
    lost, passwords = get_control_plane_uid(lab), get_object(lab, "secrets", "db-passwords", NAMESPACE)["data"]
    scope = run_in_postgresql(lab, "k8s-1", "sh", "-c", "echo $PATRONI_SCOPE").strip()
    faults.fail(lab, faults.Fault("control", "rebuild"), print)
    replaced = run(lab, "playbooks/replace_control_plane.yml", control_plane_lost=lost)
    assert replaced.code == 0, replaced.output
    assert get_object(lab, "secrets", "db-passwords", NAMESPACE)["data"] == passwords
    assert scope in json.dumps(
        get_object(lab, "workloads.kubeblocks.io/v1/instancesets", "db-postgresql", NAMESPACE)["spec"]
    )

    def count_restarts() -> Any:
        return get_object(lab, "pods", MEMBERS["k8s-1"], NAMESPACE, "k8s-1")["status"]["containerStatuses"][0][
            "restartCount"
        ]

    restarts = count_restarts()
    run_in_postgresql(lab, "k8s-1", "sh", "-c", "kill 1")
    wait_until(lambda: count_restarts() > restarts)
    assert await_leader(lab) != "k8s-1"
    await_writes(lab, MEMBERS)
    check_rows(lab)
