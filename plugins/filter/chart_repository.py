"""Provide the filter that returns the repository for a Helm chart."""

from collections.abc import Callable
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import choose_repository


class FilterModule:
    """Register the filter ``chart_repository`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``chart_repository`` by its name in templates."""
        return {"chart_repository": choose_repository}
