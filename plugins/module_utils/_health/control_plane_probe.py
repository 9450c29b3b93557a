# Private to this collection.
"""A Pod of the control plane as a vantage: it checks which API servers the control plane reaches."""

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

_START_SECONDS = 20.0  # for the Pod to start


@dataclass(frozen=True)
class ControlPlaneProbe:
    """``unavailable``: why there is no Pod, empty if there is one. ``pod``: its client, namespace and name.
    ``contexts``: those that it checks with ``command``."""

    unavailable: str = ""
    pod: tuple[Client, str, str] | None = None
    contexts: Sequence[str] = ()
    command: Sequence[str] = field(default_factory=tuple)

    def query(self, timeout: float) -> dict[str, bool]:
        """Context → whether the Pod reaches its API server. Empty if it did not respond in ``timeout`` seconds."""
        if self.pod is None:
            return {}
        client, namespace, name = self.pod
        try:
            output = client.execute(namespace, name, "probe", self.command, timeout)[1]
        except ApiError:
            return {}
        problems = parse_reach_results(output, list(self.contexts))
        # An API server whose certificate is not accepted responds too: this host may trust another CA than its.
        return {context: not problem or "x509: " in problem for context, problem in problems.items()}


@contextmanager
def start_control_plane_probe(module: Module, contexts: Contexts, seconds: float) -> Iterator[ControlPlaneProbe]:
    """Create the Pod, only in the cluster that was recorded as the control plane, and delete it at the end.
    ``seconds``: how long it is needed."""
    params, namespace = module.params, module.params["operator_namespace"]
    if module.check_mode or params["in_cluster"] != "always":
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
                settings = adapt_pod_settings(operator, params, in_control_plane=True)
                pod = ProbePod(namespace, params["probe_image"], command, {}, settings)
                name = stack.enter_context(running_pod(client, pod, pod_seconds, _START_SECONDS))
        except (ApiError, ProbeError) as problem:
            yield ControlPlaneProbe(get_reason(problem))
            return
        if not is_recorded:
            yield ControlPlaneProbe("the context may lead to another cluster than recorded")
            return
        clients = {context: each for context, each in contexts.clients(1.0).items() if context != contexts.control}
        endpoints = {
            context: get_api_endpoint(each, contexts[context].get("server") or "") for context, each in clients.items()
        }
        yield ControlPlaneProbe("", (client, namespace, name), list(endpoints), make_reach_command(endpoints, "2s"))
