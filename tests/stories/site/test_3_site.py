"""Test that ``site.yml`` creates one etcd across three empty clusters, and what later runs change or refuse."""

import json
import re
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tokens import RENEWAL
from helpers.etcd_repairs import check_write_and_read
from helpers.load_balancers import check_status_report
from helpers.playbooks import SITE, AuditLog, PlaybookResult, copy_inventory, kubectl, run_playbook
from lab.settings import Lab

CREDENTIALS = ("secret", "-n", "kb-system", "kubeblocks-contexts")


def test_site_creates_one_etcd_in_three_contexts(lab: Lab, site: PlaybookResult) -> None:
    check_status_report(lab, site, is_one_etcd)


def is_one_etcd(report: str) -> bool:
    """Return whether the text of a status report shows a running etcd with one voter in each data plane.

    Exactly one of the members must be the leader.
    """
    rows = re.findall(r"(k8s-\d) +in use +(etcd-etcd-\d) +(leader|follower) +[\d.]+ MiB +[\d.]+ GiB", report)
    expected = [("k8s-1", "etcd-etcd-0"), ("k8s-2", "etcd-etcd-1"), ("k8s-3", "etcd-etcd-2")]
    return (
        [(context, pod) for context, pod, _ in rows] == expected
        and [role for _, _, role in rows].count("leader") == 1
        and "etcd/etcd: 3 of 3 members vote: any one more cluster may fail\nCONTEXT" in report
        and "control ready etcd/etcd Cluster Running" in " ".join(report.split())
    )


def test_progress_is_shown_while_waiting(site: PlaybookResult) -> None:
    """Check that ``site`` shows which part of the etcd is still missing, and for how long it has waited.

    The numbers depend on the machine.
    """
    assert re.search(r"etcd etcd/etcd: .*\b[0-2] of 3 Pods exist.*, \d+ s", site.output)


def test_key_is_readable_in_another_cluster(lab: Lab) -> None:
    check_write_and_read(lab)


def test_second_run_changes_nothing(lab: Lab) -> None:
    """Check that a second ``site`` changes nothing, and sends at most 79 requests to each data plane.

    Most objects are read once, and each module verifies the identity of the cluster. There are more requests if a
    member responds late or an election is in progress, so the test has three attempts.
    """
    for _try in range(3):
        audit = AuditLog(lab)
        repeated = run_playbook(lab, SITE)
        assert repeated.code == 0, repeated.output
        assert repeated.changed == {"control": 0, "k8s-1": 0, "k8s-2": 0, "k8s-3": 0}
        writes = [line for lines in audit.writes().values() for line in lines]
        assert all("/leases/kubeblocks-multicluster" in line for line in writes), writes
        requests = {node.name: audit.count(node.name).total() for node in lab.nodes[1:]}
        if max(requests.values()) <= 79:  # of which 14 check the keeper
            return
    raise AssertionError(requests)


def test_names_are_kept_when_hosts_are_renamed(lab: Lab, tmp_path: Path) -> None:
    """Check that ``site`` changes nothing if the hosts of the inventory get other names than their contexts."""

    def rename_hosts(inventory: Any) -> None:
        hosts = inventory["data_plane"]["hosts"]
        inventory["data_plane"]["hosts"] = {
            f"host-{name}": {**(variables or {}), "kubeblocks_context": name} for name, variables in hosts.items()
        }

    inventory = copy_inventory(lab, tmp_path, rename_hosts)
    complete = run_playbook(lab, SITE, inventory=inventory)
    assert complete.code == 0, complete.output
    assert complete.changed == {"control": 0, "host-k8s-1": 0, "host-k8s-2": 0, "host-k8s-3": 0}
    part = run_playbook(lab, SITE, "--limit", "host-k8s-2", "--tags", "data_plane", inventory=inventory)
    assert part.code == 0, part.output
    assert part.changed == {"host-k8s-2": 0}


def test_role_on_one_host_at_a_time(lab: Lab) -> None:
    one_by_one = run_playbook(lab, "tests/integration/role.yml", "-e", "target=data_plane role=data_plane batch=1")
    assert one_by_one.code == 0, one_by_one.output
    assert one_by_one.changed == {"k8s-1": 0, "k8s-2": 0, "k8s-3": 0}


def test_site_reverts_manual_changes(lab: Lab) -> None:
    """Check that ``site`` repairs a ClusterRole without rules, a changed CRD, and a deleted binding."""
    pod_role = ("clusterrole", "kubeblocks-cluster-pod-role")
    kubectl(lab, "k8s-2", "patch", *pod_role, "--type=merge", "-p", '{"rules": []}')
    kubectl(lab, "k8s-3", "delete", "clusterrolebinding", "kubeblocks-operator")
    crd = "clusters.apps.kubeblocks.io"
    patch = '{"spec": {"names": {"categories": ["other"]}}}'
    kubectl(lab, "control", "patch", "crd", crd, "--type=merge", "-p", patch)
    repeated = run_playbook(lab, SITE)
    assert repeated.code == 0, repeated.output
    assert repeated.changed == {"control": 1, "k8s-1": 0, "k8s-2": 1, "k8s-3": 1}
    assert "missing rule: create, get, update events (core)" in repeated.output
    categories = kubectl(lab, "control", "get", "crd", crd, "-o", "jsonpath={.spec.names.categories}")
    assert "kubeblocks" in categories
    assert "other" not in categories


def test_changed_placement_is_refused(lab: Lab) -> None:
    """Check that another placement is refused, and that nothing is written.

    Preflight refuses it before the operator is changed, and the role etcd refuses it if that role runs alone.
    """
    changed = json.dumps({"etcd_placement": ["k8s-2", "k8s-1", "k8s-3"]})
    audit = AuditLog(lab)
    refused = run_playbook(lab, SITE, "-e", changed)
    assert refused.code != 0
    expected = (
        "preflight: 1 finding must be fixed before anything is written: placement: the members are placed on "
        "k8s-1,k8s-2,k8s-3, but k8s-2,k8s-1,k8s-3 was requested. Another placement would start duplicate members. Set "
        "etcd_placement to the current value. [placement.changed]"
    )
    assert expected in " ".join(refused.output.split())
    role = run_playbook(lab, "tests/integration/role.yml", "-e", "target=control role=etcd", "-e", changed)
    assert role.code != 0
    expected = (
        "control: cannot change Cluster etcd/etcd: its members are placed on k8s-1,k8s-2,k8s-3, but "
        "k8s-2,k8s-1,k8s-3 was requested. Another placement would start duplicate members. Set etcd_placement to the "
        "current value."
    )
    assert expected in " ".join(role.output.split())
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def test_context_with_a_member_cannot_be_removed(lab: Lab, tmp_path: Path) -> None:
    inventory = copy_inventory(lab, tmp_path, lambda hosts: hosts["data_plane"]["hosts"].pop("k8s-3"))
    audit = AuditLog(lab)
    refused = run_playbook(lab, SITE, inventory=inventory)
    assert refused.code != 0
    assert "[inventory.context_in_use]" in refused.output
    assert "[placement.unknown]" in refused.output
    writes = [line for lines in audit.writes().values() for line in lines]
    # The operator's kubeconfig would change, so preflight creates Pods.
    assert [line for line in writes if "/jobs" not in line] == []


def test_missing_token_is_created_without_a_restart(lab: Lab) -> None:
    """Check that ``site`` creates a missing token and keeps the others, without a restart of the operator.

    Ten minutes is the shortest lifetime that the API server grants.
    """

    def get_operator_pods() -> str:
        selector = ("-n", "kb-system", "-l", "app.kubernetes.io/instance=kubeblocks")
        return kubectl(lab, "control", "get", "pods", *selector, "-o", "jsonpath={.items[*].metadata.uid}")

    pods = get_operator_pods()
    delete = ("patch", *CREDENTIALS, "--type=json", "-p", '[{"op": "remove", "path": "/data/token-k8s-1"}]')
    kubectl(lab, "control", *delete)
    renewed = run_playbook(lab, SITE, "-e", "control_plane_token_seconds=600")
    assert renewed.code == 0, renewed.output
    assert read_credentials(lab)["token-k8s-1"]
    assert renewed.output.count("renewed: true") == 1
    assert "granted_seconds: 600" in renewed.output
    check_cron_job(lab)
    assert pods == get_operator_pods()
    # The next tests on this lab need a token that is valid for longer.
    kubectl(lab, "control", *delete)
    restored = run_playbook(lab, SITE)
    assert restored.code == 0, restored.output
    assert "granted_seconds: 3600" in restored.output  # the lab's API servers limit the lifetime


def check_cron_job(lab: Lab) -> None:
    """Run the CronJob for tokens once, and check that it replaces the token of k8s-1 without logging a token.

    The CronJob replaces tokens that would not last for two of its runs.
    """
    before, job = read_credentials(lab), ("-n", "kb-system", "job/renewal-test")
    kubectl(lab, "control", "create", "job", "-n", "kb-system", "renewal-test", f"--from=cronjob/{RENEWAL}")
    try:
        kubectl(lab, "control", "wait", *job, "--for=condition=complete", "--timeout=120s")
        log = kubectl(lab, "control", "logs", *job)
    finally:
        kubectl(lab, "control", "delete", *job)
    assert "k8s-1: the operator has a new token" in log
    assert "eyJ" not in log
    assert read_credentials(lab)["token-k8s-1"] != before["token-k8s-1"]


def read_credentials(lab: Lab) -> dict[str, str]:
    """Return the data of the operator's Secret with its kubeconfig and tokens, still in base64."""
    data: dict[str, str] = json.loads(kubectl(lab, "control", "get", *CREDENTIALS, "-o", "json"))["data"]
    return data
