"""Test a failover when something happens between its health check and its update of the operator.

For example, somebody else upgrades the Helm release, or the dead cluster responds again. The API servers and the Helm
release are real, and only the health report is made up.
"""

import json
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.mark import _apply, _Update
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_state import (
    read_operator_state,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.operator_update import (
    AUTO,
    HELM,
    PATCH,
    OperatorRelease,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.plan import FailoverPlan
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rollback import undo_failed_rollout
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rollout import RolloutStatus
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import FAILURE, MAINTENANCE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.stand_in_services import StandInPlan
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.observe import HealthReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.rules.verdict import HOST, Reachability
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._health.sample import HealthSample
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import Databases
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.marks import (
    MARKS_CONFIG_MAP,
    read_marks,
    write_marks,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.operator import (
    get_disabled_contexts,
    list_operator_deployments,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.failover import delete_policy, run_helm
from helpers.playbooks import kubectl
from helpers.specs import to_spec
from lab.build.packages import tools
from lab.inventory import CHARTS
from lab.settings import Lab

NAMESPACE, RELEASE, DEAD = "update-test", "kubeblocks", "k8s-2"
CONTEXTS = ("control", "k8s-1", DEAD, "k8s-3")
CHART = str(CHARTS / "kubeblocks")
MARK = {DEAD: {"state": "marking"}}
UNMARKING = {DEAD: {"state": "unmarking"}}


@pytest.fixture(scope="module")
def namespace(api_lab: Lab) -> Iterator[None]:
    """Create the operator's namespace in the control plane for the tests of this file."""
    kubectl(api_lab, "control", "create", "namespace", NAMESPACE)
    yield
    kubectl(api_lab, "control", "delete", "namespace", NAMESPACE, "--wait=false")


@pytest.fixture
def lab(api_lab: Lab, namespace: None) -> Iterator[Lab]:
    """Provide the lab with a new Helm release of the operator in the control plane, where no operator runs.

    The release, the record of marks and the admission policy are deleted after the test.
    """
    contexts = r"multiCluster.contexts=k8s-1\,k8s-2\,k8s-3"
    run_helm(api_lab, "install", RELEASE, CHART, "--set-string", contexts, namespace=NAMESPACE)
    yield api_lab
    run_helm(api_lab, "uninstall", RELEASE, namespace=NAMESPACE)
    kubectl(api_lab, "control", "delete", "configmap", "-n", NAMESPACE, MARKS_CONFIG_MAP, "--ignore-not-found")
    delete_policy(api_lab)


def make_plan(lab: Lab, *, responded: bool, purpose: str = FAILURE) -> FailoverPlan:
    """Return a failover's plan to mark k8s-2, from the operator's real state and a made-up health report.

    ``responded`` says whether the API server of k8s-2 has responded in that report.
    """
    clients = {name: Client(ClientConfig(name, str(lab.kubeconfig), 60)) for name in CONTEXTS}
    params = {"operator_namespace": NAMESPACE, "operator_release": RELEASE, "secret": "none", "watch_timeout": 1}
    view = {name: Reachability(api=responded or name != DEAD, data=None) for name in CONTEXTS}
    sample = HealthSample(
        at=0.0,
        views={HOST: view},
        members={},
        databases=Databases(clusters={}),
        has_control_plane_view=False,
        marked=[],
        problems={},
    )
    return FailoverPlan(
        Module(to_spec(FailoverSpec, {**params, "purpose": purpose, "run_id": "a test"})),
        clients["control"],
        clients,
        OperatorRelease(clients["control"], NAMESPACE, RELEASE, str(tools() / "helm")),
        read_operator_state(clients["control"], to_spec(SharedSpec, params), clients, [DEAD]),
        HealthReport([sample], {}, {}, {}, "", time.monotonic()),
        marked_after=[DEAD],
        to_mark=[DEAD],
        to_unmark=[],
    )


def apply_plan(plan: FailoverPlan, interfere: Callable[[], object] = lambda: None) -> None:
    """Mark k8s-2 by an upgrade of the operator's Helm release, as failover does with this plan.

    ``interfere`` is what somebody else does after the method of the update was chosen, and before anything is written.
    Raises ModuleError if the update is refused or fails.
    """
    method = plan.release.choose_method(AUTO, plan.marked_after)
    assert method.name == HELM, method.reason
    interfere()
    _apply(plan, method, _Update(StandInPlan([], [], []), [], True, {}, True), MARK)


def read_result(plan: FailoverPlan) -> tuple[list[list[str]], list[str]]:
    """Return the contexts that each Deployment of the operator disables, and those in the record of marks."""
    deployments = list_operator_deployments(plan.control_plane, NAMESPACE, RELEASE)
    return [get_disabled_contexts(body) for body in deployments], [*read_marks(plan.control_plane, NAMESPACE)]


def read_revision(lab: Lab) -> int:
    """Return the current revision of the operator's Helm release."""
    return int(json.loads(run_helm(lab, "status", RELEASE, "-o", "json", namespace=NAMESPACE))["version"])


def test_upgrade_of_somebody_else_is_kept(lab: Lab) -> None:
    plan = make_plan(lab, responded=True)
    words = ("upgrade", RELEASE, CHART, "--reuse-values", "--no-hooks", "--set", "client.qps=77")
    with pytest.raises(ModuleError) as error:
        apply_plan(plan, lambda: run_helm(lab, *words, namespace=NAMESPACE))
    assert str(error.value) == (
        f"control: cannot upgrade Helm release {NAMESPACE}/{RELEASE}: somebody else changed it during this run "
        "(revision 1, now 2). That change was kept. Run again."
    )
    assert read_revision(lab) == 2 and read_result(plan) == ([[], []], [])
    apply_plan(plan)  # as the next run does
    values = json.loads(run_helm(lab, "get", "values", RELEASE, "-o", "json", namespace=NAMESPACE))
    assert values["client"] == {"qps": 77} and values["multiCluster"]["contextsDisabled"] == DEAD


@pytest.mark.parametrize("expired", [False, True])
def test_cluster_that_responds_again_is_not_marked(lab: Lab, *, expired: bool) -> None:
    """Check that a cluster is not marked if its API server responds again after the health check.

    An API server that refuses an expired credential also counts as responding.
    """
    plan = make_plan(lab, responded=False)
    if expired:
        plan = replace(plan, clients={**plan.clients, DEAD: plan.clients[DEAD].with_token("expired")})
    with pytest.raises(ModuleError) as error:
        apply_plan(plan)
    assert str(error.value) == (
        "k8s-2: cannot mark this context: its API server responds again, and did not during the health check. Run "
        "again if it fails again."
    )
    assert read_revision(lab) == 1 and read_result(plan) == ([[], []], [])


def test_helm_removes_a_mark_that_a_patch_has_set(lab: Lab) -> None:
    """Check that Helm can change the operator's arguments after a patch, which makes another program their owner."""
    release = make_plan(lab, responded=False).release
    for requested, marked in ((HELM, [DEAD]), (PATCH, []), (PATCH, [DEAD]), (HELM, [])):
        release.set_disabled_contexts(release.choose_method(requested, marked), marked)
        deployments = list_operator_deployments(release.client, NAMESPACE, RELEASE)
        assert [get_disabled_contexts(body) for body in deployments] == [marked, marked]


def test_cluster_in_maintenance_may_respond(lab: Lab) -> None:
    plan = make_plan(lab, responded=False, purpose=MAINTENANCE)
    apply_plan(plan)
    assert read_revision(lab) == 2 and read_result(plan) == ([[DEAD], [DEAD]], [DEAD])


def test_mark_that_was_interrupted_is_checked_again(lab: Lab) -> None:
    """Check that an interrupted mark only counts as set when the operator has it.

    Before that, the next run checks the cluster again. After that, the next run only completes the mark.
    """
    plan = make_plan(lab, responded=False, purpose=MAINTENANCE)
    write_marks(plan.control_plane, NAMESPACE, MARK)
    assert make_plan(lab, responded=False).state.marked == []
    apply_plan(plan)
    assert make_plan(lab, responded=False).state.marked == [DEAD]


def test_failed_failback_is_undone_by_the_next_run(lab: Lab) -> None:
    """Check that a failback restores the mark that a killed run has removed, if the operator does not work.

    The first run was killed when the operator had no mark any more.
    """
    marking = make_plan(lab, responded=False)
    plan = replace(
        marking, state=replace(marking.state, marks=UNMARKING), marked_after=[], to_mark=[], to_unmark=[DEAD]
    )
    write_marks(plan.control_plane, NAMESPACE, UNMARKING)
    with pytest.raises(ModuleError, match=r"with no context marked, .* The previous marks were restored \(k8s-2\)"):
        undo_failed_rollout(plan, RolloutStatus(), "Check it.")
    assert read_result(plan) == ([[DEAD], [DEAD]], [DEAD])
    assert read_marks(plan.control_plane, NAMESPACE)[DEAD]["state"] == "marked"


def test_marks_are_kept_if_another_cluster_fails_meanwhile(lab: Lab, tmp_path: Path) -> None:
    """Check that new marks are kept if the operator does not start because another cluster has failed.

    The operator needs that cluster, so the previous marks would not help.
    """
    plan = make_plan(lab, responded=False, purpose=MAINTENANCE)
    apply_plan(plan)
    kubeconfig = json.loads(lab.kubeconfig.read_text())
    for cluster in kubeconfig["clusters"]:
        cluster["cluster"]["server"] = "https://127.0.0.1:9"
    (tmp_path / "unreachable").write_text(json.dumps(kubeconfig))
    lost = Client(ClientConfig("k8s-3", str(tmp_path / "unreachable"), 5))
    with pytest.raises(ModuleError, match=r"It needs k8s-3, which does not respond\. The new marks were kept"):
        undo_failed_rollout(replace(plan, clients={**plan.clients, "k8s-3": lost}), RolloutStatus(), "Check it.")
    assert read_result(plan) == ([[DEAD], [DEAD]], [DEAD])
