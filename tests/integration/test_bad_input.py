"""Test that preflight reports wrong input before anything is written, and compare the complete messages.

tests/stories/api has more cases with ``site.yml``.
"""

import json
from pathlib import Path
from typing import Any

import pytest

from helpers.kubeblocks import make_small_crd
from helpers.objects import create_objects
from helpers.playbooks import AuditLog, copy_inventory, kubectl, make_contexts, run_playbook, split_kubeconfig
from helpers.preflight import check_refusal, check_refusal_of_site
from helpers.rbac import LAB_CHARTS
from lab.build.packages import tools
from lab.inventory import CHARTS
from lab.settings import Lab


def list_contexts(lab: Lab, kubeconfig: Path | str, *more: str) -> list[dict[str, Any]]:
    """Return the option ``contexts`` for the lab and for ``more`` data planes, all with this kubeconfig."""
    added = [{"name": name, "context": name, "plane": "data"} for name in more]
    return [{**entry, "kubeconfig": str(kubeconfig)} for entry in [*make_contexts(lab), *added]]


def test_missing_context(api_lab: Lab) -> None:
    check_refusal(
        api_lab,
        [
            f"k8s-9: cannot find context 'k8s-9' in kubeconfig {api_lab.kubeconfig}: it has control, k8s-1, k8s-2, "
            "k8s-3. Without a context this cluster cannot be reached. Add the context to the kubeconfig, or set "
            "kubeblocks_context or kubeblocks_kubeconfig for this host. [context.missing]"
        ],
        contexts=list_contexts(api_lab, api_lab.kubeconfig, "k8s-9"),
    )


def test_users_with_the_same_name(api_lab: Lab, tmp_path: Path) -> None:
    """Check that preflight explains why logins fail if several kubeconfigs have a user of the same name.

    kubeadm calls the user in each kubeconfig kubernetes-admin.
    """
    joined = split_kubeconfig(api_lab, tmp_path, user_name="kubernetes-admin")
    control, *others = joined.split(":")
    findings = [
        finding
        for other, node in zip(others, api_lab.nodes[1:], strict=True)
        for finding in (
            f"{node.name}: cannot get namespaces kube-system: Unauthorized. Without a valid credential, nothing in "
            "this cluster can be read or written. Log in again until kubectl works with this context, or renew the "
            "credential in the kubeconfig. [access.credential]",
            f"{node.name}: the user kubernetes-admin in the kubeconfig comes from {control} and not from {other}. If "
            "several files have an entry with this name, only the first one counts, as with kubectl. Rename the entry "
            "in one of the files, or set kubeblocks_kubeconfig for this host to its own file. [context.mixed]",
        )
    ]
    check_refusal(api_lab, findings, contexts=list_contexts(api_lab, joined))


def test_two_data_planes_in_same_cluster(api_lab: Lab, tmp_path: Path) -> None:
    uid = kubectl(api_lab, "k8s-1", "get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}")
    kubeconfig = json.loads(api_lab.kubeconfig.read_text())
    kubeconfig["contexts"].append({**kubeconfig["contexts"][1], "name": "again"})
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(kubeconfig))
    folder = tmp_path / "inventory"
    folder.mkdir()
    inventory = copy_inventory(api_lab, folder, lambda hosts: hosts["data_plane"]["hosts"].update({"again": None}))
    check_refusal(
        api_lab,
        [
            f"again: k8s-1 and again are the same cluster (kube-system has UID {uid}). Two data planes in one cluster "
            "fail together, and the operator would treat them as two. Use a different cluster for each host. "
            "[identity.duplicate]"
        ],
        contexts=list_contexts(api_lab, path, "again"),
    )
    audit = AuditLog(api_lab)
    words = ["-e", f"kubeblocks_kubeconfig={path}", "-e", "target=control role=control_plane"]
    role_result = run_playbook(api_lab, "tests/integration/role.yml", *words, inventory=inventory)
    assert role_result.code != 0
    message = "control: cannot write to this context, and nothing was written: again: k8s-1 and again"
    assert message in role_result.joined_output
    assert audit.writes() == {node.name: [] for node in api_lab.nodes}


def test_unreachable_api_server(api_lab: Lab, tmp_path: Path) -> None:
    kubeconfig = json.loads(api_lab.kubeconfig.read_text())
    kubeconfig["clusters"][2]["cluster"]["server"] = "https://127.0.0.1:9"
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(kubeconfig))
    check_refusal(
        api_lab,
        [
            "k8s-2: https://127.0.0.1:9 does not respond: Connection refused. A cluster that does not respond cannot "
            "be prepared. Check that the cluster is running, that its address is reachable from here, and that the "
            "credential is valid. [api.unreachable]"
        ],
        contexts=list_contexts(api_lab, path),
    )


def test_data_plane_with_crds(api_lab: Lab) -> None:
    with create_objects(api_lab, "k8s-3", make_small_crd("apps.kubeblocks.io", "Cluster", scope="Namespaced")):
        check_refusal(
            api_lab,
            [
                "k8s-3: this data plane has CRDs of KubeBlocks (clusters.apps.kubeblocks.io). Its garbage collector "
                "would delete the members' Services, Pods and volumes as orphans. Check that no other database uses "
                "them, then delete the CRDs *.kubeblocks.io on this cluster. [crds.present]"
            ],
        )


def test_missing_helm(api_lab: Lab) -> None:
    check_refusal(
        api_lab,
        [
            "ansible host: the program helm cannot be run (helm-none-such: command not found). The operator is "
            "installed by Helm. Install helm 3.17 or newer on this host, or set kubeblocks_helm_binary to its path. "
            "[helm.missing]"
        ],
        helm_binary="helm-none-such",
    )


def test_unsupported_helm(api_lab: Lab, tmp_path: Path) -> None:
    """Check that preflight refuses a helm whose major version is too new.

    The test wraps the lab's helm in a script that reports the next major version.
    """
    version = "v5.0.1"
    needed = "The collection kubernetes.core needs helm 3.17 or newer, below 5. Install helm 3.17 or newer, below 5"
    helm = tmp_path / "helm"
    helm.write_text(f'#!/bin/sh\n[ "$1" = version ] && exec echo {version}\nexec {tools() / "helm"} "$@"\n')
    helm.chmod(0o755)
    check_refusal(
        api_lab,
        [
            f"ansible host: {helm} is {version}. {needed}, or set kubeblocks_helm_binary to the path of such a helm. "
            "[helm.version]"
        ],
        helm_binary=str(helm),
    )


def test_missing_chart(api_lab: Lab) -> None:
    chart = CHARTS / "none-such"
    check_refusal(
        api_lab,
        [
            f'ansible host: the chart {chart} cannot be found (path "{chart}" not found). Nothing can be installed '
            "without it. Check the chart's name, version and repository, and that the repository is reachable. "
            "[chart.missing]"
        ],
        charts=[{"release": "kubeblocks", "ref": str(chart)}, *LAB_CHARTS[1:]],
    )


def test_unreadable_crds(api_lab: Lab, tmp_path: Path) -> None:
    check_refusal(
        api_lab,
        [
            f"ansible host: cannot read the CRDs from {tmp_path}: it has no YAML files. The operator needs its CRDs. "
            "Set kubeblocks_crds to a file, a directory or a URL that can be read from here. [crds.unreadable]"
        ],
        crds=str(tmp_path),
    )


def test_unknown_context_in_placement(api_lab: Lab) -> None:
    check_refusal(
        api_lab,
        [
            "k8s-7: the placement names 'k8s-7', which is not a data plane (data planes: k8s-1, k8s-2, k8s-3). "
            "KubeBlocks ignores unknown names, so the member would never be created. Correct etcd_placement, or add "
            "the context to the group data_plane. [placement.unknown]"
        ],
        placement=["k8s-1", "k8s-7", "k8s-3"],
    )


@pytest.mark.quick
def test_site_stops_with_several_findings(api_lab: Lab, small_crds: str) -> None:
    check_refusal_of_site(
        api_lab,
        [
            "ansible host: the program helm cannot be run (helm-none-such: command not found). The operator is "
            "installed by Helm. Install helm 3.17 or newer on this host, or set kubeblocks_helm_binary to its path. "
            "[helm.missing]",
            "k8s-7: the placement names 'k8s-7', which is not a data plane (data planes: k8s-1, k8s-2, k8s-3). "
            "KubeBlocks ignores unknown names, so the member would never be created. Correct etcd_placement, or add "
            "the context to the group data_plane. [placement.unknown]",
        ],
        etcd_placement=["k8s-1", "k8s-7", "k8s-3"],
        kubeblocks_helm_binary="helm-none-such",
        kubeblocks_crds=small_crds,
    )


def test_restore_stops_at_a_typo_until_it_is_accepted(api_lab: Lab) -> None:
    """Check that a misspelled variable stops the playbook ``restore`` until the finding is accepted.

    Without the target time, the playbook would restore to the end of the archive.
    """
    words = ["playbooks/restore.yml", "-e", "restore_name=db2 restore_time=2026-12-24T18:30:00Z"]
    refused = run_playbook(api_lab, *words)
    assert refused.code and "The nearest one is restore_target_time" in refused.joined_output
    assert "PLAY [Restore" not in refused.output
    accepted = run_playbook(api_lab, *words, "-e", "kubeblocks_accept=inventory.variable=restore_time")
    assert "PLAY [Restore" in accepted.output
