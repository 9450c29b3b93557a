# Private to this collection.
"""Check the hosts and the groups of the Ansible inventory.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._context_names import is_valid_name
from ..._findings.finding import Finding
from ..._kube.networks import find_server_problem
from ..._spec.shared import ContextSpec


def check_inventory(contexts: Sequence[ContextSpec]) -> list[Finding]:
    """Return a fatal finding for each mistake in the groups, names and server addresses of the inventory.

    The group control_plane must have exactly one host, the group data_plane at least one, and no host may be in both.
    No two hosts may share their name in KubeBlocks or their context in a kubeconfig. A ``kubeblocks_name`` must be the
    name that KubeBlocks uses, and a ``kubeblocks_server`` must be a valid address.
    """
    control = [context.name for context in contexts if context.plane == "control"]
    data = [context.name for context in contexts if context.plane == "data"]
    findings = _check_control_plane(control, data)
    findings += [
        _refuse_requested_name(context)
        for context in contexts
        if context.operator_name not in (None, "", context.context)
    ]
    findings += [
        Finding(
            "inventory.server",
            context.name,
            f"kubeblocks_server is {context.server!r}: {problem}",
            "the operator could not connect to this cluster",
            "Set it to https://host:port, with an IPv6 address in brackets",
        )
        for context in contexts
        if context.server and (problem := find_server_problem(context.server))
    ]
    findings += [
        finding
        for position, context in enumerate(contexts)
        if context.name not in control
        for finding in _check_duplicate(context, contexts[:position])
    ]
    if not data:
        findings.append(
            Finding(
                "inventory.data_planes",
                "inventory",
                "group data_plane has no hosts",
                "databases run on data planes",
                "Add a host for each data plane to the group data_plane",
            )
        )
    return findings


def _check_control_plane(control: Sequence[str], data: Sequence[str]) -> list[Finding]:
    """Return fatal findings unless the group control_plane has exactly one host, which is not in data_plane."""
    findings: list[Finding] = []
    if len(control) != 1:
        listed = ", ".join(control) or "none"
        findings.append(
            Finding(
                "inventory.control_plane",
                "inventory",
                f"group control_plane has {len(control)} hosts ({listed})",
                "KubeBlocks has exactly one control plane",
                "Put exactly one host into the group control_plane",
            )
        )
    findings += [
        Finding(
            "inventory.both_planes",
            name,
            "this host is in both groups control_plane and data_plane",
            "one host is one context, and it would be configured as both",
            "Remove it from one group",
        )
        for name in control
        if name in data
    ]
    return findings


def _check_duplicate(context: ContextSpec, others: Sequence[ContextSpec]) -> list[Finding]:
    """Return a fatal finding if a host shares its name in KubeBlocks, or its kubeconfig context, with another."""
    if any(context.context == other.context for other in others):
        message = f"another host has the same name {context.context!r} in KubeBlocks"
        impact = "KubeBlocks identifies clusters by this name"
        remediation = "Set kubeblocks_name for one of them"
    elif any(_get_source(context) == _get_source(other) for other in others):
        message = f"another host uses the same context {context.kubeconfig_context!r}"
        impact = "one host is one context"
        remediation = "Set kubeblocks_context. If it is the control plane's own cluster, add a second context for it"
    else:
        return []
    return [Finding("inventory.context_duplicate", context.name, message, impact, remediation)]


def _get_source(context: ContextSpec) -> tuple[str, str]:
    """Return the path of a context's kubeconfig, or "" for the default, and the name of the context there."""
    return context.kubeconfig or "", context.kubeconfig_context or context.context


def _refuse_requested_name(context: ContextSpec) -> Finding:
    """Return the refusal of a ``kubeblocks_name`` that differs from the name that KubeBlocks uses for the context.

    Its id is ``inventory.context_name`` if the name is no valid label, and otherwise ``inventory.context_renamed``.
    """
    requested = context.operator_name or ""
    used = context.context
    if not is_valid_name(requested):
        return Finding(
            "inventory.context_name",
            context.name,
            f"kubeblocks_name is {requested!r}",
            "the name becomes a label, which has up to 63 letters, digits, '.', '_' and '-', and no sign at its ends",
            f"Remove kubeblocks_name, or set it to a name like {used}",
        )
    return Finding(
        "inventory.context_renamed",
        context.name,
        f"kubeblocks_name is {requested!r}, but KubeBlocks knows this cluster as {used!r}",
        "KubeBlocks would no longer find the members in this cluster",
        f"Set kubeblocks_name to {used}, or remove it",
    )
