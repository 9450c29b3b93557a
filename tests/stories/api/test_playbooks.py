"""Test what playbooks and roles do with inventories, variables and tags.

Each of these cases needs a start of Ansible.
"""

import json
from contextlib import ExitStack
from pathlib import Path

import pytest

from helpers.playbooks import AuditLog, copy_inventory, kubectl, run_playbook
from helpers.preflight import DATA_PLANES, check_refusal_of_site, create_operator
from lab.build.packages import tools
from lab.settings import Lab


@pytest.mark.parametrize(("hosts", "listed"), [([], "none"), (["control", "other"], "control, other")])
def test_number_of_control_planes(api_lab: Lab, tmp_path: Path, hosts: list[str], listed: str) -> None:
    inventory = copy_inventory(
        api_lab, tmp_path, lambda groups: groups.update({"control_plane": {"hosts": dict.fromkeys(hosts)}})
    )
    check_refusal_of_site(
        api_lab,
        [
            f"inventory: group control_plane has {len(hosts)} hosts ({listed}). KubeBlocks has exactly one control "
            "plane. Put exactly one host into the group control_plane. [inventory.control_plane]"
        ],
        inventory=inventory,
    )
    audit = AuditLog(api_lab)
    role_result = run_playbook(
        api_lab, "tests/integration/role.yml", "-e", "target=k8s-1 role=data_plane", inventory=inventory
    )
    assert role_result.code != 0
    assert "[inventory.control_plane]" in role_result.output
    assert audit.writes() == {node.name: [] for node in api_lab.nodes}


def test_host_in_both_groups(api_lab: Lab, tmp_path: Path) -> None:
    inventory = copy_inventory(api_lab, tmp_path, lambda hosts: hosts["data_plane"]["hosts"].update({"control": None}))
    check_refusal_of_site(
        api_lab,
        [
            "control: this host is in both groups control_plane and data_plane. One host is one context, and it would "
            "be configured as both. Remove it from one group. [inventory.both_planes]"
        ],
        inventory=inventory,
    )


def test_variables_reach_preflight(api_lab: Lab, tmp_path: Path) -> None:
    """Check that the variables of the roles reach the module preflight_info, and cause its findings.

    tests/integration compares the messages of these findings, but gives the options directly to the module.
    """
    helm, empty = tmp_path / "helm", tmp_path / "empty"
    helm.write_text(f'#!/bin/sh\n[ "$1" = version ] && exec echo v5.0.1\nexec {tools() / "helm"} "$@"\n')
    helm.chmod(0o755)
    empty.mkdir()
    inventory = copy_inventory(api_lab, tmp_path, lambda hosts: hosts["data_plane"]["hosts"].update({"k8s-9": None}))
    variables = {
        "kubeblocks_accept": ["storage.default_class"],
        "kubeblocks_helm_binary": str(helm),
        "kubeblocks_chart_ref": str(tmp_path / "none-such"),
        "kubeblocks_crds": str(empty),
        "data_plane_manage_access": False,
    }
    audit = AuditLog(api_lab)
    result = run_playbook(api_lab, "playbooks/site.yml", "-e", json.dumps(variables), inventory=inventory)
    assert result.code != 0
    assert "preflight: 7 findings must be fixed" in result.joined_output, result.output
    for finding in ("context.missing", "helm.version", "chart.missing", "crds.unreadable", "operator.missing"):
        assert f"[{finding}]" in result.output
    assert audit.writes() == {node.name: [] for node in api_lab.nodes}


def test_cluster_role_binding_with_another_role(api_lab: Lab) -> None:
    """Check that a ClusterRoleBinding with the operator's name but another roleRef is reported.

    The role data_plane must report it before it writes anything.
    """
    words = ["clusterrolebinding", "kubeblocks-operator"]
    kubectl(api_lab, "k8s-2", "create", *words, "--clusterrole=view", "--user=other")
    try:
        audit = AuditLog(api_lab)
        result = run_playbook(api_lab, "tests/integration/role.yml", "-e", "target=k8s-2 role=data_plane")
        assert result.code != 0
        assert (
            "k8s-2: cannot apply ClusterRoleBinding kubeblocks-operator: its roleRef is not kubeblocks-operator, and "
            "Kubernetes does not allow changes to a roleRef. Find out who created it, then delete it: kubectl "
            "--context k8s-2 delete clusterrolebinding kubeblocks-operator"
        ) in result.joined_output
        assert audit.writes()["k8s-2"] == []
    finally:
        kubectl(api_lab, "k8s-2", "delete", *words)


@pytest.mark.parametrize(
    ("words", "hosts"),
    [
        (["--limit", "k8s-1"], ["k8s-1"]),
        (["--limit", "control", "--tags", "control_plane"], ["control"]),
        (["--tags", "data_plane"], ["control", *DATA_PLANES]),
    ],
)
def test_parts_of_site(stocked_lab: Lab, tmp_path: Path, words: list[str], hosts: list[str]) -> None:
    """Check that ``site`` works with ``--limit`` and ``--tags`` once the operator uses all data planes."""
    with ExitStack() as stack:
        create_operator(",".join(DATA_PLANES))(stocked_lab, stack, tmp_path)
        result = run_playbook(stocked_lab, "playbooks/site.yml", "--check", "-e", "etcd_storage_class=standard", *words)
    assert result.code == 0, result.output
    assert sorted(result.changed) == hosts
