"""Test that ``site.yml`` creates a Cilium Cluster Mesh on clusters without a network, and an etcd over it."""

import json
from itertools import permutations

from helpers.etcd_repairs import check_write_and_read
from helpers.mesh import KUBE_SYSTEM, get_mesh_info, list_contexts, list_objects
from helpers.playbooks import SITE, AuditLog, PlaybookResult, kubectl, run_playbook
from helpers.waiting import wait_until
from lab.settings import Lab


def read_cilium_state(lab: Lab) -> dict[str, tuple[list[str], list[str]]]:
    """Return for each context the Pods of ``kube-system`` and the revisions of Cilium's Helm release.

    A Pod is given as its UID with the restart counts of its containers, and a revision as its number and status, such
    as ``1 deployed``.
    """
    states = {}
    for context in list_contexts(lab):
        pods = [
            f"{pod['metadata']['uid']} {[status['restartCount'] for status in pod['status']['containerStatuses']]}"
            for pod in list_objects(lab, context, "pods", "-n", KUBE_SYSTEM)
        ]
        secrets = list_objects(lab, context, "secrets", "-n", KUBE_SYSTEM, "-l", "owner=helm,name=cilium")
        labels = [secret["metadata"]["labels"] for secret in secrets]
        states[context] = (sorted(pods), [f"{label['version']} {label['status']}" for label in labels])
    return states


def test_mesh_of_all_clusters_with_etcd(lab: Lab, mesh_site: PlaybookResult) -> None:
    result = get_mesh_info(lab, wait=True, wait_timeout=600)
    assert result["healthy"], result["table"]
    links = result["links"]
    assert {(link["source"], link["target"]) for link in links} == set(permutations(list_contexts(lab), 2))
    assert all(link["nodes"] == 1 and link["last_contact"] is not None for link in links)
    phase = ("-n", "etcd", "etcd", "-o", "jsonpath={.status.phase}")
    wait_until(lambda: kubectl(lab, "control", "get", "clusters.apps.kubeblocks.io", *phase) == "Running")
    check_write_and_read(lab)
    ca = ("get", "secret", "-n", KUBE_SYSTEM, "cilium-ca", "-o", "jsonpath={.data}")
    secrets = {context: json.loads(kubectl(lab, context, *ca)) for context in list_contexts(lab)}
    assert len({secret["ca.crt"] for secret in secrets.values()}) == 1
    assert [context for context, secret in secrets.items() if "ca.key" in secret] == ["control"]


def test_second_run_changes_nothing(lab: Lab, mesh_site: PlaybookResult) -> None:
    """Check that a second ``site`` writes nothing, creates no revision of Cilium's release, and restarts no Pod."""
    before, audit = read_cilium_state(lab), AuditLog(lab)
    repeated = run_playbook(lab, SITE)
    assert repeated.code == 0, repeated.output
    assert set(repeated.changed.values()) == {0}, repeated.output
    assert read_cilium_state(lab) == before
    assert all(revisions == ["1 deployed"] for _pods, revisions in before.values())
    writes = [write for writes in audit.writes().values() for write in writes if "/leases/" not in write]
    assert writes == []


def test_output_has_no_private_keys(lab: Lab, mesh_site: PlaybookResult) -> None:
    assert "Secret cilium-ca" in mesh_site.output, "the diff names the objects that are written"
    key = kubectl(lab, "control", "get", "secret", "-n", KUBE_SYSTEM, "cilium-ca", "-o", r"jsonpath={.data.ca\.key}")
    assert key[100:160] not in mesh_site.output
    assert "PRIVATE KEY" not in mesh_site.output
