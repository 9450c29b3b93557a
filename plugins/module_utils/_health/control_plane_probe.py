# Private to this collection.
"""Run a Pod in the control plane as a vantage, which checks which API servers the control plane reaches."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.cluster_info import get_api_endpoint, read_cluster_uid
from .._kube.errors import ApiError, get_reason
from .._kube.probe_pod import ProbeError, ProbePod, make_reach_command, parse_reach_results, running_pod
from .._kubeblocks.context_record import read_record
from .._kubeblocks.operator import get_pod_settings, list_operator_deployments
from .._kubeblocks.rules.pod_settings import adapt_pod_settings
from .._module import Module
from .._spec.failover import HealthSpec

_START_SECONDS = 20.0  # for the Pod to start


@dataclass(frozen=True)
class ControlPlaneProbe:
    """Describe the Pod that checks the API servers from the control plane, or why there is no such Pod."""

    unavailable: str = ""  # why there is no Pod, or "" if there is one
    pod: tuple[Client, str, str] | None = None  # the client, namespace and name of the Pod
    contexts: Sequence[str] = ()  # the contexts that ``command`` checks
    command: Sequence[str] = field(default_factory=tuple)

    def query(self, timeout: float) -> dict[str, bool]:
        """Run the check in the Pod, and return for each context whether the Pod reaches its API server.

        The result is empty if there is no Pod, or the Pod does not answer within ``timeout`` seconds.
        """
        if self.pod is None:
            return {}
        client, namespace, name = self.pod
        try:
            output = client.execute(namespace, name, "probe", self.command, timeout)[1]
        except ApiError:
            return {}
        problems = parse_reach_results(output, list(self.contexts))
        # An API server whose certificate is not accepted has responded too. This host may just trust another CA.
        return {context: not problem or "x509: " in problem for context, problem in problems.items()}


@contextmanager
def start_control_plane_probe(
    module: Module[HealthSpec], contexts: Contexts, seconds: float
) -> Iterator[ControlPlaneProbe]:
    """Create a Pod in the control plane that can check the API servers, yield it, and delete it at the end.

    ``seconds`` says how long the Pod is needed. No Pod is created in check mode, if the option ``in_cluster`` forbids
    it, or if the cluster is not the recorded control plane. In those cases, and if the Pod does not start, the yielded
    probe has the reason in ``unavailable``.
    """
    spec = module.spec
    namespace = module.spec.operator_namespace
    if module.check_mode or spec.in_cluster != "always":
        yield ControlPlaneProbe("check mode creates no Pods" if module.check_mode else "creating Pods is disabled")
        return
    pod_seconds = seconds + _START_SECONDS
    command = ["sleep", f"{pod_seconds:.0f}"]
    with ExitStack() as stack:
        try:
            client = contexts.client(contexts.control)
            record = read_record(client, namespace) or {}
            is_recorded = record.get(contexts.control, {}).get("uid") == read_cluster_uid(client)
            if is_recorded:
                operator = get_pod_settings(list_operator_deployments(client, namespace))
                settings = adapt_pod_settings(operator, spec, in_control_plane=True)
                pod = ProbePod(namespace, spec.probe_image, command, {}, settings)
                name = stack.enter_context(running_pod(client, pod, pod_seconds, _START_SECONDS))
        except (ApiError, ProbeError) as problem:
            yield ControlPlaneProbe(get_reason(problem))
            return
        if not is_recorded:
            yield ControlPlaneProbe("the context may lead to another cluster than recorded")
            return
        clients = {context: each for context, each in contexts.clients(1.0).items() if context != contexts.control}
        endpoints = {
            context: get_api_endpoint(each, contexts[context].server or "") for context, each in clients.items()
        }
        yield ControlPlaneProbe("", (client, namespace, name), list(endpoints), make_reach_command(endpoints, "2s"))
