"""Test the stubs that KubeBlocks 0.9 needs, beside the real garbage collector of Kubernetes."""

from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.release_series import OLDER
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks import stubs
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import OneContextSpec
from helpers.kubeblocks import make_client, make_namespace
from helpers.objects import create_objects
from helpers.playbooks import AuditLog, make_contexts
from helpers.specs import to_spec
from lab.settings import Lab

NAMESPACE, CONTEXTS = "stubs", ["k8s-1", "k8s-2"]


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with the namespace of the tests in two data planes."""
    namespace = make_namespace(NAMESPACE)
    with create_objects(api_lab, "k8s-1", namespace), create_objects(api_lab, "k8s-2", namespace):
        yield api_lab


@pytest.fixture(autouse=True)
def _delete_stubs(lab: Lab) -> Iterator[None]:
    yield
    for context in CONTEXTS:
        delete(lab, context, "one", "two")


def create(lab: Lab, name: str) -> bool:
    """Create the stubs of the etcd ``name`` in both data planes, and return whether anything changed."""
    params = {"kubeconfig": str(lab.kubeconfig), "context": "control", "contexts": make_contexts(lab)}
    module = Module(to_spec(OneContextSpec, params | {"operator_namespace": NAMESPACE, "request_timeout": 60.0}))
    return bool(stubs.create_stubs(module, Database(NAMESPACE, name, "etcd", CONTEXTS, 2, series=OLDER))["changed"])


def delete(lab: Lab, context: str, *names: str) -> list[str]:
    """Delete the stubs with these names in a context, and return a description of each deleted object."""
    return stubs.delete_stubs(make_client(lab, context), lambda key: key.partition("/")[2] in names, dry_run=False)


def make_secret(owner: str) -> dict[str, Any]:
    """Return a Secret whose owner is an object of KubeBlocks of the kind ``owner``.

    The owner has an API version that is never served, because the garbage collector remembers the CRD of an earlier
    test for a while.
    """
    reference = {"apiVersion": "apps.kubeblocks.io/v9", "kind": owner, "name": "other", "uid": "of-the-control-plane"}
    metadata = {"namespace": NAMESPACE, "name": "login", "ownerReferences": [reference]}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}


def test_crd_goes_with_the_last_stub(lab: Lab) -> None:
    with create_objects(lab, "k8s-2", make_secret("Component")):
        assert [create(lab, name) for name in ("one", "two", "two")] == [True, True, False]
    assert make_client(lab, "k8s-3").get(object_path(stubs.CRD)) is None
    assert delete(lab, "k8s-1", "one") == ["the stub of Cluster stubs/one"]
    assert delete(lab, "k8s-1", "two") == ["the stub of Cluster stubs/two", "the CRD of stubs"]
    assert make_client(lab, "k8s-1").get(object_path(stubs.CRD)) is None


def test_refused_where_kubernetes_would_delete_something(lab: Lab) -> None:
    with create_objects(lab, "k8s-2", make_secret("Cluster")):
        audit = AuditLog(lab)
        with pytest.raises(ModuleError, match=r"k8s-2: cannot create the stub.*Secret stubs/login"):
            create(lab, "one")
        assert not any(audit.writes().values())


def test_real_crd_is_neither_changed_nor_deleted(lab: Lab) -> None:
    """Check that a real CRD of Clusters is left alone, even if it was applied over ours and has kept our label."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [stubs.CRD["spec"]["versions"][0] | {"schema": schema}]
    with create_objects(lab, "k8s-2", stubs.CRD | {"spec": stubs.CRD["spec"] | {"versions": versions}}):
        with pytest.raises(ModuleError, match="somebody else has created the CRD"):
            create(lab, "one")
        assert delete(lab, "k8s-2", "one") == []
        assert make_client(lab, "k8s-2").get(object_path(stubs.CRD))["spec"]["versions"] == versions
