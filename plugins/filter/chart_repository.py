"""Filter that returns the repository of a Helm chart."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import choose_repository


class FilterModule:
    """Registers the filter."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"chart_repository": choose_repository}
