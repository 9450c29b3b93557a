# Private to this collection.
"""Check that KubeBlocks offers the ComponentDefinition and the version that a new Cluster needs."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.wait import wait_until
from .._module import Module

_DEFINITIONS = "/apis/apps.kubeblocks.io/v1/componentdefinitions"
_VERSIONS = "/apis/apps.kubeblocks.io/v1/componentversions"
_COMPATIBLE = "componentversion.kubeblocks.io/compatible-definitions"  # the operator writes this annotation


def wait_for_definition(module: Module, client: Client, prefix: str, timeout: float) -> None:
    """Wait until a ComponentDefinition whose name begins with ``prefix`` is Available in the control plane.

    The operator ignores a Cluster that is created earlier, and does not retry. Raises ApiError, and ModuleError after
    ``timeout`` seconds.
    """

    def missing() -> list[str]:
        phases = {
            item["metadata"]["name"]: _get_phase(item)
            for item in client.list(_DEFINITIONS)
            if item["metadata"]["name"].startswith(prefix)
        }
        if "Available" in phases.values():
            return []
        return [f"{name} is {phase or 'not processed yet'}" for name, phase in phases.items()] or ["none exists"]

    subject = f"{client.context}: waiting for ComponentDefinition {prefix}*"
    if missing_at_end := wait_until(missing, timeout, module.display, subject=subject):
        raise ModuleError(
            f"{client.context}: cannot create the Cluster: no ComponentDefinition {prefix}* is Available after "
            f"{timeout:g} s: {', '.join(missing_at_end)}. Check the operator's log, and run kubectl describe on the "
            "ComponentDefinition."
        )


def _get_phase(body: Mapping[str, Any]) -> str:
    """Return the phase of a ComponentDefinition, or "" while the operator has not seen its latest change."""
    status = body.get("status", {})
    generation = body["metadata"]["generation"]
    return str(status.get("phase", "")) if status.get("observedGeneration", generation) == generation else ""


def require_version(client: Client, definition: str, version: str) -> None:
    """Raise ModuleError if the ComponentVersions of KubeBlocks do not offer this version for a definition.

    ``definition`` is the name of the ComponentDefinition, or a prefix of it. If no version at all is offered for it,
    any version passes. Also raises ApiError.
    """
    offered = [
        name
        for item in client.list(_VERSIONS)
        if any(
            compatible.startswith(definition)
            for compatible in item["metadata"].get("annotations", {}).get(_COMPATIBLE, "").split(",")
        )
        for name in item.get("status", {}).get("serviceVersions", "").split(",")
    ]
    if offered and version not in offered:
        raise ModuleError(
            f"{client.context}: cannot use version {version} for {definition}: KubeBlocks has {', '.join(offered)}. "
            "Choose one of them, or update the addon."
        )
