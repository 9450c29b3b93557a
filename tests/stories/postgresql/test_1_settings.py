"""Check what the playbooks show, refuse and change for a running PostgreSQL, while clients write to it."""

import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.addresses import find_closed_addresses
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import ETCD_PORT
from helpers.etcd_repairs import run
from helpers.kubeblocks import make_client
from helpers.labs import inject_faults
from helpers.playbooks import (
    AuditLog,
    call_module,
    make_contexts,
)
from helpers.postgresql import (
    DATABASE,
    LOCAL,
    MEMBERS,
    NAMESPACE,
    apply_postgresql,
    await_leader,
    call_for,
    query,
    read_status,
    run_in_postgresql,
)
from helpers.waiting import wait_for, wait_until
from lab.cluster import cgroups
from lab.faults import Fault
from lab.settings import Lab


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
    """Check that each URL from the playbook endpoints leads to the primary, or to a replica if it is for reads.

    The test logs in as a user whom PgBouncer has to look up.
    """
    shown = run(lab, "playbooks/endpoints.yml", endpoints_render=["env", "haproxy"], endpoints_directory=str(tmp_path))
    assert shown.code == 0 and f"POSTGRESQL_URL='postgresql://postgres@{LOCAL}/postgres?" in shown.output, shown.output
    names = {path.name for path in tmp_path.iterdir()}
    assert names == {"etcd.env", "etcd-ca.pem", "haproxy.cfg", "postgresql.env", "postgresql-ca.pem"}
    primary = await_leader(lab)
    query(lab, primary, "CREATE USER app PASSWORD 'of-app'")
    replica, answers = min(MEMBERS.keys() - {primary}), {}
    authority = "/tmp/ca.pem"  # noqa: S108 - in the Pod
    pem = (tmp_path / "postgresql-ca.pem").read_text()
    run_in_postgresql(lab, replica, "sh", "-c", 'echo "$1" >"$0"', authority, pem)
    lines = shlex.split((tmp_path / "postgresql.env").read_text())
    for name, url in (line.split("=", 1) for line in lines if line.startswith("POSTGRESQL_")):
        login = url.replace("postgres@", "app:of-app@") + f"&sslrootcert={authority}"
        answers[name] = run_in_postgresql(lab, replica, "psql", login, "-XAtc", "SELECT pg_is_in_recovery()")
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
        "-k",
        f"https://db-postgresql-1:8008/{path}",
    )
    assert [run_in_postgresql(lab, "k8s-1", *curl, *user) for user in ((), ("-u", "patroni:wrong"))] == ["401", "401"]


def test_refusals(lab: Lab, tmp_path: Path) -> None:
    audit = AuditLog(lab)
    changed = apply_postgresql(lab, version=14, storage_class="other", parameters={"fsync": False})["msg"]
    assert (changed.count("[postgresql.changed]"), changed.count("[postgresql.option]")) == (2, 1), changed
    assert "[postgresql.etcd]" in apply_postgresql(lab, name="other", etcd="etcd/none")["msg"]
    backup = call_module("database_backup", {"contexts": make_contexts(lab), **DATABASE, "folder": str(tmp_path)})
    assert "it has no store" in backup["msg"] and not call_for(lab, "database_repair")["changed"]
    assert "nothing has to be restored" in call_for(lab, "database_restore")["summary"]
    assert not any(audit.writes().values())
    image = apply_postgresql(lab, name="other", image="lab.invalid/lab/busybox:1")["msg"]
    assert "it lacks a python3" in image and "[postgresql.image]" in image, image


def test_address_that_cannot_be_tried(lab: Lab) -> None:
    clients = {context: make_client(lab, context) for context in MEMBERS}
    database = Database(NAMESPACE, "db", "postgresql", [*MEMBERS], replicas=3)
    with inject_faults(lab, Fault("k8s-2", "api")):
        (line,) = find_closed_addresses(clients, database)
    assert line.advice.startswith("in k8s-2, db.postgresql.svc could not be tried: ")


@contextmanager
def cut_from_etcd(lab: Lab) -> Iterator[None]:
    """Drop the packets from the Pods of the PostgreSQL members to their coordinator during the block.

    The collection still reaches the coordinator.
    """
    rule = ["OUTPUT", "-p", "tcp", "--dport", str(ETCD_PORT), "-j", "DROP"]
    with ExitStack() as stack:
        for pid in (pid for node in lab.nodes[1:] for pid in cgroups.processes(f"{node.cgroup}/kubepods")):
            with suppress(FileNotFoundError, ProcessLookupError):  # the process has ended
                if Path(f"/proc/{pid}/comm").read_text() == "guard\n":
                    iptables = ["nsenter", "--net", f"--target={pid}", "iptables", "--wait"]
                    subprocess.run([*iptables, "--append", *rule], check=True)
                    stack.callback(subprocess.run, [*iptables, "--delete", *rule], check=True)
        yield


def test_site_fails_while_it_cannot_compare_the_parameters(lab: Lab) -> None:
    with cut_from_etcd(lab):
        wait_for(lambda: apply_postgresql(lab), lambda result: "cannot compare its parameters" in result.get("msg", ""))
    wait_for(lambda: apply_postgresql(lab), lambda result: not result.get("failed"))


def test_parameters_and_unsafe_settings(lab: Lab) -> None:
    assert apply_postgresql(lab, parameters={"work_mem": "7MB"})["changed"]
    wait_until(lambda: {query(lab, context, "SHOW work_mem") for context in MEMBERS} == {"7MB"})
    run_in_postgresql(
        lab, "k8s-1", "patronictl", "edit-config", "--force", "--quiet", "-s", "postgresql.parameters.fsync=off"
    )
    wait_for(lambda: read_status(lab), lambda report: "runs with another fsync" in str(report["failures"]))
    assert apply_postgresql(lab)["changed"]
    wait_until(lambda: query(lab, "k8s-2", "SHOW work_mem") == "4MB")
    wait_for(lambda: read_status(lab), lambda report: report["problems"] + report["failures"] == [])
