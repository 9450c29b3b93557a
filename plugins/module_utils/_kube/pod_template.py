# Private to this collection.
"""Give the template of a Pod the settings that the user has chosen for all Pods.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

METADATA = "metadata"  # the one setting that is not a field of the spec. It has labels, annotations or both


def make_template(
    spec: Mapping[str, Any], settings: Mapping[str, Any], metadata: Mapping[str, Any] | None = None
) -> dict[str, Any]:
    """Return the ``metadata`` and the ``spec`` of a Pod, with the user's settings for all Pods merged in.

    ``settings`` replace whole fields of ``spec``, except that the setting ``metadata`` adds labels and annotations. The
    labels and annotations in ``metadata`` are ours, and no setting replaces them, because Services and Deployments find
    the Pod by them.
    """
    added = settings.get(METADATA, {})
    own = metadata or {}
    fields = {name: value for name, value in settings.items() if name != METADATA}
    merged = {kind: {**added.get(kind, {}), **own.get(kind, {})} for kind in sorted({*added, *own})}
    return {"metadata": merged, "spec": {**spec, **fields}}
