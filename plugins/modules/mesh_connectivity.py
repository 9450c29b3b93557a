#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Test the mesh with a temporary Pod in every cluster, which connects to the Pods in all others.

The Pods belong to Jobs with a deadline, and the Services belong to these Jobs. So the clusters delete everything if the
run is killed.
"""

from __future__ import annotations

DOCUMENTATION = r"""
module: mesh_connectivity
short_description: Test all connections of a Cilium Cluster Mesh
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates a Pod in every cluster of the mesh, and each Pod tests the connection to all others. It tests connections
    from Pod to Pod, global Services with a Pod in one cluster (as KubeBlocks uses them) and with Pods in all clusters,
    DNS, packets of the full size that must not be fragmented, round-trip time and throughput.
  - Pods and Services are deleted at the end. If the run is killed, the clusters delete them.
  - Fails if a test fails, and reports all failures with their reasons.
  - Skips clusters that are marked as unavailable. IPv4 only.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.mesh_connectivity
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
attributes:
  check_mode:
    support: partial
    details: Check mode creates no Pods, so nothing is tested.
  idempotent:
    details: It deletes everything that it creates.
"""

EXAMPLES = r"""
- name: Test the connections of the mesh
  kubeblocks.multicluster.mesh_connectivity:
    context: control
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
  run_once: true
"""

RETURN = r"""
healthy:
  description: Whether all tests succeeded.
  returned: always
  type: bool
checks:
  description: The result of each test.
  returned: always
  type: list
  elements: dict
  contains:
    source: {description: Cluster that ran the test., type: str, returned: always}
    target: {description: Cluster that was tested., type: str, returned: always}
    check: {description: Name of the test., type: str, returned: always}
    ok: {description: Whether it succeeded., type: bool, returned: always}
    value:
      description: Bytes, milliseconds, Mbit/s or the number of clusters.
      type: float
      returned: always
    reason: {description: Why it failed., type: str, returned: always}
marked:
  description: Members of the mesh that are marked as unavailable.
  returned: always
  type: list
  elements: str
table:
  description: The result as a table, line by line.
  returned: always
  type: list
  elements: str
junit:
  description: The results as JUnit XML. Empty in check mode.
  returned: always
  type: str
"""

import inspect
import json
import uuid
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh import connectivity_pod as probing
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.agents import (
    get_mesh_members,
    run_json_command,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules import (
    connectivity as mesh_checks,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import require_cluster_uid
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import GLOBAL_SERVICE
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import collection_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import (
    PROBE_CONTAINER,
    PROBE_LABEL,
    ProbeError,
    ProbePod,
    running_pod,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.context_record import read_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.operator import (
    get_pod_settings,
    list_operator_deployments,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import (
    PodSettings,
    adapt_pod_settings,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import ConnectivitySpec

RUN_PROGRAM = "import os; exec(os.environ['PROGRAM'])"
_MIN_CLUSTERS = 2
_REQUESTS = 4  # the start of a Pod may take the time of so many requests, in addition to start_timeout
_POD_DEADLINE = 180  # activeDeadlineSeconds of the Pods
_QUESTIONS_TIMEOUT = 120.0  # seconds for all tests of one cluster


@dataclass(frozen=True)
class MeshSite:
    """Describe one cluster of the mesh in which a test Pod runs."""

    client: Client
    cluster: str  # its name in the mesh
    uid: str  # its identity, from the record of contexts
    pod_settings: PodSettings  # what Pods need to start there


def run(module: Module[ConnectivitySpec]) -> dict[str, Any]:
    """Test the connections between all clusters of the mesh that are not marked, from temporary Pods.

    The Pods and Services are deleted at the end. Check mode creates none, and so tests nothing. Returns ``healthy``,
    ``checks``, ``marked``, ``table`` and ``junit``. Raises ModuleError with every failed test and its reason, or if
    fewer than two clusters can be tested.
    """
    spec = module.spec
    control_plane = module.client()
    contexts = Contexts(spec, by="name")
    members, marked = get_mesh_members(contexts, control_plane, spec.operator_namespace)
    if len(members) < _MIN_CLUSTERS:
        raise ModuleError(
            f"mesh_connectivity: nothing to test: {len(members)} clusters are in the mesh and not marked as "
            "unavailable. Set cluster_mesh_id for at least two hosts, or unmark contexts."
        )
    if module.check_mode:
        module.warn("the mesh was not tested, because check mode creates no Pods")
        return {"healthy": False, "checks": [], "marked": marked, "table": [], "junit": ""}
    record = read_record(control_plane, spec.operator_namespace) or {}
    operator = get_pod_settings(list_operator_deployments(control_plane, spec.operator_namespace))
    sites = {}
    for member in members:
        client = contexts.client(member.context)
        settings = adapt_pod_settings(operator, spec, in_control_plane=client.context == control_plane.context)
        sites[member.name] = MeshSite(client, member.name, record.get(client.context, {}).get("uid", ""), settings)
    return _make_result(module, _run_tests(spec, sites), marked)


def _run_tests(spec: ConnectivitySpec, sites: Mapping[str, MeshSite]) -> list[mesh_checks.Result]:
    """Start a Pod in each cluster, let each test its connections to the others, and return all results.

    ``sites`` are by their names in the mesh. If a Pod does not start or answer, its tests fail with that reason. The
    Pods and their Services are deleted before this returns.
    """
    name_format = f"connectivity-{uuid.uuid4().hex[:8]}-{{}}"
    with ExitStack() as stack:

        def start(name: str) -> dict[str, Any]:
            return _start_pod(spec, sites[name], name_format, list(sites), stack)

        # Longer than a Pod may take to start, so that its own error is reported and its Job is deleted.
        pods, problems = query_all(sites, start, spec.start_timeout + _REQUESTS * spec.request_timeout)
        addresses = {name: pods[name]["status"]["podIP"] if name in pods else "" for name in sites}
        arguments: dict[str, Any] = {"peers": addresses, "service": f"{name_format}.{spec.operator_namespace}"}

        def query(name: str) -> Any:
            words = ("python3", "-c", RUN_PROGRAM, "ask", json.dumps({"source": name, **arguments}))
            return run_json_command(sites[name].client, pods[name], PROBE_CONTAINER, words, _QUESTIONS_TIMEOUT)

        answers, failed = query_all(pods, query, _QUESTIONS_TIMEOUT)
    reasons = {name: str(problem) for name, problem in (problems | failed).items()}
    return mesh_checks.make_results(
        {name: probing.make_questions(name, **arguments) for name in sites}, answers | reasons
    )


def _start_pod(
    spec: ConnectivitySpec, site: MeshSite, name_format: str, clusters: Sequence[str], stack: ExitStack
) -> dict[str, Any]:
    """Create the test Pod and the global Services in the cluster ``site``, and return the running Pod.

    All clusters get the same Services: one with the Pods of all clusters, and one for the Pod of each of ``clusters``,
    which are names in the mesh. ``name_format`` is the name of a Service, with ``{}`` for its suffix. The Pod and the
    Services are deleted when ``stack`` is closed. Raises ModuleError if the cluster does not have its recorded
    identity, or if the Pod does not start.
    """
    client = site.client
    namespace = spec.operator_namespace
    require_cluster_uid(client, site.uid, "create a Pod that tests the mesh")
    command = ("python3", "-c", RUN_PROGRAM, "serve", site.cluster)
    probe = ProbePod(namespace, spec.image, command, {"PROGRAM": get_program()}, site.pod_settings)
    try:
        name = stack.enter_context(running_pod(client, probe, _POD_DEADLINE, spec.start_timeout))
    except ProbeError as problem:
        raise ModuleError(f"the Pod that tests the mesh did not start: {problem}") from problem
    pod: dict[str, Any] = client.get(f"/api/v1/namespaces/{namespace}/pods/{name}", missing_ok=False)
    for suffix in (probing.ALL_SUFFIX, *(f"{probing.ONE_PREFIX}{cluster}" for cluster in clusters)):
        selects = suffix in (probing.ALL_SUFFIX, f"{probing.ONE_PREFIX}{site.cluster}")
        body = _make_service(namespace, name_format.format(suffix), pod, selects=selects)
        client.create(collection_path("v1", "Service", namespace), body)
    return pod


def get_program() -> str:
    """Return the Python source of the program that the test Pods run."""
    return inspect.getsource(probing)


def _make_service(namespace: str, name: str, pod: Mapping[str, Any], *, selects: bool) -> dict[str, Any]:
    """Return the body of a global Service that leads to this test Pod if ``selects`` is true, or else to no local Pod.

    The Pod's Job owns it. So a Service can exist in every cluster and have a Pod behind it in only one, like those of
    KubeBlocks in a mesh.
    """
    job = pod["metadata"]["ownerReferences"][0]
    label = pod["metadata"]["labels"][PROBE_LABEL]
    owner = {key: job[key] for key in ("apiVersion", "kind", "name", "uid")}
    metadata = {
        "namespace": namespace,
        "name": name,
        "labels": {PROBE_LABEL: label},
        "annotations": dict(GLOBAL_SERVICE),
    }
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": {**metadata, "ownerReferences": [owner]},
        "spec": {"selector": {PROBE_LABEL: label if selects else "elsewhere"}, "ports": [{"port": probing.PORT}]},
    }


def _make_result(
    module: Module[ConnectivitySpec], results: Sequence[mesh_checks.Result], marked: Sequence[str]
) -> dict[str, Any]:
    """Display the test results and return the result of the module, or raise ModuleError with it if a test failed.

    The result has ``healthy``, a dictionary for each test in ``checks``, the displayed lines as ``table``, XML as
    ``junit``, and ``marked``, the hosts that were not tested because of a mark.
    """
    lines = mesh_checks.format_results(results)
    failures = mesh_checks.list_failures(results)
    module.display(*lines)
    result = {
        "healthy": not failures,
        "checks": [asdict(result) for result in results],
        "marked": list(marked),
        "table": lines,
        "junit": mesh_checks.render_junit(results),
    }
    if failures:
        raise ModuleError(
            "mesh_connectivity: these tests failed:\n" + "\n".join(f"  {line}" for line in failures), **result
        )
    return result


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ConnectivitySpec, run)


if __name__ == "__main__":
    main()
