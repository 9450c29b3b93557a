"""Provide the filter that returns the version of an installed Ansible collection."""

import json
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

import yaml


def collection_version(name: str) -> str:
    """Return the version of an installed collection, such as ``kubernetes.core``, or "" if there is none.

    The version comes from the collection's ``MANIFEST.json``, or in a checkout from its ``galaxy.yml``.
    """
    try:
        folder = Path(import_module(f"ansible_collections.{name}").__path__[0])
    except ImportError:
        return ""
    manifest = folder / "MANIFEST.json"
    source = folder / "galaxy.yml"
    if manifest.exists():
        return str(json.loads(manifest.read_text())["collection_info"]["version"])
    return str((yaml.safe_load(source.read_text()) or {}).get("version") or "") if source.exists() else ""


class FilterModule:
    """Register the filter ``collection_version`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``collection_version`` by its name in templates."""
        return {"collection_version": collection_version}
