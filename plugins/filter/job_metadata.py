"""A filter that returns the labels and annotations for the Pods of a Job."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.pod_template import METADATA
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import make_job_template
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import (
    make_pod_metadata,
)


def job_metadata(name: str, labels: Mapping[str, Any], annotations: Mapping[str, Any]) -> dict[str, Any]:
    """Return the ``metadata`` of the Pods, with the user's labels and annotations. See job_metadata.yml."""
    settings = {METADATA: make_pod_metadata(labels, annotations)}
    return dict(make_job_template({}, settings, {"app.kubernetes.io/name": name})["metadata"])


class FilterModule:
    """Registers the filter."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        return {"job_metadata": job_metadata}
