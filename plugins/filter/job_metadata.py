"""Provide the filter that returns the labels and annotations for the Pods of a Job."""

from collections.abc import Callable, Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.pod_template import METADATA
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import make_job_template
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.pod_settings import (
    make_pod_metadata,
)


def job_metadata(name: str, labels: Mapping[str, Any], annotations: Mapping[str, Any]) -> dict[str, Any]:
    """Return the ``metadata`` for the Pods of a Job, with the user's labels and annotations.

    ``name`` becomes the label ``app.kubernetes.io/name``. Further labels and annotations keep the sidecars of service
    meshes out of the Pods, because a Job with a sidecar would never end.
    """
    settings = {METADATA: make_pod_metadata(labels, annotations)}
    return dict(make_job_template({}, settings, {"app.kubernetes.io/name": name})["metadata"])


class FilterModule:
    """Register the filter ``job_metadata`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``job_metadata`` by its name in templates."""
        return {"job_metadata": job_metadata}
