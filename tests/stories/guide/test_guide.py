"""Test the three inventories of docs/explanation/kubeblocks-guide.md with the real KubeBlocks 0.9.0.

That page is for readers of KubeBlocks' own guide to several clusters.
"""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml

from helpers.etcd_clients import Writer, get_services
from helpers.failover import SHORT_WINDOW, get_object, have_marks, retry_until_unmarked, retry_while_uncertain
from helpers.labs import StartLab, inject_faults, make_lab, shorten_restart_pauses
from helpers.load_balancers import DATA_PLANES, PODS, await_endpoints, client_targets
from helpers.playbooks import PATIENT, ROOT, PlaybookResult, kubectl, run_playbook
from helpers.uninstall import await_same_objects, list_before_site, list_everything
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.cluster.api import Api
from lab.inventory import ACCEPTED
from lab.settings import OLDER_KUBEBLOCKS, Lab

_PAGE = (ROOT / "docs" / "explanation" / "kubeblocks-guide.md").read_text()
ONE_CLOUD, SEVERAL_CLOUDS, OWN_MACHINES = map(yaml.safe_load, re.findall(r"```yaml\n(.*?)```", _PAGE, re.S))
_KEY = "service.beta.kubernetes.io/"
_UNIQUE = {"apps.kubeblocks.io/multi-cluster-service-placement": "unique"}


@pytest.fixture(scope="module")
def lab(start_lab: StartLab) -> Lab:
    """Provide a lab of empty clusters for KubeBlocks 0.9, with short pauses before containers restart."""
    new_lab = start_lab(make_lab(kubeblocks=OLDER_KUBEBLOCKS))
    shorten_restart_pauses(new_lab)
    return new_lab


@pytest.fixture(scope="module", autouse=True)
def before(lab: Lab) -> set[str]:
    """Provide all objects of the lab before ``site`` has run, each as ``CONTEXT KIND NAMESPACE/NAME``."""
    return list_before_site(lab)


def run(lab: Lab, playbook: str, example: dict[str, Any], *words: str, **more: Any) -> PlaybookResult:
    """Run a playbook with the variables of an example from the page, and return its result, also if it fails.

    The playbook is named without its folder and suffix. ``words`` are further arguments of ansible-playbook, and
    ``more`` has further variables. If the example names clouds, MetalLB stands in for them.
    """
    own: dict[str, Any] = {"kubeblocks_accept": [*ACCEPTED, *example.get("kubeblocks_accept", [])]}
    own |= {"load_balancer_addresses": "{{ lab_pool | default([]) }}"} if "kubeblocks_clouds" in example else {}
    variables = json.dumps(example | own | SHORT_WINDOW | more)
    return run_playbook(lab, f"playbooks/{playbook}.yml", "-e", variables, *words)


def succeed(lab: Lab, playbook: str, example: dict[str, Any], *words: str, **more: Any) -> PlaybookResult:
    """Run a playbook with the variables of an example, and return its result, or fail if it does not succeed."""
    result = run(lab, playbook, example, *words, **more)
    assert result.code == 0, result.output
    return result


def get_cluster(lab: Lab) -> dict[str, Any]:
    """Read the Cluster ``etcd/etcd`` from the control plane, in the API version of KubeBlocks 0.9."""
    return get_object(lab, "apps.kubeblocks.io/v1alpha1/clusters", "etcd", "etcd")


def list_leaders(lab: Lab, contexts: list[str] = DATA_PLANES) -> list[str]:
    """Return those of these contexts that have a Pod that KubeBlocks has labelled as the leader."""
    words = ("get", "pods", "-n", "etcd", "-l", "kubeblocks.io/role=leader", "-o", "name")
    return [context for context in contexts if kubectl(lab, context, *words).strip()]


def await_running(lab: Lab) -> None:
    """Wait until the etcd's Cluster is ``Running``, and exactly one data plane has a Pod labelled as the leader."""
    wait_until(lambda: get_cluster(lab)["status"]["phase"] == "Running" and len(list_leaders(lab)) == 1)


def require_database(lab: Lab, example: dict[str, Any]) -> None:
    """Create the etcd of an example unless an earlier test has left an etcd, and wait until it runs."""
    if not Api(lab.node("control"), timeout=60).get("/apis/apps.kubeblocks.io/v1alpha1/namespaces/etcd/clusters/etcd"):
        succeed(lab, "site", example)
    await_running(lab)


def check_cluster(lab: Lab, service_type: str, annotations: dict[str, str]) -> None:
    """Check that the etcd runs in all data planes, and that its Cluster is like the manifest in the guide.

    ``service_type`` and ``annotations`` are expected for the Services of the peers.
    """
    await_running(lab)
    cluster = get_cluster(lab)
    assert cluster["metadata"]["annotations"]["apps.kubeblocks.io/multi-cluster-placement"] == "k8s-1,k8s-2,k8s-3"
    (component,) = cluster["spec"]["componentSpecs"]
    assert (component["componentDef"], component["replicas"]) == ("etcd-0.9.0", 3)
    expected = {"name": "peer", "podService": True, "serviceType": service_type, "annotations": annotations}
    assert component["services"] == [expected]
    for context, pod in zip(DATA_PLANES, PODS, strict=True):
        assert get_object(lab, "pods", pod, "etcd", context)["status"]["phase"] == "Running"


def check_second_run(lab: Lab, example: dict[str, Any]) -> None:
    """Check that another run of ``site`` with the variables of this example succeeds and changes nothing."""
    again = succeed(lab, "site", example)
    assert not any(again.changed.values()), again.output


@contextmanager
def writing(lab: Lab, example: dict[str, Any]) -> Iterator[Writer]:
    """Write to the etcd during the block through the addresses from database_endpoints, and yield the Writer.

    Fails if an acknowledged write is lost. Prints the longest time without writes.
    """
    kind = example["endpoints_client_exposure"]
    found = await_endpoints(lab, lambda result: sorted(client_targets(result, kind)) == PODS)
    targets = ",".join(client_targets(found, kind).values())
    with Writer(targets, "guide") as writer:
        await_write(writer)
        yield writer
        await_write(writer)
    assert writer.find_lost(targets) == []
    print(f"Effect: {writer.get_longest_gap():.1f} s without writes, {len(writer.acknowledged)} written, none lost")


def await_write(writer: Writer) -> None:
    """Wait until two more writes of this Writer are acknowledged, so that one has begun after this call."""
    count = len(writer.acknowledged)
    wait_until(lambda: len(writer.acknowledged) > count + 1)


def lose_the_leader(lab: Lab, example: dict[str, Any]) -> None:
    """Cut off the cluster of the leader, and check ``failover``, ``site`` and ``failback`` with this example.

    A client writes all the time, and must lose no write. The Cluster must be protected from deletion while the data
    plane is marked.
    """
    require_database(lab, example)
    (lost,) = wait_for(lambda: list_leaders(lab), lambda leaders: len(leaders) == 1)
    with writing(lab, example) as writer:
        with inject_faults(lab, faults.Fault(lost, "partition")):
            await_write(writer)
            marked = retry_while_uncertain(lambda: run(lab, "failover", example))
            assert marked.code == 0 and have_marks(lab, lost), marked.output
            # Only an operator that works again labels the new leader, and sees that a member is missing.
            wait_until(lambda: len(list_leaders(lab, [each for each in DATA_PLANES if each != lost])) == 1)
            wait_until(lambda: get_cluster(lab)["status"]["phase"] != "Running")
            with pytest.raises(AssertionError, match="while marked as unavailable"):
                kubectl(lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", "etcd", "etcd")
            succeed(lab, "site", example)
        retry_until_unmarked(lambda: run(lab, "failback", example))
    assert have_marks(lab)
    await_running(lab)
    succeed(lab, "status", example)


def delete_database(lab: Lab, example: dict[str, Any]) -> None:
    """Delete the etcd with ``uninstall``, and wait until the data planes have no objects of it or of KubeBlocks.

    The operator stays. Objects of KubeBlocks are those with ``kubeblocks.io`` in their names, such as the CRD for
    stubs.
    """
    succeed(lab, "uninstall", example, uninstall_databases="etcd/etcd", uninstall_level="databases", **PATIENT)
    pattern = re.compile(r"kubeblocks\.io| etcd/(?!default$|kube-root-ca)")
    wait_for(lambda: [*filter(pattern.search, list_everything(lab, DATA_PLANES))], lambda left: not left, timeout=90)


def test_what_it_lacks_is_refused_before_anything_is_written(lab: Lab, before: set[str]) -> None:
    more = {"etcd_tls": True, "postgresql_name": "db", "kubeblocks_tolerations": [{"operator": "Exists"}]}
    refused = run(lab, "site", OWN_MACHINES | more)
    for feature in ("TLS", "PostgreSQL", "settings for the Pods of members"):
        assert refused.code and f"does not offer {feature} with KubeBlocks 0.9" in refused.joined_output, refused.output
    assert "[version.feature]" in refused.output
    refused = run(lab, "site", SEVERAL_CLOUDS | {"kubeblocks_accept": []})
    assert refused.code and "[exposure.plain_internet]" in refused.output, refused.output
    await_same_objects(lab, before)


def test_own_machines(lab: Lab) -> None:
    succeed(lab, "site", OWN_MACHINES)
    assert get_cluster(lab)["status"]["phase"] == "Running"
    check_cluster(lab, "ClusterIP", {"service.cilium.io/global": "true"})
    check_second_run(lab, OWN_MACHINES)


def test_switchover_and_backup(lab: Lab, tmp_path: Path) -> None:
    require_database(lab, OWN_MACHINES)
    (leader,) = list_leaders(lab)
    with writing(lab, OWN_MACHINES):
        succeed(lab, "switchover", OWN_MACHINES, switchover_avoid=[leader])
        succeed(lab, "backup", OWN_MACHINES, backup_folder=str(tmp_path))
    wait_for(lambda: list_leaders(lab), lambda leaders: len(leaders) == 1 and leaders != [leader])
    assert [*tmp_path.rglob("*.db*")]


@pytest.mark.parametrize(
    ("playbook", "more", "expected"),
    [
        ("repair", {}, "does not offer repair with KubeBlocks 0.9"),
        ("restore", {"restore_give_up": ["k8s-2", "k8s-3"]}, "does not offer restore with KubeBlocks 0.9"),
        ("site", {"etcd_quota": "1Gi"}, "does not offer another version or other settings of etcd"),
        ("site", {"kubeblocks_version": "1.0.2"}, "[version.other_series]"),
    ],
)
def test_refusals(lab: Lab, playbook: str, more: dict[str, Any], expected: str) -> None:
    require_database(lab, OWN_MACHINES)
    refused = run(lab, playbook, OWN_MACHINES | more)
    assert refused.code and expected in refused.joined_output and not any(refused.changed.values()), refused.output


def test_it_fails_without_stubs(lab: Lab) -> None:
    """Check that the etcd fails without stubs, that ``status`` says so, and that ``site`` creates them again.

    The agent of KubeBlocks keeps a Cluster that it has read, so each Pod has to start again.
    """
    require_database(lab, OWN_MACHINES)
    for context in DATA_PLANES:
        kubectl(lab, context, "delete", "crd", "clusters.apps.kubeblocks.io")
    for context, pod in zip(DATA_PLANES, PODS, strict=True):
        kubectl(lab, context, "delete", "pod", "-n", "etcd", pod, "--grace-period=1")
    wait_until(lambda: get_cluster(lab)["status"]["phase"] in ("Failed", "Abnormal"))
    print(f"Effect: without stubs it is {get_cluster(lab)['status']['phase']}")
    assert "k8s-1 has no stub of its Cluster" in run(lab, "status", OWN_MACHINES).joined_output
    succeed(lab, "site", OWN_MACHINES)
    await_running(lab)


def test_lost_cluster_in_a_mesh(lab: Lab) -> None:
    lose_the_leader(lab, OWN_MACHINES)
    delete_database(lab, OWN_MACHINES)


def test_one_cloud(lab: Lab) -> None:
    succeed(lab, "site", ONE_CLOUD)
    check_cluster(lab, "LoadBalancer", _UNIQUE | {f"{_KEY}alibaba-cloud-loadbalancer-address-type": "intranet"})
    assert [name for name in get_services(lab, "k8s-2") if "peer" in name] == ["etcd-etcd-peer-1"]
    check_second_run(lab, ONE_CLOUD)


def test_lost_cluster_behind_load_balancers(lab: Lab) -> None:
    lose_the_leader(lab, ONE_CLOUD)
    delete_database(lab, ONE_CLOUD)


def test_several_clouds(lab: Lab) -> None:
    succeed(lab, "site", SEVERAL_CLOUDS)
    annotations = {
        f"{_KEY}alibaba-cloud-loadbalancer-address-type": "internet",
        f"{_KEY}volcengine-loadbalancer-subnet-id": "subnet-0123456789",
        f"{_KEY}volcengine-loadbalancer-address-type": "PUBLIC",
    }
    check_cluster(lab, "LoadBalancer", _UNIQUE | annotations)


def test_nothing_is_left(lab: Lab, before: set[str]) -> None:
    require_database(lab, SEVERAL_CLOUDS)
    succeed(lab, "uninstall", SEVERAL_CLOUDS, uninstall_databases="etcd/etcd", **PATIENT)
    await_same_objects(lab, before)
