# Private to this collection.
"""Find the container images in the rendered objects of a chart.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

Body = Mapping[str, Any]
_WORKLOADS = ("Deployment", "DaemonSet", "StatefulSet", "Job", "CronJob")


def _find_containers(value: Any) -> Iterator[Body]:
    """Yield the containers and init containers of a Pod or of a Pod template that is nested in dictionaries."""
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from (inner or []) if key in ("containers", "initContainers") else _find_containers(inner)


def _select_releases(releases: Sequence[Body], versions: Collection[str]) -> list[Body]:
    """Return the entries of ComponentVersions that offer these versions of a database.

    An empty version selects the newest one, as it does in KubeBlocks.
    """
    offered = [each["serviceVersion"] for each in releases]
    newest = max(offered, key=lambda version: [*map(int, re.findall(r"\d+", version))], default="")
    return [each for each in releases if each["serviceVersion"] in {version or newest for version in versions}]


def list_images(objects: Iterable[Body], versions: Collection[str]) -> set[str]:
    """Return the images that the workloads and the KubeBlocks addons among these rendered objects use.

    An addon offers several versions of its database. Only the images for ``versions`` are returned, where "" means the
    newest.
    """
    by_kind: dict[str, list[Body]] = {}
    for body in objects:
        by_kind.setdefault(body.get("kind", ""), []).append(body)
    offered = [each for body in by_kind.get("ComponentVersion", []) for each in body["spec"]["releases"]]
    releases = _select_releases(offered, versions)
    replaced = {name for each in releases for name in each["images"]}
    containers = [each for kind in _WORKLOADS for body in by_kind.get(kind, []) for each in _find_containers(body)]
    for body in by_kind.get("ComponentDefinition", []):
        containers += [each for each in _find_containers(body) if each["name"] not in replaced]
    images = {image for each in releases for image in each["images"].values()}
    return images | {each["image"] for each in containers if each.get("image")}
