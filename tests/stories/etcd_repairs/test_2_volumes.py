"""Test how ``status`` reports and ``repair`` replaces volumes of etcd that are full, lost or too small."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

from helpers.etcd_repairs import REPAIR, run, run_in_member
from helpers.failover import get_object, get_phase, is_healthy
from helpers.killed_runs import kill_run
from helpers.kubeblocks import make_client
from helpers.labs import inject_faults, without_program
from helpers.load_balancers import DATA_PLANES, ETCD, PODS
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import await_leader, call_for, read_status
from helpers.waiting import wait_for
from lab import faults
from lab.settings import Lab

CONTEXT, POD = "k8s-2", "etcd-etcd-1"
COMMAND = f"repair -e kubeblocks_database=etcd/etcd -e repair_new_volumes={POD}"


def read_claims(lab: Lab) -> list[dict[str, Any]]:
    """Return the PersistentVolumeClaims of the three etcd members, in the order of the members."""
    return [
        get_object(lab, "persistentvolumeclaims", f"data-{pod}", "etcd", context)
        for pod, context in zip(PODS, DATA_PLANES, strict=True)
    ]


def test_full_volume(lab: Lab) -> None:
    run_in_member(lab, CONTEXT, POD, "etcdctl", "put", "before", "it")
    with inject_faults(lab, faults.Fault(CONTEXT, "full")):
        first = f"etcd/etcd: {POD}: its volume is full. Run {COMMAND}"
        report = wait_for(
            lambda: read_status(lab, ETCD), lambda report: report["summary"][0] == first and not report["failures"]
        )
        assert report["summary"][1] == "etcd/etcd: 2 of 3 members vote: if k8s-1 or k8s-3 fails too, writes stop"
        refused = call_for(lab, "database_repair", ETCD, new_volumes=["etcd-etcd-0"], storage="4Gi")
        assert "all volumes must grow" in refused["msg"]
        repaired = run(lab, REPAIR, "-e", f"repair_new_volumes={POD}")
        assert repaired.code == 0, repaired.output
    await_leader(lab, ETCD)
    assert run_in_member(lab, CONTEXT, POD, "etcdctl", "get", "before", "--consistency=s") == "before\nit\n"
    assert not call_for(lab, "database_repair", ETCD, new_volumes=[POD])["changed"]


def test_volume_on_a_node_that_is_gone(lab: Lab) -> None:
    """Check that ``status`` advises a new volume for a member whose node is gone, and that ``repair`` gives it.

    Each cluster of the lab has only one node, so the test only deletes the member's PersistentVolume.
    """
    volume = f"pv/{read_claims(lab)[1]['spec']['volumeName']}"
    kubectl(lab, CONTEXT, "delete", volume, "--wait=false")
    kubectl(lab, CONTEXT, "patch", volume, "-p", '{"metadata": {"finalizers": null}}')
    kubectl(lab, CONTEXT, "delete", "pod", "-n", "etcd", POD)
    advice = f"If its node or disk is lost, run {COMMAND}"
    wait_for(lambda: read_status(lab, ETCD), lambda report: report["summary"][0].endswith(advice))
    repaired = run(lab, REPAIR, repair_new_volumes=[POD])
    assert repaired.code == 0 and is_healthy(lab, ETCD), repaired.output


def test_volume_on_a_node_that_does_not_answer(lab: Lab) -> None:
    """Check that ``repair`` gives a member a new Pod and a new volume while its kubelet does not respond.

    Kubernetes would keep the old Pod, and with it the claim, for as long as the node is away.
    """
    run_in_member(lab, CONTEXT, POD, "etcdctl", "put", "before", "the node")
    client, path = make_client(lab, CONTEXT), f"/api/v1/namespaces/etcd/pods/{POD}"

    def read_uid() -> str:
        return str((client.get(path) or {}).get("metadata", {}).get("uid", ""))

    old_pod, old_claim = read_uid(), read_claims(lab)[1]["metadata"]["uid"]
    with ThreadPoolExecutor() as pool, without_program(lab, CONTEXT, "kubelet"):
        repair = pool.submit(run, lab, REPAIR, repair_new_volumes=[POD])
        wait_for(read_uid, lambda uid: uid != old_pod or repair.done(), timeout=900)
        assert read_uid() != old_pod, repair.result().output
    assert repair.result().code == 0, repair.result().output
    assert read_claims(lab)[1]["metadata"]["uid"] != old_claim
    await_leader(lab, ETCD)
    assert run_in_member(lab, CONTEXT, POD, "etcdctl", "get", "before", "--consistency=s") == "before\nthe node\n"


def test_larger_volumes(lab: Lab) -> None:
    """Check that the steps in docs/etcd/repair.md#larger-volumes work, also if the first repair is killed."""
    run_in_member(lab, CONTEXT, POD, "etcdctl", "put", "before", "it")
    refused, option = run(lab, SITE, etcd_storage="4Gi"), f"repair_new_volumes={','.join(PODS)}"
    assert refused.code != 0 and option in refused.output, refused.output
    kill_run(lab, "Repair the members", "6", "-e", f"{option} etcd_storage=4Gi", playbook=REPAIR)
    repaired = run(lab, REPAIR, "-e", option, etcd_storage="4Gi")
    assert repaired.code == 0, repaired.output
    assert [claim["status"]["capacity"]["storage"] for claim in read_claims(lab)] == 3 * ["4Gi"]
    (lab.inventory / "group_vars/all/volumes.yml").write_text("etcd_storage: 4Gi\n")
    site = run(lab, SITE)
    assert site.code == 0 and get_phase(lab, ETCD) == "Running", site.output
    assert run_in_member(lab, CONTEXT, POD, "etcdctl", "get", "before") == "before\nit\n"
