"""Test the differences between desired and observed objects, their display, and refused changes of a Cluster."""

import copy
import itertools
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.cluster import _keep_resolved_definition
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.cluster_changes import (
    require_safe_change,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.cluster_object import (
    keep_other_settings,
    make_cluster,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.compare import contains
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    HIDDEN,
    KINDS,
    Change,
    hide_secret_data,
    object_path,
    plan_changes,
    restrict_to,
    select_applicable,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import (
    PLACEMENT_ANNOTATION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from helpers.specs import to_spec

# Object → its path.
PATHS = {
    ("v1", "Namespace", ""): "/api/v1/namespaces/x",
    ("v1", "Secret", "kb-system"): "/api/v1/namespaces/kb-system/secrets/x",
    ("v1", "ServiceAccount", "a"): "/api/v1/namespaces/a/serviceaccounts/x",
    ("rbac.authorization.k8s.io/v1", "ClusterRole", ""): "/apis/rbac.authorization.k8s.io/v1/clusterroles/x",
    ("coordination.k8s.io/v1", "Lease", "a"): "/apis/coordination.k8s.io/v1/namespaces/a/leases/x",
    ("apps.kubeblocks.io/v1", "Cluster", "etcd"): "/apis/apps.kubeblocks.io/v1/namespaces/etcd/clusters/x",
}

# Name → observed, desired, whether observed contains desired, observed restricted to the fields of desired.
CASES: dict[str, tuple[Any, Any, bool, Any]] = {
    "equal": ({"a": 1}, {"a": 1}, True, {"a": 1}),
    "an additional key": ({"a": 1, "b": 2}, {"a": 1}, True, {"a": 1}),
    "another value": ({"a": 1}, {"a": 2}, False, {"a": 1}),
    "a missing key": ({"b": 2}, {"a": 1}, False, {}),
    "nested, an additional key": ({"a": {"b": 1, "c": 2}}, {"a": {"b": 1}}, True, {"a": {"b": 1}}),
    "nested, another value": ({"a": {"b": 1, "c": 2}}, {"a": {"b": 2}}, False, {"a": {"b": 1}}),
    "an empty map, missing": ({}, {"a": {}}, True, {}),
    "an empty list, missing": ({}, {"a": []}, True, {}),
    "null, missing": ({}, {"a": None}, True, {}),
    "an empty map instead of a filled one": ({"a": {"b": 1}}, {"a": {}}, True, {"a": {}}),
    "an empty list instead of a filled one": ({"a": [1]}, {"a": []}, False, {"a": [1]}),
    "null instead of a value": ({"a": 1}, {"a": None}, False, {"a": 1}),
    "zero, missing": ({}, {"a": 0}, False, {}),
    "an empty string, missing": ({}, {"a": ""}, False, {}),
    "a list with an additional entry": ({"a": [1, 2]}, {"a": [1]}, False, {"a": [1, 2]}),
    "a list in another order": ({"a": [1, 2]}, {"a": [2, 1]}, False, {"a": [1, 2]}),
    "a list with an additional key in an entry": (
        {"a": [{"b": 1, "c": 2}]},
        {"a": [{"b": 1}]},
        True,
        {"a": [{"b": 1}]},
    ),
    "a list with another entry": ({"a": [{"b": 1}, {"b": 2}]}, {"a": [{"b": 1}, {"b": 3}]}, False, None),
    "a map instead of a list": ({"a": [1]}, {"a": {"b": 1}}, False, {"a": [1]}),
    "a list instead of a map": ({"a": {"b": 1}}, {"a": ["b"]}, False, {"a": {"b": 1}}),
    "a number instead of a list": ({"a": [1]}, {"a": 5}, False, {"a": [1]}),
    "a string instead of a number": ({"a": 1}, {"a": "1"}, False, {"a": 1}),
    "no object": (None, {"a": 1}, False, None),
}

NAMESPACE = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "etcd", "labels": {"a": "b"}}}
PARAMS: dict[str, Any] = {
    "namespace": "etcd",
    "name": "one",
    "placement": ["k8s-2", "k8s-1", "k8s-3"],
    "replicas": 3,
    "version": "",
    "definition": "etcd-3",
    "storage": "1Gi",
    "storage_class": "",
    "resources": {},
    "termination_policy": "Delete",
    "tls": False,
    "peer_exposure": "mesh",
    "peer_clouds": [],
    "peer_scope": "internal",
    "peer_annotations": None,
}
CLUSTER = make_cluster(to_spec(EtcdSpec, PARAMS))


@pytest.mark.parametrize("case", PATHS, ids=lambda case: case[1])
def test_paths(case: tuple[str, str, str]) -> None:
    api_version, kind, namespace = case
    metadata = {"name": "x"} | ({"namespace": namespace} if namespace else {})
    assert object_path({"apiVersion": api_version, "kind": kind, "metadata": metadata}) == PATHS[case]


def test_paths_of_kinds_are_unique() -> None:
    metadata = {"name": "x", "namespace": "y"}
    paths = {object_path({"apiVersion": version, "kind": kind, "metadata": metadata}) for version, kind in KINDS}
    assert len(paths) == len(KINDS)


@pytest.mark.parametrize("name", CASES)
def test_contains(name: str) -> None:
    observed, desired, expected, _ = CASES[name]
    assert contains(observed, desired) is expected


@pytest.mark.parametrize("name", [name for name, case in CASES.items() if case[3] is not None])
def test_restrict_to(name: str) -> None:
    observed, desired, _, expected = CASES[name]
    assert restrict_to(observed, desired) == expected


def generate_values(depth: int) -> Iterator[Any]:
    """Yield small JSON values of all shapes: strings, None, and dictionaries and lists nested up to ``depth``."""
    yield from ("x", "y", None)
    if depth:
        for one, other in itertools.product([*generate_values(depth - 1), "absent"], repeat=2):
            body = {"a": one, "b": other}
            yield {key: value for key, value in body.items() if value != "absent"}
        yield from ([one] for one in generate_values(depth - 1))
        yield []


def merge(observed: Any, desired: Any) -> Any:
    """Return what the reference model makes of the ``observed`` value when ``desired`` is applied to it."""
    if isinstance(observed, dict) and isinstance(desired, dict):
        written = {key: value for key, value in desired.items() if key in observed or value not in ({}, [], None)}
        return {**observed, **{key: merge(observed.get(key), value) for key, value in written.items()}}
    if isinstance(observed, list) and isinstance(desired, list) and len(observed) == len(desired):
        return [merge(one, other) for one, other in zip(observed, desired, strict=True)]
    return desired


def test_contains_is_true_exactly_if_applying_changes_nothing() -> None:
    pairs = list(itertools.product(generate_values(2), generate_values(1)))
    assert len(pairs) > 5000
    for observed, desired in pairs:
        assert contains(observed, desired) is (merge(observed, desired) == observed), (observed, desired)


def test_plan_changes() -> None:
    other = {**NAMESPACE, "metadata": {"name": "other"}}
    changed = {**NAMESPACE, "metadata": {"name": "etcd", "labels": {"a": "c"}}}
    more_fields = {**other, "status": {"phase": "Active"}}
    assert plan_changes([None, more_fields, changed], [other, other, NAMESPACE]) == [
        Change(None, other),
        Change(changed, NAMESPACE),
    ]
    assert plan_changes([], []) == []


def test_result_of_a_change() -> None:
    namespaced = {**NAMESPACE, "metadata": {"name": "etcd", "namespace": "n"}}
    base = {"api_version": "v1", "kind": "Namespace", "name": "etcd", "changed": True}
    assert Change(None, NAMESPACE).result() == {**base, "namespace": "", "method": "create"}
    assert Change(NAMESPACE, namespaced).result() == {**base, "namespace": "n", "method": "apply"}


def test_diff_shows_only_desired_fields() -> None:
    observed = {**NAMESPACE, "status": {"phase": "Active"}, "metadata": {"name": "etcd", "uid": "1", "labels": {}}}
    diff = Change(observed, NAMESPACE).diff()
    assert diff["before"] == {**NAMESPACE, "metadata": {"name": "etcd", "labels": {}}}
    assert diff["after"] == NAMESPACE
    assert diff["before_header"] == diff["after_header"] == "Namespace etcd"
    assert Change(None, NAMESPACE).diff()["before"] == {}


def test_diff_hides_values_of_secrets() -> None:
    desired = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "data": {"key": "bmV3"}}
    observed = {**desired, "data": {"key": "b2xk", "more": "bW9yZQ=="}, "stringData": {"text": "open"}}
    diff = Change(observed, {**desired, "stringData": {"text": "closed"}}).diff()
    assert diff["before"]["data"] == diff["after"]["data"] == {"key": HIDDEN}
    assert diff["before"]["stringData"] == diff["after"]["stringData"] == {"text": HIDDEN}
    assert not any(word in json.dumps(diff) for word in ("bmV3", "b2xk", "bW9yZQ", "open", "closed"))
    assert observed["data"] == {"key": "b2xk", "more": "bW9yZQ=="}  # the object itself is not changed
    assert hide_secret_data({"kind": "Secret", "data": None})["data"] == {}
    assert hide_secret_data("text") == "text"
    assert hide_secret_data({"kind": "ConfigMap", "data": {"key": "open"}})["data"] == {"key": "open"}


# The Cluster of KubeBlocks


def test_cluster_keeps_the_order_of_the_placement() -> None:
    assert CLUSTER["metadata"]["annotations"] == {PLACEMENT_ANNOTATION: "k8s-2,k8s-1,k8s-3"}
    (component,) = CLUSTER["spec"]["componentSpecs"]
    assert (component["name"], component["componentDef"], component["replicas"]) == ("etcd", "etcd-3", 3)
    (peer,) = component["services"]
    assert peer["podService"] is True
    assert peer["annotations"] == {"service.cilium.io/global": "true"}
    assert CLUSTER["spec"]["terminationPolicy"] == "Delete"


# Option → value, its path in the component, expected value. Empty options are omitted.
OPTIONAL = {
    "version": ("3.5.21", ("serviceVersion",), "3.5.21"),
    "resources": ({"limits": {"cpu": "1"}}, ("resources",), {"limits": {"cpu": "1"}}),
    "storage_class": ("fast", ("volumeClaimTemplates", 0, "spec", "storageClassName"), "fast"),
}


@pytest.mark.parametrize("option", OPTIONAL)
def test_empty_options_are_omitted(option: str) -> None:
    value, path, expected = OPTIONAL[option]
    component: Any = make_cluster(to_spec(EtcdSpec, {**PARAMS, option: value}))["spec"]["componentSpecs"][0]
    without: Any = CLUSTER["spec"]["componentSpecs"][0]
    for step in path[:-1]:
        component, without = component[step], without[step]
    assert component[path[-1]] == expected
    assert path[-1] not in without
    assert {key: value for key, value in component.items() if key != path[-1]} == without


@pytest.fixture
def client(tmp_path: Path) -> Client:
    """Return a client of the context ``control``, for tests that send no requests."""
    kubeconfig = tmp_path / "kubeconfig"
    entry = {"name": "control"}
    body = {
        "clusters": [{**entry, "cluster": {"server": "https://192.0.2.1:6443"}}],
        "users": [{**entry, "user": {}}],
        "contexts": [{**entry, "context": {"cluster": "control", "user": "control"}}],
    }
    kubeconfig.write_text(json.dumps(body))
    return Client(ClientConfig("control", str(kubeconfig)))


def make_existing_cluster(**changed: Any) -> dict[str, Any]:
    """Return ``CLUSTER`` as the operator has changed it, with the changes in ``metadata`` and ``component``."""
    cluster: dict[str, Any] = copy.deepcopy(CLUSTER)
    cluster["metadata"] |= {"uid": "1", **changed.get("metadata", {})}
    cluster["spec"]["componentSpecs"][0] |= {"componentDef": "etcd-3-1.0.2", **changed.get("component", {})}
    return cluster


REFUSED: dict[str, tuple[dict[str, Any], str]] = {
    "other contexts": (
        {"metadata": {"annotations": {PLACEMENT_ANNOTATION: "k8s-1,k8s-2"}}},
        r"placed on k8s-1,k8s-2, but k8s-2,k8s-1,k8s-3 was requested\..* Set etcd_placement to the current value\.$",
    ),
    "another order": (
        {"metadata": {"annotations": {PLACEMENT_ANNOTATION: "k8s-1,k8s-2,k8s-3"}}},
        "would start duplicate members",
    ),
    "no placement": ({"metadata": {"annotations": {}}}, "placed on no contexts"),
    "more members": ({"component": {"replicas": 5}}, r"replicas is 5, but 3 was requested\..* Set etcd_replicas"),
    "fewer members": ({"component": {"replicas": 1}}, "replicas is 1, but 3 was requested"),
}


@pytest.mark.parametrize("name", REFUSED)
def test_unsafe_changes_of_a_cluster_are_refused(name: str) -> None:
    changed, message = REFUSED[name]
    with pytest.raises(ModuleError, match=rf"^control: cannot change Cluster etcd/one: .*{message}"):
        require_safe_change("control", make_existing_cluster(**changed), CLUSTER)


def test_safe_changes_of_a_cluster() -> None:
    require_safe_change("control", None, CLUSTER)
    require_safe_change("control", make_existing_cluster(), CLUSTER)
    require_safe_change("control", make_existing_cluster(component={"serviceVersion": "3.5.6"}), CLUSTER)


def test_the_resolved_definition_is_kept() -> None:
    desired = copy.deepcopy(CLUSTER)
    _keep_resolved_definition(make_existing_cluster(), desired)
    assert desired["spec"]["componentSpecs"][0]["componentDef"] == "etcd-3-1.0.2"
    assert plan_changes([make_existing_cluster()], [desired]) == []
    for observed in (
        None,
        make_existing_cluster(component={"componentDef": "other-1"}),
        make_existing_cluster(component={"name": "other"}),
    ):
        unchanged = copy.deepcopy(CLUSTER)
        _keep_resolved_definition(observed, unchanged)
        assert unchanged == CLUSTER


def test_other_settings_of_a_cluster_are_kept() -> None:
    """Check that a change of a Cluster keeps the settings and components that this collection does not set.

    The API server replaces the whole list of components. Without its version, etcd would get the newest one.
    """
    others = {"serviceVersion": "3.5.15", "tls": True, "stop": False, "instanceUpdateStrategy": {"type": "OnDelete"}}
    observed = make_existing_cluster(component=others)
    component = observed["spec"]["componentSpecs"][0]
    component["services"].append({"name": "mine", "serviceType": "NodePort"})
    component["volumeClaimTemplates"][0]["spec"]["storageClassName"] = "fast"
    observed["spec"]["componentSpecs"].append({"name": "other", "replicas": 1})
    desired = copy.deepcopy(CLUSTER)
    desired["spec"]["componentSpecs"][0]["resources"] = {"limits": {"memory": "9Gi"}}
    keep_other_settings(observed, desired)
    changed, other = desired["spec"]["componentSpecs"]
    assert {name: changed[name] for name in others} == others
    assert [service["name"] for service in changed["services"]] == ["peer", "mine"]
    assert changed["volumeClaimTemplates"][0]["spec"]["storageClassName"] == "fast"
    assert changed["resources"]["limits"]["memory"] == "9Gi" and other == {"name": "other", "replicas": 1}
    keep_other_settings(None, unchanged := copy.deepcopy(CLUSTER))
    assert unchanged == CLUSTER


@pytest.mark.parametrize(
    ("observed", "requested", "expected"),
    [("20Gi", "1Gi", "20Gi"), ("1Gi", "20Gi", "20Gi"), ("1024Mi", "1Gi", "1Gi"), ("1500Mi", "1Gi", "1500Mi")],
)
def test_volumes_do_not_shrink(observed: str, requested: str, expected: str) -> None:
    """Check that a Cluster keeps the size of its volumes if a smaller size is requested.

    KubeBlocks would refuse a smaller size, and every later change of the database.
    """
    clusters = []
    for size in (observed, requested):
        cluster = copy.deepcopy(CLUSTER)
        cluster["spec"]["componentSpecs"][0]["volumeClaimTemplates"][0]["spec"]["resources"] = make_requests(size)
        clusters.append(cluster)
    keep_other_settings(*clusters)
    claim = clusters[1]["spec"]["componentSpecs"][0]["volumeClaimTemplates"][0]
    assert claim["spec"]["resources"] == make_requests(expected)


def make_requests(size: str) -> dict[str, Any]:
    """Return the resources of a PersistentVolumeClaim that requests this size."""
    return {"requests": {"storage": size}}


def test_only_objects_that_a_dry_run_accepts_are_applicable() -> None:
    """Check that a dry run leaves out objects in missing namespaces, and bindings to roles that are new too.

    Without the role, the API server answers that the binding is not found.
    """

    def make(kind: str, name: str, namespace: str = "", role: str = "", role_kind: str = "Role") -> dict[str, Any]:
        metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
        return {
            "kind": kind,
            "metadata": metadata,
            **({"roleRef": {"kind": role_kind, "name": role}} if role else {}),
        }

    new = [make("Role", "one", "here"), make("ClusterRole", "all")]
    accepted = [
        make("RoleBinding", "in another namespace", "there", "one"),
        make("RoleBinding", "of another kind", "here", "one", "ClusterRole"),
        make("ClusterRoleBinding", "existing", role="other", role_kind="ClusterRole"),
    ]
    refused = [
        make("RoleBinding", "of the new one", "here", "one"),
        make("RoleBinding", "of the new one for all", "here", "all", "ClusterRole"),
        make("ClusterRoleBinding", "for all", role="all", role_kind="ClusterRole"),
        make("ServiceAccount", "one", "nowhere"),
    ]
    changes = [Change(None, body) for body in [*refused, *new, *accepted]]
    assert select_applicable(changes, ["nowhere"]) == [*new, *accepted]
    existing = [Change(body, body) for body in new]
    assert select_applicable([*existing, *changes[:3]], []) == [*new, *refused[:3]]
