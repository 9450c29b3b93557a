"""Failover, failback and drills with the real operator and real etcds."""

from __future__ import annotations

import json
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.services import PEER_PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import save_copies
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import STAND_IN_LABEL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from helpers.etcd_clients import Writer
from helpers.failover import (
    MARKS,
    OPERATOR_NAMESPACE,
    PLAIN,
    SHORT_WINDOW,
    await_canary_update,
    can_read,
    count_ready_members,
    create_canary,
    create_plain_etcd,
    get_marks,
    get_phase,
    get_release_marks,
    have_marks,
    inject_faults,
    is_healthy,
    retry_until_unmarked,
    retry_while_uncertain,
    run_with_short_window,
    upgrade_manually,
)
from helpers.load_balancers import (
    DATA_PLANES,
    ETCD,
    LOAD_BALANCER_VARIABLES,
    PODS,
    await_endpoints_info,
    client_targets,
)
from helpers.playbooks import (
    BIN,
    AuditLog,
    PlaybookResult,
    kubectl,
    make_command,
    make_contexts,
    make_environment,
)
from helpers.processes import kill_tree
from helpers.waiting import wait_until
from lab import faults
from lab.cluster import machine
from lab.settings import Lab

DEAD, OTHER = "k8s-2", "k8s-3"
PARTITION = faults.Fault(DEAD, "partition")
BY_PATCH: dict[str, Any] = {"failover_method": "patch", "failover_names": [DEAD]}


@pytest.fixture(scope="module")
def lab(balanced_lab: Lab, balanced_site: PlaybookResult) -> Lab:
    # The random day has edited the Cluster, and these tests expect that site changes nothing.
    control = {"context": "control", "kubeconfig": str(balanced_lab.kubeconfig), "request_timeout": 60}
    save_copies(Module({**control, "contexts": make_contexts(balanced_lab), "operator_namespace": "kb-system", **ETCD}))
    create_plain_etcd(balanced_lab)
    create_canary(balanced_lab)
    return balanced_lab


def is_status_correct(lab: Lab, unavailable: int) -> bool:
    """Whether KubeBlocks reports this number of unavailable members for both databases."""
    expected = ("Updating", 3 - unavailable) if unavailable else ("Running", 3)
    return all((get_phase(lab, database), count_ready_members(lab, database)) == expected for database in (ETCD, PLAIN))


@contextmanager
def write_continuously(lab: Lab, prefix: str) -> Iterator[Writer]:
    """Write through a member that stays available. No acknowledged write may be lost."""
    targets = client_targets(await_endpoints_info(lab, lambda result: "etcd-etcd-0" in client_targets(result)))
    with Writer(targets["etcd-etcd-0"], prefix, pause=0.25) as writer:
        wait_until(lambda: len(writer.acknowledged) > 10)
        yield writer
        before = len(writer.acknowledged)
        wait_until(lambda: len(writer.acknowledged) > before + 10)
    assert writer.find_lost(targets["etcd-etcd-0"]) == []


@contextmanager
def stop_dns(lab: Lab) -> Iterator[None]:
    """Stop the DNS server of the control plane."""
    machine.supervisor(lab.node("control")).set_running("dns", False)
    try:
        yield
    finally:
        machine.supervisor(lab.node("control")).set_running("dns", True)


def fail_back(lab: Lab) -> None:
    """Run failback until the mark is removed, and check that everything is as before the fault."""
    wait_until(lambda: all(can_read(lab, DEAD, f"{each['name']}-etcd-1", each["namespace"]) for each in (ETCD, PLAIN)))
    wait_until(
        lambda: all(
            can_connect(lab, stand_in["context"], stand_in["address"]) for stand_in in get_marks(lab)[DEAD]["stand_ins"]
        )
    )
    retry_unmark(lab)
    assert have_marks(lab) and get_marks(lab) == {} and list_stand_ins(lab) == ""
    wait_until(lambda: is_status_correct(lab, 0))
    await_endpoints_info(lab, lambda result: {each["context"] for each in result["endpoints"]} == set(DATA_PLANES))


def can_connect(lab: Lab, context: str, address: str) -> bool:
    """Whether a member reaches the peer port of a returned member, while a stand-in in its cluster has the same
    address."""
    (pod,) = {pod for pod, pod_context in zip(PODS, DATA_PLANES, strict=True) if pod_context == context}
    connect = f"exec 3<>/dev/tcp/{address}/{PEER_PORT}"
    words = ("-n", ETCD["namespace"], pod, "-c", "etcd", "--", "timeout", "20", "/bin/bash", "-c", connect)
    try:
        return kubectl(lab, context, "exec", *words) == ""
    except AssertionError:
        return False


def retry_unmark(lab: Lab, **variables: Any) -> None:
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **variables))


def list_stand_ins(lab: Lab) -> str:
    return kubectl(lab, "k8s-1", "get", "services", "-A", "-l", STAND_IN_LABEL, "-o", "name")


class TestMarked:
    """One dead context from failover to failback. The tests depend on each other."""

    @pytest.fixture(scope="class", autouse=True)
    @classmethod
    def break_and_fail_back(cls, lab: Lab) -> Iterator[None]:
        with write_continuously(lab, "mark/"):
            with inject_faults(lab, PARTITION):
                yield
            fail_back(lab)
            repeated = run_with_short_window(lab, "failback", failover_names=[DEAD])
            assert repeated.changed == {"control": 0}, repeated.output

    def test_check_mode_writes_nothing(self, lab: Lab) -> None:
        audit = AuditLog(lab)
        checked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", "--check"))
        assert checked.code == 0, checked.output
        assert "etcd/etcd with k8s-2 marked: 2 of 3 members vote" in checked.output
        assert audit.writes() == {node.name: [] for node in lab.nodes}
        assert have_marks(lab)

    def test_failover_without_chart_image_and_dns(self, lab: Lab) -> None:
        unavailable: dict[str, Any] = {
            "kubeblocks_chart_ref": "/nowhere",
            "kubeblocks_probe_image": "lab.invalid/nowhere:1",
        }
        with stop_dns(lab):
            result = retry_while_uncertain(
                lambda: run_with_short_window(lab, "failover", failover_reason="fire", **unavailable)
            )
        assert result.code == 0, result.output
        assert have_marks(lab, DEAD) and get_release_marks(lab) == [DEAD]
        wait_until(lambda: is_status_correct(lab, 1))
        assert await_canary_update(lab)

    def test_lost_pod_in_another_cluster_is_replaced(self, lab: Lab) -> None:
        """Its number is higher than that of the marked one. By default KubeBlocks would wait for that one first."""
        kubectl(lab, OTHER, "delete", "pod", "-n", PLAIN["namespace"], "plain-etcd-2")
        wait_until(lambda: can_read(lab, OTHER, "plain-etcd-2", PLAIN["namespace"]))

    def test_record_of_the_mark(self, lab: Lab) -> None:
        entry = get_marks(lab)[DEAD]
        assert (entry["state"], entry["verdict"], entry["engine"], entry["why"]) == ("marked", "DEAD", "helm", "fire")
        assert {key: database["pods"] for key, database in entry["databases"].items()} == {
            "etcd/etcd": ["etcd-etcd-1"],
            "plain/plain": ["plain-etcd-1"],
        }
        assert [stand_in["service"] for stand_in in entry["stand_ins"]] == ["etcd/etcd-etcd-1"]
        assert len(entry["evidence"]) == 64 and entry["by"] and entry["previous"] == []

    def test_endpoints_omit_dead_context(self, lab: Lab) -> None:
        await_endpoints_info(lab, lambda result: {each["context"] for each in result["endpoints"]} == {"k8s-1", OTHER})

    def test_second_failover_changes_nothing(self, lab: Lab) -> None:
        repeated = run_with_short_window(lab, "failover", failover_names=[DEAD])
        assert repeated.changed == {"control": 0}, repeated.output

    def test_failback_is_refused_while_dead(self, lab: Lab) -> None:
        refused = run_with_short_window(lab, "failback")
        assert refused.code != 0 and "[failback.not_alive]" in refused.output and have_marks(lab, DEAD)

    def test_site_keeps_the_mark(self, lab: Lab) -> None:
        site = run_with_short_window(lab, "site")
        assert site.code == 0 and set(site.changed.values()) == {0}, site.output
        assert "mark.active" in site.output
        assert have_marks(lab, DEAD)

    def test_site_restores_a_dropped_mark(self, lab: Lab) -> None:
        upgrade_manually(lab, "")
        assert have_marks(lab)
        for playbook in ("status", "preflight"):
            result = run_with_short_window(lab, playbook)
            assert result.code == 0 and "mark.dropped" in result.output, result.output
        site = run_with_short_window(lab, "site")
        assert site.code == 0, site.output
        assert have_marks(lab, DEAD)


@pytest.mark.longer
def test_manual_mark_without_stand_ins(lab: Lab) -> None:
    """Without a stand-in, KubeBlocks keeps reporting Running for the database with load balancers."""
    with inject_faults(lab, PARTITION):
        upgrade_manually(lab, DEAD)
        wait_until(lambda: (get_phase(lab, PLAIN), count_ready_members(lab, PLAIN)) == ("Updating", 2))
        time.sleep(15)  # the status of the other database changed within seconds
        assert get_phase(lab, ETCD) == "Running"
        assert "mark.unrecorded" in run_with_short_window(lab, "status").output
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_names=[DEAD]))
        assert marked.code == 0, marked.output
        wait_until(lambda: is_status_correct(lab, 1))
        assert "mark.unrecorded" not in run_with_short_window(lab, "status").output
    fail_back(lab)


# Fault → what failover prints if the context is named.
NOT_DEAD = {
    "api": "its API server does not respond, but other members reach its members, which still vote",
    "data": "[failover.not_dead]",
}


@pytest.mark.longer
@pytest.mark.parametrize("how", NOT_DEAD)
def test_partly_available_context_is_not_marked_automatically(lab: Lab, how: str) -> None:
    """It can be marked by name if only its API server does not respond."""
    with inject_faults(lab, faults.Fault(DEAD, how)):
        automatic = retry_while_uncertain(lambda: run_with_short_window(lab, "failover"))
        assert automatic.code == 0 and automatic.changed == {"control": 0}, automatic.output
        assert have_marks(lab)
        named = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", "--check", failover_names=[DEAD]))
        assert NOT_DEAD[how] in named.output, named.output
        assert (named.code == 0) is (how == "api")
    wait_until(lambda: is_healthy(lab, ETCD) and is_healthy(lab, PLAIN))


def test_isolated_observer_marks_nothing(lab: Lab) -> None:
    with inject_faults(lab, faults.Fault("observer", "observer")):
        result = run_with_short_window(lab, "failover", failover_names=[DEAD])
        assert result.code != 0
    assert have_marks(lab)


def test_paper_drill_writes_nothing(lab: Lab) -> None:
    audit = AuditLog(lab)
    without_pods: dict[str, Any] = {"preflight_in_cluster": "never", "failover_in_cluster": "members"}
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "drill", failover_names=[DEAD], **without_pods))
    assert result.code == 0 and result.changed["control"] == 0, result.output
    assert "it is assumed to be dead" in result.output
    assert "if k8s-1 or k8s-3 fails too, writes stop" in result.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def make_real_drill(lab: Lab, **variables: Any) -> dict[str, Any]:
    """The variables of a real drill, with commands that disconnect and reconnect the cluster."""
    lab_command = f"{BIN / 'lab'} --name {lab.name}"
    return {
        "failover_names": [DEAD],
        "drill_mode": "real",
        "drill_consent": DEAD,
        "failover_drill_break_command": f"{lab_command} fail {DEAD} --how partition",
        "failover_drill_repair_command": f"{lab_command} heal {DEAD}",
        "failover_drill_seconds": 900,  # for a machine that runs several labs at once
        **variables,
    }


def list_drill_directories() -> set[Path]:
    """The directories with status files of running drills."""
    return set(Path(tempfile.gettempdir()).glob("ansible.*.drill"))


@pytest.mark.longer
def test_real_drill_needs_consent_and_loses_no_write(lab: Lab, tmp_path: Path) -> None:
    """Also if HOME is not the home directory of the account, as with sudo or in a container."""
    before = list_drill_directories()
    refused = run_with_short_window(lab, "drill", **make_real_drill(lab, drill_consent="yes"))
    assert refused.code != 0 and "set failover_drill_consent to the same names" in refused.output and have_marks(lab)
    result = retry_while_uncertain(lambda: run_with_short_window(lab, "drill", home=tmp_path, **make_real_drill(lab)))
    assert result.code == 0, result.output
    assert "none lost" in result.output
    assert have_marks(lab) and get_marks(lab) == {} and list_stand_ins(lab) == "" and list_drill_directories() == before
    wait_until(lambda: is_status_correct(lab, 0))


@pytest.mark.longer
def test_killed_real_drill_is_undone(lab: Lab) -> None:
    before = list_drill_directories()
    drill = make_real_drill(lab, failover_drill_seconds=75)
    kill_when_marked(lab, "drill", LOAD_BALANCER_VARIABLES | SHORT_WINDOW | drill)
    wait_until(lambda: have_marks(lab) and get_marks(lab) == {})
    assert faults.active_faults(lab) == []
    wait_until(lambda: list_drill_directories() == before)
    wait_until(lambda: is_status_correct(lab, 0))


def kill_when_marked(lab: Lab, playbook: str, variables: dict[str, Any]) -> None:
    """Run a playbook and kill it when the operator's Deployments have the mark. A run whose health check is uncertain
    marks nothing, and is repeated."""
    command = make_command(lab, f"playbooks/{playbook}.yml", "-e", json.dumps(variables))

    def run_and_kill() -> bool:
        with subprocess.Popen(
            command, env=make_environment(), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
        ) as process:
            wait_until(lambda: have_marks(lab, DEAD) or process.poll() is not None, pause=0.1)
            kill_tree(process.pid)
        return have_marks(lab, DEAD)

    wait_until(run_and_kill)


class TestFailures:
    """One dead context, a failover that fails, one that is killed, and a database that is deleted meanwhile.

    The tests depend on each other. They are the last ones here, because they delete a database.
    """

    DELETE = ("delete", "clusters.apps.kubeblocks.io", "-n", PLAIN["namespace"], PLAIN["name"])

    @pytest.fixture(scope="class", autouse=True)
    @classmethod
    def break_context(cls, lab: Lab) -> Iterator[None]:
        with inject_faults(lab, PARTITION):
            yield

    @pytest.mark.longer
    def test_marks_are_restored_if_the_operator_does_not_work(self, lab: Lab) -> None:
        result = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", failover_watch_timeout=2))
        assert result.code != 0 and "The previous marks were restored" in result.output, result.output
        assert have_marks(lab) and get_marks(lab) == {} and list_stand_ins(lab) == ""

    def test_next_run_completes_a_killed_one(self, lab: Lab) -> None:
        kill_when_marked(lab, "failover", LOAD_BALANCER_VARIABLES | SHORT_WINDOW | BY_PATCH)
        assert get_marks(lab)[DEAD]["state"] == "marking"
        result = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", **BY_PATCH))
        assert result.code == 0, result.output
        assert get_marks(lab)[DEAD]["state"] == "marked"
        wait_until(lambda: is_status_correct(lab, 1))
        assert await_canary_update(lab)

    def test_site_updates_the_release_after_a_patch(self, lab: Lab) -> None:
        assert get_marks(lab)[DEAD]["behind"] == "it was requested"
        assert have_marks(lab, DEAD) and get_release_marks(lab) == []
        site = run_with_short_window(lab, "site")
        assert site.code == 0, site.output
        assert have_marks(lab, DEAD) and get_release_marks(lab) == [DEAD]

    def test_deletion_is_denied_while_marked(self, lab: Lab) -> None:
        with pytest.raises(AssertionError, match=DEAD):
            kubectl(lab, "control", *self.DELETE, "--wait=false")
        allow = "kubeblocks.multicluster/allow-while-marked=true"
        kubectl(lab, "control", "annotate", *self.DELETE[1:], allow)
        kubectl(lab, "control", *self.DELETE, "--timeout=280s")

    @pytest.mark.longer
    def test_orphans_are_reported_and_deleted_on_request(self, lab: Lab) -> None:
        if not have_marks(lab, DEAD):  # make longer leaves out the tests that mark it and delete the database
            self.test_next_run_completes_a_killed_one(lab)
            self.test_deletion_is_denied_while_marked(lab)
        faults.heal(lab, None, print)
        wait_until(lambda: can_read(lab, DEAD, "etcd-etcd-1", "etcd"))
        reported = run_with_short_window(lab, "failback")
        assert reported.code != 0, reported.output
        assert "[failback.orphans]" in reported.output and "Pod plain/plain-etcd-1" in reported.output, reported.output
        assert "plain/plain was deleted while k8s-2 was marked" in reported.output
        refused = run_with_short_window(lab, "failback", failover_orphans="delete")
        assert refused.code != 0 and "plain/data-plain-etcd-1" in refused.output, refused.output
        assert have_marks(lab, DEAD)
        retry_unmark(lab, failover_orphans="delete", failover_delete_claims=["plain/data-plain-etcd-1"])
        remaining = ("get", "pods,services,pvc", "-n", PLAIN["namespace"], "-o", "name")
        wait_until(lambda: "plain-etcd" not in kubectl(lab, DEAD, *remaining))
        wait_until(lambda: (get_phase(lab, ETCD), count_ready_members(lab, ETCD)) == ("Running", 3))
        config_maps = kubectl(lab, "control", "get", "configmaps", "-n", OPERATOR_NAMESPACE, "-o", "name")
        assert get_marks(lab) == {} and MARKS in config_maps
