"""Test a PostgreSQL that loses a data plane and the control plane, while clients in each cluster write."""

import json
import re
import socket
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import SIGNERS
from demo import failover as demo
from helpers.certificates import BOTH, apply_both, find_ca_risks, read_secret
from helpers.drains import list_members
from helpers.etcd_repairs import MESH, run
from helpers.failover import (
    get_marks,
    get_object,
    have_marks,
    retry_until_unmarked,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.labs import inject_faults
from helpers.playbooks import get_control_plane_uid, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    await_writes,
    check_rows,
    move_leader,
    query,
    read_rows,
    read_status,
    run_in_postgresql,
    start_writers,
)
from helpers.postgresql_changes import change, make_resources, watching
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.settings import Lab

STATUS = "playbooks/status.yml"


def test_clients_write_in_each_cluster(lab: Lab) -> None:
    settings = "SELECT current_setting('data_checksums'), current_setting('synchronous_standby_names'), version()"
    assert re.match(r"on\|ANY 1 \(.*\)\|PostgreSQL 18\.", query(lab, await_leader(lab), settings))
    start_writers(lab)


def test_cluster_of_the_primary_is_lost_and_returns(lab: Lab, tmp_path: Path) -> None:
    lost = await_leader(lab)
    others = sorted(MEMBERS.keys() - {lost})
    with inject_faults(lab, faults.Fault(lost, "partition"), faults.Fault("control", "partition")):
        await_writes(lab, others)
        for pod in list_members(others[0]):  # only the keepers can give these new Pods
            kubectl(lab, pod.context, "delete", "pod", "-n", pod.namespace, pod.name, "--grace-period=5")
        await_writes(lab, others)
        faults.heal(lab, "control", print)
        wait_for(
            lambda: read_status(lab),
            lambda report: report["summary"][0] == f"{lost}: it does not respond. Run failover",
        )
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_reason="fire", **MESH))
        assert marked.code == 0 and have_marks(lab, lost), marked.output
        sentence = (
            f"2 of 3 members are healthy, and 2 of 3 of etcd/etcd: if {' or '.join(others)} fails too, writes stop"
        )
        assert sentence in marked.output
        status = run(lab, STATUS, report_html=str(tmp_path / "status.html"))
        assert status.code == 0 and f" on {socket.gethostname()} for failure (fire)" in status.output, status.output
        assert get_marks(lab)[lost]["run"] not in status.output
        assert "for failure (fire)" in (tmp_path / "status.html").read_text()
    await_writes(lab, MEMBERS)
    wait_until(lambda: "streaming" in run_in_postgresql(lab, lost, "curl", "-sk", "https://localhost:8008/patroni"))
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    assert await_leader(lab) != lost
    check_rows(lab)


def test_demo_fails_if_a_row_is_missing(lab: Lab, capsys: pytest.CaptureFixture[str]) -> None:
    keys, rows = {row.key for row in read_rows(lab)}, demo.read_rows(lab)
    assert keys <= {row.key for row in rows}
    demo.report(lab, rows, MEMBERS, 0)
    with pytest.raises(SystemExit, match="has lost rows"):
        demo.report(lab, [*rows, rows[-1]._replace(key="not there")], MEMBERS, 0)
    assert re.findall(r"^(\d+) of .* missing", capsys.readouterr().out, re.MULTILINE) == ["0", "1"]


def test_switchover(lab: Lab) -> None:
    before = await_leader(lab)
    moved = run(lab, "playbooks/switchover.yml", kubeblocks_database="postgresql/db", switchover_avoid=[before])
    assert moved.code == 0 and await_leader(lab) != before, moved.output
    await_writes(lab, MEMBERS)
    check_rows(lab)


def test_more_memory(lab: Lab) -> None:
    """Check that a change of memory restarts the primary last, and that ``shared_buffers`` follows the memory.

    The change also lets the new control plane of the next test take over a database that was changed.
    """
    primary = await_leader(lab)
    with watching(lab) as effect:
        assert change(lab, resources=make_resources("3Gi"))["restarted"][2:] == [MEMBERS[primary]]
    assert effect.pooled == 0 and query(lab, primary, "SHOW shared_buffers") == "768MB"


def test_new_control_plane(lab: Lab) -> None:
    """Check that a new control plane takes over the PostgreSQL with the same passwords and scope of Patroni.

    The operator updates the variables of members in the first cluster. So the test ends the container of the member
    there, which must not become a primary when it starts again.
    """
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


def test_new_cas_must_be_accepted(lab: Lab) -> None:
    """Check that the databases get no new CAs after the loss of the control plane until that risk is accepted.

    The keys of the earlier CAs were lost with the control plane. See also the story ``postgresql_certificates``.
    """
    before = [read_secret(lab, each, context="k8s-1")[SIGNERS] for each in BOTH]
    assert len(find_ca_risks(json.dumps(apply_both(lab)))) == 2
    assert before == [read_secret(lab, each, context="k8s-1")[SIGNERS] for each in BOTH]
