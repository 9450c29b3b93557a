"""Test what the admission policy denies while a context is marked, on a real API server with KubeBlocks' CRDs."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover import admission_policy as _policy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.admission_policy import (
    ALLOW_ANNOTATION,
    make_policy,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import former_members
from helpers.kubeblocks import (
    APPS,
    OPERATIONS,
    PLACEMENT,
    install_crds,
    load_crds,
    make_client,
    make_cluster,
    make_namespace,
)
from helpers.objects import delete_namespace
from helpers.playbooks import AuditLog, kubectl
from helpers.waiting import wait_for, wait_until
from lab.settings import Lab

NAMESPACE = "protected"
MANY = [f"databases/orders-{number}" for number in range(9000)]  # too many Clusters for one CEL expression
# Clusters that were deleted while they had members in the marked context.
FORMER = [f"{NAMESPACE}/new-former", f"{NAMESPACE}/new-accepted"]
CLUSTERS = f"{APPS}/namespaces/{NAMESPACE}/clusters"
V1ALPHA1 = CLUSTERS.replace("/v1/", "/v1alpha1/")
REQUESTS = f"{OPERATIONS}/namespaces/{NAMESPACE}/opsrequests"
MARKED, ALL, WITHOUT_MARKED = "k8s-2", "k8s-1,k8s-2,k8s-3", "k8s-1,k8s-3"
ALLOWED = {ALLOW_ANNOTATION: "true"}
SHARDED = {
    "componentSpecs": [
        {"name": "etcd", "replicas": 3, "componentDef": "etcd-3-1.0.2", "serviceVersion": "3.6.1"},
        {
            "name": "proxy",
            "replicas": 1,
            "componentDef": "proxy",
            "offlineInstances": ["x-proxy-0"],
            "instances": [{"name": "odd", "ordinals": {"discrete": [1]}}],
        },
    ],
    "shardings": [
        {
            "name": "part",
            "shards": 2,
            "shardingDef": "part-1",
            "template": {"replicas": 2, "componentDef": "part-1", "serviceVersion": "1.0.0"},
        },
        {"name": "other", "shards": 1, "template": {"replicas": 1, "componentDef": "other"}},
    ],
}
Action = Callable[[Client, str], Any]


def change_component(index: int, **changed: Any) -> list[dict[str, Any]]:
    """Return the components of ``SHARDED``, with these fields changed in the component at ``index``."""
    components: list[dict[str, Any]] = [dict(each) for each in SHARDED["componentSpecs"]]
    components[index] |= changed
    return components


def change_sharding(**changed: Any) -> list[dict[str, Any]]:
    """Return the shardings of ``SHARDED``, with these fields changed in the first sharding.

    The fields in ``template`` are merged into the template of that sharding.
    """
    first, other = SHARDED["shardings"]
    template: dict[str, Any] = {**first["template"], **changed.pop("template", {})}  # type: ignore[dict-item]
    return [{**first, **changed, "template": template}, other]


def update(**spec: Any) -> Action:
    """Return an action that patches these fields into the spec of a Cluster."""
    return lambda client, name: client.patch(f"{CLUSTERS}/{name}", {"spec": spec})


def update_component(index: int, **changed: Any) -> Action:
    """Return an action that changes these fields in the component of a Cluster at ``index``."""
    return update(componentSpecs=change_component(index, **changed))


def update_sharding(**changed: Any) -> Action:
    """Return an action that changes these fields in the first sharding of a Cluster."""
    return update(shardings=change_sharding(**changed))


def annotate(name: str, value: str | None) -> Action:
    """Return an action that sets an annotation of a Cluster, or removes the annotation if ``value`` is None."""
    return lambda client, cluster: client.patch(f"{CLUSTERS}/{cluster}", {"metadata": {"annotations": {name: value}}})


# Name → a change of a Cluster, and the verb in the message of the denial.
DENIED: dict[str, tuple[Action, str]] = {
    "delete": (lambda client, name: client.delete(f"{CLUSTERS}/{name}"), "delete"),
    "delete a collection": (
        lambda client, name: client._request_object(
            "delete", CLUSTERS, query={"fieldSelector": f"metadata.name={name}"}
        ),
        "delete",
    ),
    "delete through v1alpha1": (lambda client, name: client.delete(f"{V1ALPHA1}/{name}"), "delete"),
    "fewer members": (update_component(0, replicas=2), "remove members from"),
    "fewer members in one component and more in another": (
        update(componentSpecs=[*change_component(1, replicas=2)[1:], change_component(0, replicas=2)[0]]),
        "remove members from",
    ),
    "remove a component": (update(componentSpecs=change_component(0)[:1]), "remove members from"),
    "rename a component": (update_component(1, name="front"), "remove members from"),
    "fewer shards": (update_sharding(shards=1), "remove members from"),
    "fewer members in each shard": (update_sharding(template={"replicas": 1}), "remove members from"),
    "remove a sharding": (update(shardings=change_sharding()[:1]), "remove members from"),
    "more members": (update_component(0, replicas=5), "add members to"),
    "more shards": (update_sharding(shards=3), "add members to"),
    "add a component": (
        update(componentSpecs=[*change_component(0), {"name": "more", "replicas": 1, "componentDef": "more"}]),
        "add members to",
    ),
    "add an instance template": (
        update_component(0, instances=[{"name": "large", "replicas": 1}]),
        "change the instances of",
    ),
    "take a member online": (update_component(1, offlineInstances=[]), "take members offline or online in"),
    "change ordinals": (
        update_component(1, instances=[{"name": "odd", "ordinals": {"discrete": [3]}}]),
        "change the instances of",
    ),
    "take a member offline": (update_component(0, offlineInstances=["x-etcd-1"]), "take members offline or online in"),
    "another definition": (update_component(0, componentDef="etcd-4-1.0.2"), "change the definition of"),
    "shorter prefix of a definition": (update_component(0, componentDef="etcd-3"), "change the definition of"),
    "another sharding definition": (update_sharding(shardingDef="part-2"), "change the definition of"),
    "another component definition of shards": (
        update_sharding(template={"componentDef": "part-2"}),
        "change the definition of",
    ),
    "another version": (update_component(0, serviceVersion="3.6.2"), "change the version of"),
    "remove the version": (update_component(0, serviceVersion=None), "change the version of"),
    "another version of shards": (update_sharding(template={"serviceVersion": "2.0.0"}), "change the version of"),
    "stop": (update_component(1, stop=True), "stop"),
    "stop shards": (update_sharding(template={"stop": True}), "stop"),
    "reorder the placement": (annotate(PLACEMENT, "k8s-2,k8s-1,k8s-3"), "change the placement of"),
    "remove the marked context": (annotate(PLACEMENT, WITHOUT_MARKED), "change the placement of"),
    "remove the placement": (annotate(PLACEMENT, None), "change the placement of"),
}
# For Clusters without members in the marked context, this change adds the marked context.
ADDS_MARKED = "reorder the placement"

# Name → an allowed change of a Cluster with members in the marked context.
ALLOWED_CHANGES: dict[str, Action] = {
    "a label": lambda client, name: client.patch(f"{CLUSTERS}/{name}", {"metadata": {"labels": {"a": "b"}}}),
    "an annotation": annotate("a", "b"),
    "add and remove a finalizer": lambda client, name: [
        client.patch(f"{CLUSTERS}/{name}", {"metadata": {"finalizers": finalizers}}) for finalizers in (["a.b/c"], None)
    ],
    "the status": lambda client, name: client.patch(f"{CLUSTERS}/{name}/status", {"status": {"phase": "Updating"}}),
    "another order of components": update(componentSpecs=change_component(0)[::-1]),
    "full name of a definition": update_component(1, componentDef="proxy-1.0.0"),
    "set a missing version": update_component(1, serviceVersion="1.2.3"),
    "full name of a sharding definition": update_sharding(shardingDef="part-1.0"),
    "stop: false": update_component(0, stop=False),
    "another termination policy": update(terminationPolicy="DoNotTerminate"),
    "no change": update(),
}


def try_change(client: Client, group: str, name: str) -> str:
    """Try the change ``name`` of ``DENIED``, and return the message of the denial, or "" if it is allowed.

    Each change has Clusters of its own. ``group`` is the prefix of the name of the Cluster to change, such as ``in``.
    """
    return get_denial(lambda: DENIED[name][0](client, f"{group}-{make_case_name(DENIED, name)}"))


def make_case_name(cases: dict[str, Any], name: str) -> str:
    """Return a short name for the objects of a case, made from its position in ``cases``, such as ``c3``."""
    return f"c{list(cases).index(name)}"


@pytest.fixture(scope="module")
def control(api_lab: Lab) -> Iterator[Client]:
    """Yield a client of a control plane that has Clusters for each case, and the policy for a marked k8s-2.

    The policy is applied after the Clusters were created.
    """
    client = make_client(api_lab)
    with install_crds(client):
        delete_all(api_lab, client)
        make_clusters(client)
        apply_policy(client)
        yield client
        delete_all(api_lab, client)


def apply_policy(client: Client) -> None:
    """Apply the admission policy for the marked context, and wait until the API server enforces it."""
    _policy.apply_steps(client, _policy.plan_policy(client, [MARKED], [f"{NAMESPACE}/in-c0"], FORMER))
    await_policy(client, on=True)


def remove_policy(client: Client) -> None:
    """Remove the admission policy, and wait until the API server no longer enforces it."""
    _policy.apply_steps(client, _policy.plan_policy(client, [], []))
    await_policy(client, on=False)


@pytest.fixture
def unprotected(control: Client) -> Iterator[Client]:
    """Yield the client of the control plane with the policy removed, and restore the policy afterwards."""
    remove_policy(control)
    yield control
    remove_policy(control)
    apply_policy(control)


def make_clusters(client: Client) -> None:
    """Create the namespace of the tests, and the Clusters for all cases.

    Each denied change gets three Clusters: ``in-…`` has a member in the marked context, ``allowed-…`` also has the
    annotation that allows changes, and ``other-…`` has no member there. Each allowed change gets ``pass-…``. The
    Cluster ``unplaced`` has no placement, and ``ending`` is being deleted.
    """
    client.apply(f"/api/v1/namespaces/{NAMESPACE}", make_namespace(NAMESPACE))
    for name in DENIED:
        case = make_case_name(DENIED, name)
        client.create(CLUSTERS, make_cluster(NAMESPACE, f"in-{case}", ALL, **SHARDED))
        client.create(CLUSTERS, make_cluster(NAMESPACE, f"allowed-{case}", ALL, **SHARDED))
        client.create(CLUSTERS, make_cluster(NAMESPACE, f"other-{case}", WITHOUT_MARKED, **SHARDED))
        client.patch(f"{CLUSTERS}/allowed-{case}", {"metadata": {"annotations": ALLOWED}})
    for name in ALLOWED_CHANGES:
        case = make_case_name(ALLOWED_CHANGES, name)
        client.create(CLUSTERS, make_cluster(NAMESPACE, f"pass-{case}", ALL, **SHARDED))
    client.create(CLUSTERS, make_cluster(NAMESPACE, "unplaced"))
    ending = make_cluster(NAMESPACE, "ending", ALL)
    ending["metadata"]["finalizers"] = ["cluster.kubeblocks.io/finalizer"]
    client.create(CLUSTERS, ending)
    client.delete(f"{CLUSTERS}/ending")


def delete_all(lab: Lab, client: Client) -> None:
    """Remove the admission policy, and delete the namespace with the Clusters of the tests."""
    remove_policy(client)
    delete_namespace(lab, "control", NAMESPACE)


def await_policy(client: Client, *, on: bool, context: str = MARKED) -> None:
    """Wait until a dry run of a new Cluster in ``context`` is denied if ``on`` is true, or else allowed.

    An API server needs a moment to apply a policy.
    """
    body = make_cluster("default", "probe", context)
    wait_until(lambda: bool(get_denial(lambda: client.apply(object_path(body), body, dry_run=True))) is on)


def get_denial(request: Callable[[], Any]) -> str:
    """Send a request, and return the message with which the policy denies it, or "" if it is allowed.

    Any other error of the API server fails the test.
    """
    try:
        request()
    except ApiError as problem:
        assert f"ValidatingAdmissionPolicy '{make_policy([], [])[0]['metadata']['name']}'" in problem.reason, problem
        assert problem.status == 422
        return problem.reason
    return ""


@pytest.mark.parametrize("name", DENIED)
def test_denied_changes(control: Client, name: str) -> None:
    verb, case = DENIED[name][1], make_case_name(DENIED, name)
    message = f": k8s-2: cannot {verb} Cluster {NAMESPACE}/in-{case} while marked as unavailable: "
    assert message in try_change(control, "in", name)


@pytest.mark.parametrize("name", DENIED)
def test_changes_allowed_by_annotation(control: Client, name: str) -> None:
    assert try_change(control, "allowed", name) == ""


@pytest.mark.parametrize("name", DENIED)
def test_changes_of_clusters_without_members_in_marked_context(control: Client, name: str) -> None:
    assert bool(try_change(control, "other", name)) is (name == ADDS_MARKED)


@pytest.mark.parametrize("name", ALLOWED_CHANGES)
def test_allowed_changes(control: Client, name: str) -> None:
    assert get_denial(lambda: ALLOWED_CHANGES[name](control, f"pass-{make_case_name(ALLOWED_CHANGES, name)}")) == ""


def test_operator_may_complete_deletion_and_choose_placement(control: Client) -> None:
    control.patch(f"{CLUSTERS}/ending", {"metadata": {"finalizers": None}})
    assert control.get(f"{CLUSTERS}/ending") is None
    assert "k8s-2: cannot place Cluster" in get_denial(lambda: annotate(PLACEMENT, ALL)(control, "unplaced"))
    assert get_denial(lambda: annotate(PLACEMENT, WITHOUT_MARKED)(control, "unplaced")) == ""


# Name → placement, other annotations, whether the Cluster is denied.
NEW = {
    "new-in": (ALL, {}, True),
    "new-alone": (MARKED, {}, True),
    "new-allowed": (ALL, ALLOWED, False),
    "new-not-allowed": (ALL, {ALLOW_ANNOTATION: "false"}, True),
    "new-other": (WITHOUT_MARKED, {}, False),
    "new-similar-name": ("k8s-1,k8s-22", {}, False),
    "new-unplaced": ("", {}, True),
    "new-former": (WITHOUT_MARKED, {}, True),
    "new-accepted": (WITHOUT_MARKED, {former_members.NAME_ACCEPTED_ANNOTATION: "true"}, False),
}


@pytest.mark.parametrize("name", NEW)
def test_new_clusters(control: Client, name: str) -> None:
    placement, annotations, denied = NEW[name]
    body = make_cluster(NAMESPACE, name, placement)
    body["metadata"]["annotations"] |= annotations
    message = get_denial(lambda: control.create(CLUSTERS, body))
    assert bool(message) is denied
    assert not denied or f"k8s-2: cannot create Cluster {NAMESPACE}/{name} while marked as unavailable: " in message


def make_request(kind: str, name: str, **annotations: str) -> dict[str, Any]:
    """Return an OpsRequest of the type ``kind`` for the Cluster ``name``."""
    return {
        "apiVersion": "operations.kubeblocks.io/v1alpha1",
        "kind": "OpsRequest",
        "metadata": {"namespace": NAMESPACE, "generateName": "ops-", "annotations": annotations},
        "spec": {"type": kind, "clusterName": name},
    }


def try_operation(client: Client, kind: str, name: str, **annotations: str) -> str:
    """Try to create an OpsRequest, and return the message of the denial, or "" if it is allowed."""
    return get_denial(lambda: client.create(REQUESTS, make_request(kind, name, **annotations)))


def test_types_of_opsrequest(control: Client) -> None:
    crd = load_crds()["opsrequests.operations.kubeblocks.io"]
    schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    kinds = schema["properties"]["spec"]["properties"]["type"]["enum"]
    assert len(kinds) > 10
    assert {kind for kind in kinds if try_operation(control, kind, "in-c0")} == set(kinds) - {"Backup"}
    assert not any(try_operation(control, kind, "in-c0", **ALLOWED) for kind in kinds)
    assert not any(try_operation(control, kind, "other-c0") for kind in kinds)


def test_existing_opsrequest_may_continue(control: Client) -> None:
    created = control.create(REQUESTS, make_request("Restart", "in-c0", **ALLOWED))
    path = f"{REQUESTS}/{created['metadata']['name']}"
    assert get_denial(lambda: control.patch(path, {"metadata": {"annotations": {ALLOW_ANNOTATION: None}}})) == ""
    assert get_denial(lambda: control.patch(f"{path}/status", {"status": {"phase": "Running"}})) == ""
    assert get_denial(lambda: control.delete(path)) == ""


_DELETE_MESSAGE = (
    "denied request: k8s-2: cannot delete Cluster protected/in-c0 while marked as unavailable: its members there would "
    "keep running without an owner. Run failback first, or set the annotation "
    'kubeblocks.multicluster/allow-while-marked: "true" on the Cluster.'
)


def test_complete_messages(control: Client, api_lab: Lab) -> None:
    with pytest.raises(AssertionError) as error:
        kubectl(api_lab, "control", "delete", "clusters.apps.kubeblocks.io", "-n", NAMESPACE, "in-c0")
    assert str(error.value).strip().endswith(_DELETE_MESSAGE)
    assert try_operation(control, "Restart", "in-c0").endswith(
        "denied request: k8s-2: cannot run this OpsRequest for Cluster protected/in-c0 while marked as "
        "unavailable: its members there would be skipped, but it could still be reported as successful. Run "
        'failback first, or set the annotation kubeblocks.multicluster/allow-while-marked: "true" on the OpsRequest.'
    )


def test_cluster_with_many_components(control: Client) -> None:
    """Check that the policy works for a Cluster with 128 components and 128 shardings.

    If an expression exceeded the cost limit of CEL, every request would be denied.
    """
    components = [{"name": f"c{index}", "replicas": 3, "componentDef": f"etcd-{index}"} for index in range(128)]
    shardings = [{"name": f"s{index}", "shards": 3, "template": {"replicas": 3}} for index in range(128)]
    body = make_cluster(NAMESPACE, "many", ALL, componentSpecs=components, shardings=shardings)
    body["metadata"]["annotations"] |= ALLOWED
    control.create(CLUSTERS, body)
    assert get_denial(lambda: annotate(ALLOW_ANNOTATION, None)(control, "many")) == ""
    components[-1]["replicas"] = 2
    assert "remove members from" in get_denial(lambda: update(componentSpecs=components)(control, "many"))


def test_plan_without_changes(control: Client, api_lab: Lab) -> None:
    audit = AuditLog(api_lab)
    assert _policy.is_supported(control)
    assert _policy.plan_policy(control, [MARKED], [f"{NAMESPACE}/in-c0"], FORMER) == []
    steps = _policy.plan_policy(control, ["k8s-3", MARKED], [f"{NAMESPACE}/in-c0"], FORMER)
    assert [step.result()["kind"] for step in steps] == ["ValidatingAdmissionPolicy"]
    steps = _policy.plan_policy(control, [], [])
    assert [step.result()["kind"] for step in steps] == [body["kind"] for body in make_policy([], [])[::-1]]
    assert {step.result()["method"] for step in steps} == {"delete"}
    assert audit.writes()["control"] == []


def test_expressions_are_valid_for_special_characters(control: Client) -> None:
    policy = make_policy(["k8s \"2\" \\ 'b'", "ü,2"], ["a/b"])[0]
    control.apply(object_path(policy), policy, dry_run=True)
    observed = wait_for(lambda: control.get(object_path(policy)), lambda body: "typeChecking" in body.get("status", {}))
    assert observed["status"]["typeChecking"] == {}


def test_two_marked_contexts_and_removal(unprotected: Client) -> None:
    """Check the denials for two marked contexts, and that the policy can be removed in two steps.

    This test has its own Clusters, because the changes succeed at the end.
    """
    control = unprotected
    for name in DENIED:
        control.create(CLUSTERS, make_cluster(NAMESPACE, f"own-{make_case_name(DENIED, name)}", ALL, **SHARDED))
    control.create(CLUSTERS, make_cluster(NAMESPACE, "own-other", WITHOUT_MARKED))
    apply_policy(control)
    _policy.apply_steps(control, _policy.plan_policy(control, [MARKED, "k8s-3"], [f"{NAMESPACE}/in-c0", *MANY]))
    await_policy(control, on=True, context="k8s-3")
    assert "k8s-2, k8s-3: cannot delete" in try_change(control, "own", "delete")
    assert "k8s-2, k8s-3: cannot run this OpsRequest for" in try_operation(control, "Stop", "in-c0")
    assert ": k8s-3: cannot change" in get_denial(lambda: annotate(PLACEMENT, "k8s-1")(control, "own-other"))
    steps = _policy.plan_policy(control, [], [])
    _policy.apply_steps(control, steps[:1])
    await_policy(control, on=False)
    assert _policy.plan_policy(control, [], [])[0].result() == steps[1].result()
    _policy.apply_steps(control, steps)
    assert _policy.plan_policy(control, [], []) == []
    assert not any(try_change(control, "own", name) for name in DENIED)
    assert not try_operation(control, "Stop", "in-c0")


def test_policy_of_other_owner_is_not_changed(unprotected: Client) -> None:
    control = unprotected
    foreign = make_policy(["k8s-1"], [])[0]
    del foreign["metadata"]["labels"]
    foreign["spec"]["matchConstraints"]["resourceRules"][0]["resources"] = ["none"]
    created = control.create(object_path(foreign).rpartition("/")[0], foreign)
    try:
        assert _policy.plan_policy(control, [], []) == []
        with pytest.raises(
            ModuleError, match="control: cannot apply ValidatingAdmissionPolicy kubeblocks-multicluster-guard"
        ):
            _policy.plan_policy(control, [MARKED], [])
    finally:
        control.delete(object_path(created))
