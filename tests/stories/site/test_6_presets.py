"""Test the annotations for clouds on the Services that KubeBlocks creates.

The tests cover each cloud, each pair of clouds, and both scopes. No cloud controller runs here, so the Services get no
address and no Pod is started. Only the annotations are checked.
"""

import itertools
import json
from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules import etcd_cluster as _cluster
from helpers.etcd_clients import get_services
from helpers.etcd_repairs import succeed
from helpers.playbooks import AuditLog, kubectl, run_playbook
from helpers.specs import to_spec
from helpers.waiting import wait_for
from lab.settings import Lab

PREFIX = "service.beta.kubernetes.io"
SUBNET = f"{PREFIX}/volcengine-loadbalancer-subnet-id"
# From the documentation of the clouds, independent of the product code: cloud → (internal, internet).
DOCUMENTED: dict[str, tuple[dict[str, str], dict[str, str]]] = {
    "ack": (
        {f"{PREFIX}/alibaba-cloud-loadbalancer-address-type": "intranet"},
        {f"{PREFIX}/alibaba-cloud-loadbalancer-address-type": "internet"},
    ),
    "vke": (
        {f"{PREFIX}/volcengine-loadbalancer-address-type": "PRIVATE", SUBNET: "subnet-1"},
        {f"{PREFIX}/volcengine-loadbalancer-address-type": "PUBLIC", SUBNET: "subnet-1"},
    ),
    "aws": (
        {
            f"{PREFIX}/aws-load-balancer-type": "external",
            f"{PREFIX}/aws-load-balancer-nlb-target-type": "ip",
            f"{PREFIX}/aws-load-balancer-scheme": "internal",
        },
        {
            f"{PREFIX}/aws-load-balancer-type": "external",
            f"{PREFIX}/aws-load-balancer-nlb-target-type": "ip",
            f"{PREFIX}/aws-load-balancer-scheme": "internet-facing",
        },
    ),
    "gke": (
        {
            "networking.gke.io/load-balancer-type": "Internal",
            "networking.gke.io/internal-load-balancer-allow-global-access": "true",
        },
        {},
    ),
    "aks": (
        {f"{PREFIX}/azure-load-balancer-internal": "true"},
        {f"{PREFIX}/azure-load-balancer-internal": "false"},
    ),
}
SCOPES = ("internal", "internet")
CLOUD_SETS = [*itertools.combinations(DOCUMENTED, 1), *itertools.combinations(DOCUMENTED, 2)]
CASES = [(clouds, scope) for clouds in CLOUD_SETS for scope in SCOPES]
pytestmark = pytest.mark.unhealed


def make_name(clouds: tuple[str, ...], scope: str) -> str:
    """Return the name of the Cluster for these clouds and this scope, such as ``ack-aws-lan``."""
    return "-".join([*clouds, {"internal": "lan", "internet": "wan"}[scope]])


def create_cluster(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Create the Cluster of an etcd with one member behind a load balancer, and return the module's result.

    This runs etcd_cluster, which the playbooks use too, with these options changed. Raises ModuleError if the module
    refuses them.
    """
    access = {"kubeconfig": str(lab.kubeconfig), "context": "control", "request_timeout": 10.0}
    options = {"namespace": "etcd", "placement": ["k8s-1"], "replicas": 1, "peer_exposure": "load_balancer"}
    return _cluster.run(Module(to_spec(EtcdSpec, access | options | changed)))


@pytest.fixture(scope="module")
def services(lab: Lab) -> Iterator[dict[str, dict[str, Any]]]:
    """Create a Cluster for each case, and provide the Services of the namespace ``etcd`` in k8s-1 by name.

    The Clusters are deleted at the end.
    """
    for clouds, scope in CASES:
        annotations = {SUBNET: "subnet-1"} if "vke" in clouds else {}
        options = {"peer_clouds": list(clouds), "peer_scope": scope, "peer_annotations": annotations}
        create_cluster(lab, name=make_name(clouds, scope), accept=["exposure.plain_internet"], **options)
    expected = {f"{make_name(clouds, scope)}-etcd-0" for clouds, scope in CASES}
    wait_for(lambda: expected - set(get_services(lab, "k8s-1")), lambda missing: not missing)
    yield get_services(lab, "k8s-1")
    clusters = [make_name(*case) for case in CASES]
    kubectl(lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", "etcd", *clusters, "--wait=false")
    succeed(lab, "site")  # waits for them, and deletes what they have left in the data plane


@pytest.mark.parametrize(("clouds", "scope"), CASES, ids=lambda part: part if isinstance(part, str) else "-".join(part))
def test_service_has_exactly_the_documented_annotations(
    services: dict[str, dict[str, Any]], clouds: tuple[str, ...], scope: str
) -> None:
    service = services[f"{make_name(clouds, scope)}-etcd-0"]
    expected = {"apps.kubeblocks.io/multi-cluster-placement": "k8s-1"}  # set by KubeBlocks
    for cloud in clouds:
        expected |= DOCUMENTED[cloud][SCOPES.index(scope)]
    assert service["metadata"].get("annotations", {}) == expected
    assert service["spec"]["type"] == "LoadBalancer"
    assert service["spec"]["externalTrafficPolicy"] == "Local"


# Refused options → the message.
REFUSED: dict[str, tuple[dict[str, Any], str]] = {
    "one load balancer for all members": (
        {"peer_clouds": ["ack"], "peer_annotations": {f"{PREFIX}/alibaba-cloud-loadbalancer-id": "lb-1"}},
        f"annotation {PREFIX}/alibaba-cloud-loadbalancer-id would be set on the Service of every member. All members "
        "would share one load balancer or address, and connections would reach any of them. Remove it, so that each "
        "Service gets its own load balancer. [exposure.one_load_balancer]",
    ),
    "plain HTTP on the internet": (
        {"peer_clouds": ["gke"], "peer_scope": "internet", "tls": False},
        "etcd would use plain HTTP on addresses that are reachable from the internet. Anybody who finds such an "
        "address can read and write the database, or join it. Use etcd_tls, internal addresses or a mesh. If a "
        "firewall protects these, accept this finding. [exposure.plain_internet]",
    ),
    "vke without a subnet": (
        {"peer_clouds": ["vke"]},
        f"the preset vke has no annotation {SUBNET}. VKE does not create a load balancer without a subnet. Add the "
        "annotation with the ID of a subnet. [exposure.vke_subnet]",
    ),
}


@pytest.mark.parametrize("case", REFUSED)
def test_refused_options_write_nothing(lab: Lab, services: dict[str, Any], case: str) -> None:
    options, message = REFUSED[case]
    audit = AuditLog(lab)
    with pytest.raises(ModuleError) as error:
        create_cluster(lab, name="refused", **options)
    assert str(error.value) == f"Cluster etcd/refused: {message}"
    variables = {f"etcd_{key}": value for key, value in options.items()} | {"kubeblocks_network": "load_balancer"}
    variables["kubeblocks_clouds"] = variables.pop("etcd_peer_clouds")
    words = ("-e", json.dumps(variables), "-e", "preflight_in_cluster=never")
    preflight = run_playbook(lab, "playbooks/preflight.yml", *words)
    assert preflight.code != 0
    assert f"peers: {message}" in " ".join(preflight.output.split())
    assert audit.writes() == {node.name: [] for node in lab.nodes}


def test_peer_exposure_cannot_be_changed(lab: Lab, services: dict[str, Any]) -> None:
    with pytest.raises(ModuleError, match="its peer Services have type LoadBalancer, but ClusterIP was requested"):
        create_cluster(lab, name=make_name(("ack",), "internal"), peer_exposure="mesh")
