# Private to this collection.
"""Find out without starting helm which Helm releases need no upgrade.

In doubt, a release counts as outdated, so that Helm decides.
"""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from .._kube.client import Client
from .._kube.objects import parse_yaml
from .releases import list_releases, read_release


def list_outdated(client: Client, namespace: str, charts: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the names of the Helm releases that are not deployed, or may differ from their chart and values.

    Each entry of ``charts`` has the name of its ``release``, the chart's ``ref`` and ``version``, and the ``values``.
    Raises ApiError.
    """
    deployed = {
        each["name"]: each["secret"] for each in list_releases(client, namespace) if each["status"] == "deployed"
    }

    def is_current(chart: Mapping[str, Any]) -> bool:
        try:
            release = read_release(client, namespace, deployed[chart["release"]])
            has_values = (release.get("config") or {}) == chart["values"]
            return bool(has_values) and _is_same_chart(release["chart"], chart["ref"], chart["version"])
        except (LookupError, OSError, TypeError, ValueError):
            return False

    return [chart["release"] for chart in charts if not is_current(chart)]


def _is_same_chart(recorded: Mapping[str, Any], ref: str, version: str | None) -> bool:
    """Return whether the chart in Helm's record of a release is certainly the chart that ``ref`` names.

    A published version never changes. The files in a directory can change, so they are compared. Helm does not record
    the files of subcharts, so a directory with subcharts never counts as the same chart.
    """
    folder, metadata = Path(ref).expanduser(), recorded["metadata"]
    if not folder.exists():
        is_published = "/" not in ref or ref.startswith("oci://")
        return is_published and (metadata["name"], metadata["version"]) == (folder.name, version)
    (own,) = parse_yaml((folder / "Chart.yaml").read_text())
    paths = [path for path in (folder / "templates").rglob("*") if path.is_file()]
    paths += [folder / entry["name"] for entry in recorded.get("files") or [] if _is_inside(folder, entry["name"])]
    entries = [*recorded["templates"], *(recorded.get("files") or [])]
    return (
        all(own.get(key) == metadata.get(key) for key in ("name", "version", "appVersion"))
        and not (folder / "charts").exists()
        and parse_yaml((folder / "values.yaml").read_text()) == [recorded["values"]]
        and {str(path.relative_to(folder)): path.read_bytes() for path in paths}
        == {entry["name"]: base64.b64decode(entry["data"]) for entry in entries}
    )


def _is_inside(folder: Path, name: str) -> bool:
    """Return whether a relative path stays inside a folder, which matters because the path comes from a cluster."""
    return (folder / name).resolve().is_relative_to(folder.resolve())
