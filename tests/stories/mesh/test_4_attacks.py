"""Test attacks from the Pod of a stranger on a PostgreSQL and its etcd, in a real mesh.

To show that the attacks are real, each must work with the key of a member.
"""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import GLOBAL_SERVICE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import CLIENT
from helpers.attacks import INTRUDER, ON_ETCD, get_peer_pem, get_server_pem, make_input
from helpers.certificates import read_secret
from helpers.etcd_repairs import run_in_member, succeed
from helpers.failover import get_object
from helpers.load_balancers import ETCD
from helpers.playbooks import kubectl
from helpers.postgresql import DATABASE, MEMBERS, NAMESPACE, await_leader, query
from helpers.prometheus import import_exporter
from helpers.waiting import wait_until
from lab.build.postgresql import IMAGES
from lab.settings import Lab

OTHER = {"namespace": "other", "name": "other"}
LABELS = {"lab.invalid/stranger": ""}
pytestmark = pytest.mark.usefixtures("more_databases")


def start_stranger(lab: Lab, context: str, namespace: str) -> None:
    """Create the attacker's Pod ``stranger`` in this cluster and namespace, and wait until it is ready."""
    container = {"name": "stranger", "image": IMAGES[0].reference, "command": ["sleep", "3600"]}
    metadata = {"namespace": namespace, "name": "stranger", "labels": LABELS}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container]}}
    kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(pod))
    kubectl(lab, context, "wait", "-n", namespace, "pod/stranger", "--for=condition=Ready", "--timeout=240s")


def attack(lab: Lab, context: str, namespace: str, request: str) -> str:
    """Run intruder.py in the Pod ``stranger`` of this cluster and namespace, and return its output.

    ``request`` is the result of ``make_input``, and names the attack.
    """
    return kubectl(lab, context, "exec", "-i", "-n", namespace, "stranger", "--", *INTRUDER, stdin=request)


def list_working_attacks(lab: Lab, pem: str) -> list[str]:
    """Run each attack on etcd with this certificate, and return the names of those that have written their key.

    The attacks come from the namespace ``default`` of k8s-2, and go to the Pod addresses of the members in the two
    other clusters. ``pem`` is the certificate with its key, or "" for none.
    """
    keys = {name: f"/service/{uuid4().hex}" for name in ON_ETCD}
    for context, pod in (("k8s-1", "etcd-etcd-0"), ("k8s-3", "etcd-etcd-2")):
        host = get_object(lab, "pods", pod, ETCD["namespace"], context)["status"]["podIP"]
        for name, key in keys.items():
            print(name, attack(lab, "k8s-2", "default", make_input(name, pem, host=host, key=key)))
    # A proposal gets no answer, so a later write shows that etcd has processed it.
    run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "put", "after", "them")
    return [name for name, key in keys.items() if run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "get", key)]


def test_attacks_on_etcd(lab: Lab, tmp_path: Path) -> None:
    start_stranger(lab, "k8s-2", "default")
    succeed(lab, "endpoints", endpoints_directory=str(tmp_path), kubeblocks_accept=["tls.client=etcd/etcd"])
    other = read_secret(lab, OTHER)
    for pem in ("", other[CLIENT], get_peer_pem(other), get_server_pem(read_secret(lab, DATABASE))):
        assert list_working_attacks(lab, pem) == []
    assert list_working_attacks(lab, (tmp_path / "etcd-client.pem").read_text()) == ["put_in_nested_transaction"]
    assert "propose_as_member" in list_working_attacks(lab, get_peer_pem(read_secret(lab, ETCD)))


def can_scrape(lab: Lab, context: str, namespace: str, address: str) -> bool:
    """Return whether the Pod ``stranger`` in this cluster and namespace can read the metrics at ``HOST:PORT``."""
    curl = 'curl -so /dev/null -m 5 -w "%{http_code}" "http://$0/metrics"; true'
    return kubectl(lab, context, "exec", "-n", namespace, "stranger", "--", "sh", "-c", curl, address) == "200"


def test_only_prometheus_reads_the_costly_metrics(lab: Lab, tmp_path: Path) -> None:
    import_exporter(lab)
    metrics: dict[str, Any] = {"metrics_enabled": True, "metrics_directory": str(tmp_path)}
    succeed(lab, "site", "--tags", "metrics", **metrics)
    kubectl(lab, "k8s-1", "create", "namespace", "monitoring")
    for context, namespace in (("k8s-1", "monitoring"), ("k8s-1", "default"), ("k8s-3", "default")):
        start_stranger(lab, context, namespace)
    etcd = get_object(lab, "pods", "etcd-etcd-0", ETCD["namespace"], "k8s-1")["status"]["podIP"]
    selection = ("-n", NAMESPACE, "-l", "kubeblocks.multicluster/exporter", "-o", "jsonpath={..status.podIP}")
    for address in (f"{etcd}:2383", f"{kubectl(lab, 'k8s-1', 'get', 'pods', *selection)}:9187"):
        wait_until(partial(can_scrape, lab, "k8s-1", "monitoring", address))
        assert not can_scrape(lab, "k8s-1", "default", address) and not can_scrape(lab, "k8s-3", "default", address)


@pytest.fixture(scope="module")
def primary(lab: Lab) -> Iterator[str]:
    """Give a stranger a global Service with the name of the primary, and provide the context of the primary.

    The stranger is in the control plane, a cluster without members. The Service is deleted at the end.
    """
    context = await_leader(lab)
    start_stranger(lab, "control", NAMESPACE)
    metadata = {"namespace": NAMESPACE, "name": MEMBERS[context], "annotations": GLOBAL_SERVICE}
    spec = {"selector": LABELS, "ports": [{"name": "postgresql", "port": 5432}]}
    service = json.dumps({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
    kubectl(lab, "control", "apply", "-f", "-", stdin=service)
    yield context
    kubectl(lab, "control", "delete", "-f", "-", stdin=service)


def steal_password(lab: Lab, primary: str, pem: str) -> bool:
    """Let the stranger pose as the primary with this certificate, and return whether it gets a password.

    The replicas are made to connect again and again, and the mesh leads them to the stranger half of the time. Fails
    unless three connections reach the stranger.
    """
    with ThreadPoolExecutor(1) as pool:
        result = pool.submit(attack, lab, "control", NAMESPACE, make_input("pretend_to_be_member", pem, ports=[5432]))
        while not result.done():
            query(lab, primary, "SELECT pg_sleep(0.5), pg_terminate_backend(pid) FROM pg_stat_replication")
    revealed = [json.loads(line)[1] for line in result.result().splitlines()]
    assert len(revealed) == 3
    return any(revealed)


def test_stranger_under_the_name_of_the_primary(lab: Lab, primary: str) -> None:
    pems = ["", *(get_server_pem(read_secret(lab, each)) for each in (OTHER, DATABASE))]
    assert [steal_password(lab, primary, pem) for pem in pems] == [False, False, True]
