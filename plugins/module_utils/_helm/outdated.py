# Private to this collection.
"""Finds out without starting helm that a release needs no upgrade. In doubt, Helm decides."""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from .._kube.client import Client
from .._kube.objects import parse_yaml
from .releases import list_releases, read_release


def list_outdated(client: Client, namespace: str, charts: Sequence[Mapping[str, Any]]) -> list[str]:
    """Releases that may differ from their entry of ``charts``: ``release``, ``ref``, ``version`` and ``values``."""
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
    """A published version never changes. The files of a directory can, and Helm does not record those of subcharts."""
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
    """The name comes from a cluster."""
    return (folder / name).resolve().is_relative_to(folder.resolve())
