"""Test all checks of preflight together, the order of the findings, and the failure of an invalid inventory."""

from collections.abc import Sequence
from typing import Any, cast

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.engine import Etcd
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.inventory import check_inventory
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules import all_checks
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.context_facts import ContextFacts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.checks import PreflightSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import ContextSpec
from ansible_collections.kubeblocks.multicluster.plugins.modules.preflight_info import run
from helpers.findings import NEVER_ACCEPTED, Summary, summarize
from helpers.playbooks import move_into_databases
from helpers.specs import to_spec, to_specs

DAY = 86400

A, B, C = ABC = "k8s-1", "k8s-2", "k8s-3"
PLANES = {"control": "control", A: "data", B: "data", C: "data"}
PLACEMENT_SUMMARY = [("placement.summary", "placement", Severity.INFO)]
LOOPBACK = [("server.loopback", A, Severity.FAIL)]


def make_release(status: str, *, interrupted: bool) -> dict[str, Any]:
    """Return the facts of the operator's Helm release with this status, while no run is changing it."""
    changing = {"interrupted": interrupted, "in_progress": None}
    return {"name": "kubeblocks", "namespace": "kb-system", "status": status, **changing}


PARAMS: dict[str, Any] = {
    "contexts": [{"name": name, "context": name, "plane": plane} for name, plane in PLANES.items()],
    "placement": list(ABC),
    "replicas": 3,
    "storage_class": "",
    "peer_exposure": "mesh",
    "peer_scope": "internal",
    "peer_annotations": {},
    "load_balancer_class": "",
    "operator_namespace": "kb-system",
    "operator_release": "kubeblocks",
    "operator_values": {},
    "kubeblocks_version": "1.0.2",
    "experimental": False,
    "take_over": False,
    "accept": [],
    "in_cluster": "never",
    "request_timeout": 5.0,
}


def make_context_facts(name: str, **changed: Any) -> dict[str, Any]:
    """Return the facts of a healthy context, with these changes."""
    facts: dict[str, Any] = {"error": None, "uid": f"uid of {name}", "server": f"https://{name}:6443", "denied": []}
    facts |= {"version": "v1.34.4", "namespaces": {"kb-system": "Active"}, "pod_role": [{"verbs": ["get"]}]}
    facts |= {"clock_offset": 0.2, "authority_left": 300 * DAY, "credential_left": None}
    facts |= {"boot_ids": [f"boot of {name}"]}
    if PLANES[name] == "data":
        facts |= {"crds": {}, "storage_classes": ["standard"], "default_classes": ["standard"], "orphans": {}}
        facts |= {"provisioners": {"standard": "lab.invalid/local"}, "drivers": []}
    else:
        facts |= {"releases": [], "clusters": {"etcd/etcd": None}, "tokens": {}, "missing_secrets": []}
    return {**facts, **changed}


def make_facts(**changed: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the facts of four healthy contexts by name, with changes such as ``k8s_1={"uid": "x"}``."""
    facts = {name: make_context_facts(name, **changed.get(name.replace("-", "_"), {})) for name in PLANES}
    return {name: {"api_endpoint": {"server": entry["server"], "ca": ""}, **entry} for name, entry in facts.items()}


def run_all_checks(
    params: dict[str, Any], facts: dict[str, dict[str, Any]], tool_problems: Sequence[dict[str, str]]
) -> list[Finding]:
    """Return the findings of all checks of preflight, for options that describe one etcd."""
    return all_checks.run_all_checks(
        to_spec(PreflightSpec, move_into_databases(params)),
        cast("dict[str, ContextFacts]", facts),
        tool_problems,
        {"etcd": Etcd()},
    )


CRDS = {"x.kubeblocks.io": "1"}
ORPHANS, SERVICES = ({"orphans": {"etcd/etcd": [item]}} for item in ("claim data-etcd-etcd-1", "Service etcd-etcd-1"))
LEFT = [("orphans.present", A, Severity.FAIL), ("orphans.present", B, Severity.FAIL)]
PODS = {"owner": "etcd/etcd", "namespace": "etcd", "labels": {}, "refusal": "exceeded quota: x", "policies": []}
NO_ANSWER = {"error": {"kind": "no_answer", "message": "timeout"}}
DENIED = {"error": None, "uid": "", "server": "https://unknown:6443", "denied": ["get namespaces"]}

# Name → facts, changed options, expected findings.
CASES: dict[str, tuple[dict[str, dict[str, Any]], dict[str, Any], Summary]] = {
    "no problems": (make_facts(), {}, []),
    "a data plane does not respond": ({**make_facts(), B: NO_ANSWER}, {}, [("api.unreachable", B, Severity.FAIL)]),
    "missing permissions": ({**make_facts(), B: DENIED}, {}, [("access.missing", B, Severity.FAIL)]),
    "two without permissions are not duplicates": (
        {**make_facts(), A: DENIED, B: DENIED},
        {},
        [("access.missing", A, Severity.FAIL), ("access.missing", B, Severity.FAIL)],
    ),
    "the control plane's cluster as a data plane": (
        make_facts(k8s_3={"uid": "uid of control"}),
        {},
        [("identity.duplicate", C, Severity.FAIL)],
    ),
    "one cluster as two data planes": (
        make_facts(k8s_2={"uid": "uid of k8s-1"}),
        {},
        [("identity.duplicate", B, Severity.FAIL), ("placement.domains", "placement", Severity.FAIL)],
    ),
    "CRDs on a data plane": (
        make_facts(k8s_1={"crds": {"x.kubeblocks.io": ""}}),
        {},
        [("crds.present", A, Severity.FAIL)],
    ),
    "Pods are refused": (make_facts(k8s_1={"pods": [PODS]}), {}, [("pods.refused", A, Severity.FAIL)]),
    "a quota is used by running members": (
        make_facts(k8s_1={"pods": [PODS], "orphans": {"etcd/etcd": ["Pod etcd-etcd-0"]}}),
        {},
        [("orphans.present", A, Severity.FAIL)],
    ),
    "a loopback server": (make_facts(k8s_1={"server": "https://127.0.0.1:1"}), {}, LOOPBACK),
    "a loopback server of the control plane": (make_facts(control={"server": "https://127.0.0.1:1"}), {}, []),
    "a missing StorageClass": (
        make_facts(),
        {"storage_class": "fast"},
        [("storage.class_missing", name, Severity.FAIL) for name in ABC],
    ),
    "a pending release": (
        make_facts(control={"releases": [make_release("pending-install", interrupted=False)]}),
        {},
        [("release.pending", "control", Severity.FAIL)],
    ),
    "another operator": (
        make_facts(control={"installed_operators": [{"namespace": "x", "release": "kubeblocks", "version": "1.0.2"}]}),
        {},
        [("operator.other_release", "control", Severity.FAIL)],
    ),
    "a rebuilt data plane": (
        make_facts(control={"record": {A: {"uid": "uid of k8s-1"}, B: {"uid": "another"}}}),
        {},
        [("identity.changed", B, Severity.FAIL)],
    ),
    "a data plane of another control plane": (
        make_facts(k8s_2={"named_control_plane": "another"}),
        {},
        [("identity.other_control_plane", B, Severity.FAIL)],
    ),
    "members of another control plane are no orphans": (
        make_facts(k8s_2={"named_control_plane": "another", **ORPHANS}),
        {},
        [("identity.other_control_plane", B, Severity.FAIL)],
    ),
    "members to take over": (make_facts(k8s_2=ORPHANS), {"take_over": True}, []),
    "a data plane of this control plane": (make_facts(k8s_2={"named_control_plane": "uid of control"}), {}, []),
    "two on one machine": (
        make_facts(k8s_1={"boot_ids": ["x"]}, k8s_2={"boot_ids": ["x"]}),
        {},
        [("placement.domains", "placement", Severity.FAIL), ("failure_domain.boot_id", B, Severity.WARN)],
    ),
    "two in one subnet": (
        make_facts(k8s_1={"server": "https://10.0.0.1:1"}, k8s_2={"server": "https://10.0.0.2:1"}),
        {},
        [("failure_domain.subnet", B, Severity.INFO)],
    ),
    "a slow clock": (make_facts(k8s_2={"clock_offset": -20.0}), {}, [("clock.skew", B, Severity.WARN)]),
    "a CA expires soon": (make_facts(k8s_2={"authority_left": 9 * DAY}), {}, [("ca.expires", B, Severity.WARN)]),
    "a credential expires soon": (
        make_facts(k8s_2={"credential_left": 60}),
        {},
        [("credential.expires", B, Severity.WARN)],
    ),
    "an expired token": (
        make_facts(control={"tokens": {A: {"left": -5.0, "lifetime": 600}, B: {"left": 500.0, "lifetime": 600}}}),
        {},
        [("token.expires", A, Severity.WARN)],
    ),
    "an old Kubernetes": (
        make_facts(k8s_3={"version": "v1.24.1"}),
        {},
        [("version.old", C, Severity.FAIL), ("version.skew", "inventory", Severity.WARN)],
    ),
    "KubeBlocks 1.1": (
        make_facts(k8s_1={"crds": {"x.kubeblocks.io": ""}}),
        {"kubeblocks_version": "1.1.0"},
        [("version.kubeblocks", "inventory", Severity.FAIL)],
    ),
    "KubeBlocks 1.1 without CRDs on data planes": (
        make_facts(**{name: {"crds": {"x.kubeblocks.io": "1"}} for name in ("control", "k8s_1")}),
        {"kubeblocks_version": "1.1.0", "experimental": True},
        [
            ("crds.absent", B, Severity.FAIL),
            ("crds.absent", C, Severity.FAIL),
            ("version.experimental", "inventory", Severity.WARN),
        ],
    ),
    "a Cluster without the Instance API": (
        make_facts(
            control={
                "crds": CRDS,
                "clusters": {"etcd/etcd": {"placement": list(ABC), "instance_api": {"etcd": False}}},
            },
            k8s_1={"crds": CRDS},
            k8s_2={"crds": CRDS},
            k8s_3={"crds": CRDS},
        ),
        {"kubeblocks_version": "1.1.0", "experimental": True},
        [
            ("version.instance_api", "control plane", Severity.FAIL),
            ("version.experimental", "inventory", Severity.WARN),
        ],
    ),
    "pod networks overlap": (
        make_facts(k8s_1={"pod_networks": ["10.0.0.0/16"]}, k8s_2={"pod_networks": ["10.0.4.0/24"]}),
        {},
        [("address.pod_overlap", B, Severity.FAIL)],
    ),
    "a terminating namespace": (
        make_facts(k8s_2={"namespaces": {"etcd": "Terminating"}}),
        {},
        [("namespace.terminating", B, Severity.FAIL)],
    ),
    "another ClusterRole of Pods": (make_facts(k8s_2={"pod_role": []}), {}, [("pod_role.differs", B, Severity.INFO)]),
    "orphans": (make_facts(k8s_1=SERVICES, k8s_2=ORPHANS), {}, LEFT),
    "Services of a deleted Cluster": (make_facts(k8s_1=SERVICES, k8s_2=SERVICES), {}, []),
    "members of an existing Cluster": (
        make_facts(k8s_2=ORPHANS, control={"clusters": {"etcd/etcd": {"placement": [A, B, C], "instance_api": {}}}}),
        {},
        [],
    ),
    "a missing CSI driver": (
        make_facts(k8s_2={"provisioners": {"standard": "ebs.csi.aws.com"}}),
        {},
        [("storage.cannot_provision", B, Severity.FAIL)],
    ),
    "a missing pull Secret": (
        make_facts(control={"missing_secrets": ["registry"]}),
        {},
        [("image.pull_secret_missing", "control", Severity.FAIL)],
    ),
    "a space in contexts": (
        make_facts(),
        {"operator_values": {"multiCluster": {"contexts": "k8s-1, k8s-2"}}},
        [("values.multi_cluster", "control plane", Severity.FAIL)],
    ),
    "excess permissions": (
        make_facts(
            k8s_2={
                "operator": {
                    "account": "a/b",
                    "exists": True,
                    "denied": [],
                    "excess": ["do everything"],
                    "denied_renewal": "",
                }
            }
        ),
        {},
        [("operator.access_excess", B, Severity.WARN)],
    ),
    "no placement and no Cluster: all data planes": (
        make_facts(),
        {"placement": [], "replicas": 4},
        [("placement.fragile", "placement", Severity.FAIL)],
    ),
    "no placement: that of the existing Cluster": (
        make_facts(control={"clusters": {"etcd/etcd": {"placement": [A, B], "instance_api": {}}}}),
        {"placement": []},
        [("placement.domains", "placement", Severity.FAIL)],
    ),
    "a Cluster without placement: all data planes": (
        make_facts(control={"clusters": {"etcd/etcd": {"placement": [], "instance_api": {}}}}),
        {"placement": []},
        [],
    ),
    "no members": (make_facts(), {"replicas": 0}, [("placement.replicas", "placement", Severity.FAIL)]),
    "a new Cluster on a marked context": (
        make_facts(control={"marked": [B]}),
        {},
        [("placement.marked", B, Severity.FAIL)],
    ),
    "a Cluster with a member in a marked context": (
        make_facts(control={"marked": [B], "clusters": {"etcd/etcd": {"placement": [A, B, C], "instance_api": {}}}}),
        {},
        [],
    ),
    "the control plane in the placement": (
        make_facts(),
        {"placement": [A, B, "control"]},
        [("placement.unknown", "control", Severity.FAIL)],
    ),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    facts, options, expected = CASES[name]
    findings = summarize(run_all_checks({**PARAMS, **options}, facts, []))
    assert [finding for finding in findings if finding not in PLACEMENT_SUMMARY] == expected


def test_findings_are_sorted_by_severity() -> None:
    facts = make_facts(
        control={"releases": [make_release("pending-install", interrupted=True)]}, k8s_3={"denied": ["get pods"]}
    )
    tool_problems = [{"kind": "chart", "what": "etcd", "message": "?"}]
    assert summarize(run_all_checks({**PARAMS, "replicas": 4}, facts, tool_problems)) == [
        ("chart.missing", "ansible host", Severity.FAIL),
        ("access.missing", C, Severity.FAIL),
        ("placement.fragile", "placement", Severity.FAIL),
        ("release.interrupted", "control", Severity.INFO),
    ]


EXISTING = {"placement": [A, B, C], "instance_api": {}, "replicas": {"etcd": 3}}


def test_requested_changes_of_an_existing_cluster() -> None:
    facts = make_facts(control={"clusters": {"etcd/etcd": EXISTING}, "operator_contexts": list(ABC)})
    assert summarize(run_all_checks(PARAMS, facts, [])) == PLACEMENT_SUMMARY
    changed = [("placement.changed", "placement", Severity.FAIL)]
    for options in ({"placement": [B, A, C]}, {"placement": [A, B]}, {"replicas": 5}):
        assert changed[0] in summarize(run_all_checks({**PARAMS, **options}, facts, [])), options
    assert summarize(run_all_checks({**PARAMS, "placement": []}, facts, [])) == PLACEMENT_SUMMARY
    without_c = {**PARAMS, "contexts": PARAMS["contexts"][:3], "placement": []}
    findings = summarize(run_all_checks(without_c, {name: facts[name] for name in ("control", A, B)}, []))
    assert ("inventory.context_dropped", C, Severity.FAIL) in findings
    assert ("placement.unknown", C, Severity.FAIL) in findings


def test_no_summary_of_the_placement_if_a_cluster_has_no_nodes() -> None:
    assert summarize(run_all_checks(PARAMS, make_facts(k8s_2={"boot_ids": []}), [])) == [
        ("nodes.none", B, Severity.WARN)
    ]


def test_crds_are_allowed_where_a_data_plane_may_be_the_unreachable_control_plane() -> None:
    facts = {**make_shared_cluster_facts(), "control": NO_ANSWER}
    findings = summarize(run_all_checks(SHARED_PARAMS, facts, []))
    assert [finding for finding in findings if finding[2] == Severity.FAIL] == [
        ("api.unreachable", "control", Severity.FAIL)
    ]


def test_findings_of_healthy_clusters() -> None:
    assert summarize(run_all_checks(PARAMS, make_facts(), [])) == PLACEMENT_SUMMARY


def test_no_summary_of_the_placement_without_the_facts_of_all_data_planes() -> None:
    assert summarize(run_all_checks(PARAMS, {**make_facts(), B: NO_ANSWER}, [])) == [
        ("api.unreachable", B, Severity.FAIL)
    ]
    assert summarize(run_all_checks(PARAMS, {**make_facts(), B: DENIED}, [])) == [("access.missing", B, Severity.FAIL)]


def test_configured_failure_domains() -> None:
    contexts = [{**context, "failure_domain": "north"} for context in PARAMS["contexts"][:3]] + PARAMS["contexts"][3:]
    assert summarize(run_all_checks({**PARAMS, "contexts": contexts}, make_facts(), [])) == [
        ("placement.domains", "placement", Severity.FAIL)
    ]


def test_server_of_the_inventory_overrides_the_kubeconfig() -> None:
    endpoint = {"server": "https://10.0.0.1:6443", "ca": ""}
    facts = make_facts(k8s_1={"server": "https://127.0.0.1:1", "api_endpoint": endpoint})
    assert summarize(run_all_checks(PARAMS, facts, [])) == PLACEMENT_SUMMARY


# k8s-1 may be the control plane's own cluster.
SHARED_PARAMS = {
    **PARAMS,
    "contexts": [{**entry, "may_be_control_plane": entry["name"] == A} for entry in PARAMS["contexts"]],
}


def make_shared_cluster_facts(**changed: Any) -> dict[str, dict[str, Any]]:
    """Return facts in which k8s-1 is the control plane's own cluster, with its CRDs, networks and nodes.

    ``changed`` applies to k8s-1.
    """
    same: dict[str, Any] = {"uid": "uid of control", "boot_ids": ["one"]}
    same |= {"pod_networks": ["10.0.0.0/16"], "node_addresses": ["10.9.0.1"]}
    own = {"server": "https://127.0.0.1:1", "crds": {"x.kubeblocks.io": ""}}
    own |= {"in_cluster_endpoint": {"server": "https://10.96.0.1:443", "ca": ""}}
    return make_facts(control=same, k8s_1={**same, **own, **changed})


def test_the_control_planes_own_cluster_is_a_data_plane_only_if_configured() -> None:
    assert summarize(run_all_checks(SHARED_PARAMS, make_shared_cluster_facts(), [])) == PLACEMENT_SUMMARY
    not_configured = summarize(run_all_checks(PARAMS, make_shared_cluster_facts(), []))
    assert {finding[0] for finding in not_configured} > {"identity.duplicate", "crds.present", "server.loopback"}
    other = make_shared_cluster_facts(uid="another")
    assert ("crds.present", A, Severity.FAIL) in summarize(run_all_checks(SHARED_PARAMS, other, []))


def test_the_control_planes_own_cluster_cannot_be_marked() -> None:
    facts = make_shared_cluster_facts()
    facts["control"]["marked"] = [A]
    facts["control"]["clusters"] = {"etcd/etcd": {"placement": [A, B, C], "instance_api": {}}}
    assert ("identity.control_plane_marked", A, Severity.FAIL) in summarize(run_all_checks(SHARED_PARAMS, facts, []))
    facts["control"]["marked"] = [B]
    assert summarize(run_all_checks(SHARED_PARAMS, facts, [])) == PLACEMENT_SUMMARY


def test_findings_of_equal_severity_keep_the_order_of_the_inventory() -> None:
    facts = {**make_facts(k8s_1={"denied": ["get pods"]}), B: NO_ANSWER}
    assert [finding.subject for finding in run_all_checks(PARAMS, facts, []) if finding.severity == Severity.FAIL] == [
        A,
        B,
    ]


def test_a_host_in_both_groups_is_refused() -> None:
    both = {"name": A, "context": A, "plane": "control"}
    contexts = [both, *(context for context in PARAMS["contexts"] if context["plane"] == "data")]
    findings = check_inventory(to_specs(ContextSpec, contexts))
    assert [finding for finding in findings if finding.severity == Severity.FAIL and finding.id in NEVER_ACCEPTED]


def test_an_invalid_inventory_fails_before_any_query_and_cannot_be_accepted() -> None:
    contexts = [context for context in PARAMS["contexts"] if context["plane"] == "data"]
    with pytest.raises(
        ModuleError,
        match=r"^preflight: 1 finding must be fixed before anything is written:(.|\n)*\[inventory\.control_plane\]$",
    ) as error:
        run(Module(to_spec(PreflightSpec, {**PARAMS, "contexts": contexts, "accept": ["inventory.control_plane"]})))
    report = error.value.result["preflight_report"]
    assert (report["verdict"], report["contexts"]) == ("fail", {})
    assert [finding["accepted"] for finding in report["findings"]] == [False]
    assert error.value.result["table"][0].startswith("fail ")
