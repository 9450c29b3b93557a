"""Test ``uninstall`` after a loss: with databases that only the data planes know, and with a Pod on a lost node."""

import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.cluster_copies import (
    delete_copy,
    save_copy,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import render
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import ANNOTATION, Setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import UninstallSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall import remover
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._uninstall.plan import Journal, write_journal
from helpers.kubeblocks import make_client, make_manifest, make_namespace, make_object
from helpers.objects import create_node, create_objects
from helpers.playbooks import call_module, make_contexts, write_kubeconfig
from helpers.preflight import DATA_PLANES
from helpers.specs import to_spec
from lab.settings import Lab

OWN, OF_TENANT = "unmanaged", "team-7"
Uninstall = Callable[..., dict[str, Any]]


def make_postgresql(namespace: str, name: str, policy: str = "Delete") -> dict[str, Any]:
    """Return the Cluster of a PostgreSQL with this termination policy, whose coordinator is ``of-<name>``."""
    setup = Setup(name, f"{OWN}/of-{name}", [], {}, 18, "", "1Gi", {}, "spilo", "haproxy", [], {}, 3)
    return render(Database(namespace, name, "postgresql", DATA_PLANES, 3), setup, policy).cluster


def leave(lab: Lab, cluster: dict[str, Any], *, has_volumes: bool = True) -> None:
    """Give each data plane a copy of this Cluster, and a PersistentVolumeClaim of it if ``has_volumes`` is true."""
    namespace, name = cluster["metadata"]["namespace"], cluster["metadata"]["name"]
    for context in DATA_PLANES:
        client = make_client(lab, context)
        save_copy(client, cluster, dry_run=False)
        claim = make_object("PersistentVolumeClaim", f"data-{name}", name, namespace=namespace, context=context)
        if has_volumes:
            client.apply(object_path(make_manifest(claim)), make_manifest(claim))


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with five PostgreSQL databases that only the data planes know.

    Three are in the inventory's namespace: an ordinary one, a protected one, and one without volumes. Two are in the
    namespace of a tenant, and one of those has an invalid setup.
    """
    with ExitStack() as stack:
        for context in DATA_PLANES:
            stack.enter_context(create_objects(api_lab, context, make_namespace(OWN), make_namespace(OF_TENANT)))
        leave(api_lab, make_postgresql(OWN, "orders"))
        leave(api_lab, make_postgresql(OWN, "protected", "DoNotTerminate"))
        leave(api_lab, make_postgresql(OWN, "deleted"), has_volumes=False)
        leave(api_lab, make_postgresql(OF_TENANT, "shop"))
        invalid = make_postgresql(OF_TENANT, "invalid")
        invalid["metadata"]["annotations"][ANNOTATION] = "{}"
        leave(api_lab, invalid)
        yield api_lab


@pytest.fixture
def uninstall(lab: Lab, tmp_path: Path) -> Uninstall:
    """Return a function that runs the module ``uninstall`` in check mode for some databases, and returns its result.

    The module gets a journal which says that the clusters of the lab belong to one installation.
    """
    uids = {node.name: read_cluster_uid(make_client(lab, node.name)) for node in lab.nodes}
    write_journal(tmp_path / "record", Journal(uids, [], []))
    options = {"contexts": make_contexts(lab), "record": str(tmp_path / "record"), "request_timeout": 60}

    def call(*databases: str, level: str = "databases", accept: Sequence[str] = (), **more: Any) -> dict[str, Any]:
        chosen = {"level": level, "accept": [*accept], "databases": [*databases], "namespaces": [OWN]}
        return call_module("uninstall", options | chosen | more, check=True)

    return call


def test_etcd_is_in_use(uninstall: Uninstall) -> None:
    assert f"is in use by {OWN}/orders" in uninstall(f"{OWN}/of-orders")["msg"]
    assert f"is in use by {OF_TENANT}/shop" in uninstall(f"{OWN}/of-shop")["msg"]
    assert not uninstall(f"{OWN}/of-deleted").get("failed")


def test_only_the_copy_of_a_tenant_can_be_passed_over(uninstall: Uninstall) -> None:
    risk = "uninstall.foreign_database"
    assert f"kubeblocks_accept_once={risk}" in uninstall(f"{OWN}/of-shop")["msg"]
    assert not uninstall(f"{OWN}/of-shop", accept=[risk]).get("failed")
    assert f"is in use by {OWN}/orders" in uninstall(f"{OWN}/of-orders", accept=[risk])["msg"]


def test_protected_database_keeps_its_volumes(uninstall: Uninstall) -> None:
    assert "DoNotTerminate" in uninstall(f"{OWN}/protected")["msg"]


@pytest.mark.parametrize("liar", DATA_PLANES[:2])
def test_one_of_two_copies_allows_nothing(lab: Lab, uninstall: Uninstall, liar: str) -> None:
    true, false = make_postgresql(OWN, "protected", "DoNotTerminate"), make_postgresql(OWN, "protected")
    annotations = false["metadata"]["annotations"]
    annotations[ANNOTATION] = annotations[ANNOTATION].replace("of-protected", "another")
    try:
        delete_copy(make_client(lab, DATA_PLANES[2]), OWN, "protected")
        save_copy(make_client(lab, liar), false, dry_run=False)
        assert "DoNotTerminate" in uninstall(f"{OWN}/protected")["msg"]
        assert f"is in use by {OWN}/protected" in uninstall(f"{OWN}/of-protected")["msg"]
    finally:
        leave(lab, true)


def test_invalid_copy_is_a_warning(uninstall: Uninstall) -> None:
    result = uninstall(f"{OWN}/orders", f"{OWN}/of-orders")
    assert f"PersistentVolumeClaim {OWN}/data-orders" in result["deleted"]["k8s-1"]
    assert f"{OF_TENANT}/invalid: its copy does not say" in str(result["warnings"])


def test_databases_of_tenants_are_not_offered(uninstall: Uninstall) -> None:
    assert f"uninstall_databases={OWN}/orders,{OWN}/protected" in uninstall(level="namespaces")["msg"].split()


def test_unused_data_plane_keeps_its_volumes(uninstall: Uninstall) -> None:
    refusal = uninstall(level="namespaces", only_data_planes=True)["msg"]
    for context in DATA_PLANES:
        assert re.search(rf"{context} has .*PersistentVolumeClaim .*Delete them if nobody needs this data", refusal)


def test_operator_that_site_has_not_installed_stays(lab: Lab, uninstall: Uninstall) -> None:
    """Check that an operator that ``site`` has not installed is only removed if that risk is accepted.

    The Helm release of such an operator exists without the Lease that ``site`` creates first.
    """
    risk, namespace = "uninstall.earlier_operator", "earlier-operator"
    labels = {"owner": "helm", "name": "kubeblocks", "version": "1"}
    metadata = {"name": "sh.helm.release.v1.kubeblocks.v1", "namespace": namespace, "labels": labels}
    release = {"apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "metadata": metadata}
    remove = partial(uninstall, level="namespaces", operator_namespace=namespace)
    assert risk not in remove()["msg"]
    with create_objects(lab, "control", make_namespace(namespace), release):
        assert f"kubeblocks_accept_once={risk}" in remove()["msg"]
        assert risk not in remove(accept=[risk])["msg"]


def test_database_without_a_copy_waits_for_the_control_plane(lab: Lab, uninstall: Uninstall, tmp_path: Path) -> None:
    dead = write_kubeconfig(lab, "control", "control", tmp_path / "dead", server="https://127.0.0.1:1")
    contexts = make_contexts(lab, kubeconfigs={"control": dead})
    assert f"{OWN}/unknown has no copy in the data planes" in uninstall(f"{OWN}/unknown", contexts=contexts)["msg"]


def test_pod_of_a_lost_node_is_given_up_only_when_it_is_overdue(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that the deletion of a Pod on a lost node is only forced when it is overdue.

    These clusters have no kubelets, so nothing confirms that the Pod has ended.
    """
    spec = {"nodeName": "node", "terminationGracePeriodSeconds": 1, "containers": [{"name": "a", "image": "a"}]}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": OWN, "name": "stuck"}, "spec": spec}
    client = make_client(lab, "k8s-1")

    def delete(seconds: float) -> None:
        deletion = remover.Remover(Module(to_spec(UninstallSpec, {"wait_timeout": seconds}), output=print), client)
        deletion.delete_all(lambda: deletion.list_kind("v1", "Pod", OWN))

    with create_node(lab, "k8s-1"), create_objects(lab, "k8s-1", pod):
        monkeypatch.setattr(remover, "_LOST_NODE_SECONDS", 3600.0)
        with pytest.raises(ModuleError, match=f"cannot delete Pod {OWN}/stuck: it is still there"):
            delete(4)
        monkeypatch.setattr(remover, "_LOST_NODE_SECONDS", 0.0)
        delete(60)
        assert client.get(object_path(pod)) is None
