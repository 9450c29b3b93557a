"""Test the control plane's own cluster as one of the data planes, which must be enabled explicitly.

The contexts have names that tools give them, and that Kubernetes would not accept.
"""

import base64
import json
from pathlib import Path
from typing import Any

import pytest

from helpers.failover import mark_in_operator
from helpers.load_balancers import check_status_report
from helpers.playbooks import (
    PATIENT,
    SITE,
    AuditLog,
    PlaybookResult,
    copy_inventory,
    kubectl,
    run_playbook,
    write_kubeconfig,
)
from helpers.uninstall import UNINSTALL, await_same_objects, list_before_site
from lab.settings import Lab

# Host → node, name of the context. Each host has its own kubeconfig.
CONTEXTS = {
    "control": ("control", "kubernetes-admin@kubernetes"),
    "k8s-1": ("k8s-1", "kubernetes-admin@kubernetes"),
    "k8s-2": ("k8s-2", "arn:aws:eks:eu-west-1:111122223333:cluster/databases"),
    "own": ("control", "second@kubernetes"),
}
ENABLED = "-e", "kubeblocks_control_plane_is_data_plane=true"
pytestmark = pytest.mark.unhealed


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Lab:
    """Provide the lab of empty clusters, because these tests run ``site`` with an inventory of their own."""
    return empty_lab


@pytest.fixture(scope="module", autouse=True)
def before(lab: Lab) -> set[str]:
    """Provide all objects of the lab before ``site`` has run, each as ``CONTEXT KIND NAMESPACE/NAME``."""
    return list_before_site(lab)


@pytest.fixture(scope="module")
def inventory(lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Provide the folder of an inventory whose data plane ``own`` is the cluster of the control plane.

    That data plane takes the place of k8s-3. Each host has its own kubeconfig.
    """
    kubeconfigs = tmp_path_factory.mktemp("kubeconfigs")

    def change_hosts(hosts: dict[str, Any]) -> None:
        del hosts["data_plane"]["hosts"]["k8s-3"]
        hosts["data_plane"]["hosts"]["own"] = None
        for group in hosts.values():
            for host, variables in group["hosts"].items():
                node, context = CONTEXTS[host]
                kubeconfig = write_kubeconfig(lab, node, context, kubeconfigs / host)
                access = {"kubeblocks_context": context, "kubeblocks_kubeconfig": kubeconfig}
                group["hosts"][host] = {**(variables or {}), **access}

    return copy_inventory(lab, tmp_path_factory.mktemp("own"), change_hosts)


@pytest.fixture(scope="module")
def site(lab: Lab, inventory: Path) -> PlaybookResult:
    """Run ``site`` with the control plane as a data plane, and provide the result of this successful run."""
    result = run_playbook(lab, SITE, *ENABLED, inventory=inventory)
    assert result.code == 0, result.output
    return result


def test_own_cluster_is_refused_by_default(lab: Lab, inventory: Path) -> None:
    audit = AuditLog(lab)
    refused = run_playbook(lab, SITE, inventory=inventory)
    assert refused.code != 0
    uid = kubectl(lab, "control", "get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}")
    expected = (
        "preflight: 1 finding must be fixed before anything is written: own: control and own are the same cluster "
        f"(kube-system has UID {uid}). A control plane and a data plane in one cluster fail together, and the operator "
        "would treat them as two. Use a different cluster for each host, or set "
        "kubeblocks_control_plane_is_data_plane. [identity.duplicate]"
    )
    assert expected in " ".join(refused.output.split())
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def test_members_form_one_etcd(lab: Lab, inventory: Path, site: PlaybookResult) -> None:
    def is_one_etcd(report: str) -> bool:
        own_lines = "".join(line for line in report.splitlines() if line.strip().startswith("own "))
        is_complete = (
            "control ready etcd/etcd Cluster Running" in " ".join(report.split()) and report.count("in use") == 3
        )
        return is_complete and "etcd-etcd-2 " in own_lines and "3 of 3 members vote" in report

    check_status_report(lab, site, is_one_etcd, *ENABLED, inventory=inventory)
    secret = json.loads(
        kubectl(lab, "control", "get", "secret", "-n", "kb-system", "kubeblocks-contexts", "-o", "json")
    )
    kubeconfig = json.loads(base64.b64decode(secret["data"]["kubeconfig"]))
    servers = {entry["name"]: entry["cluster"]["server"] for entry in kubeconfig["clusters"]}
    assert servers["own"] == "https://kubernetes.default.svc:443"
    assert servers["k8s-1"] == lab.node("k8s-1").server


@pytest.mark.usefixtures("site")
def test_second_run_changes_nothing(lab: Lab, inventory: Path) -> None:
    repeated = run_playbook(lab, SITE, *ENABLED, inventory=inventory)
    assert repeated.code == 0, repeated.output
    assert set(repeated.changed.values()) == {0}, repeated.output


@pytest.mark.usefixtures("site")
def test_marked_own_cluster_is_reported(lab: Lab, inventory: Path) -> None:
    """Check that preflight refuses a mark on the data plane that is the control plane itself.

    Somebody has set the mark in the operator's arguments, without ``failover``.
    """
    with mark_in_operator(lab, "own"):
        refused = run_playbook(lab, "playbooks/preflight.yml", *ENABLED, inventory=inventory)
    assert refused.code != 0
    assert "own: context own is marked as unavailable, but it is the control plane itself." in refused.output
    assert "[identity.control_plane_marked]" in refused.output


@pytest.mark.usefixtures("site")
def test_nothing_is_left(lab: Lab, inventory: Path, before: set[str]) -> None:
    variables = json.dumps({"uninstall_databases": "etcd/etcd", **PATIENT})
    removed = run_playbook(lab, UNINSTALL, *ENABLED, "-e", variables, inventory=inventory)
    assert removed.code == 0, removed.output
    await_same_objects(lab, before)
