# Private to this collection.
"""Reads CRDs from a file, a directory or a URL, and which of them this collection has applied to a cluster."""

from __future__ import annotations

import hashlib
import json
import re
import urllib.error
from pathlib import Path
from typing import Any

from ansible.module_utils.urls import open_url

from .client import Client
from .errors import CRD_FIX, ModuleError
from .objects import parse_yaml

RECORD_CONFIG_MAP = "kubeblocks-multicluster-crds"
_DOWNLOAD_SECONDS = 60.0
# Those without which no database works, to notice that a file has only some of them.
_NEEDED = {f"{name}.apps.kubeblocks.io" for name in ("clusters", "componentdefinitions", "components")}
_NEEDED |= {"componentversions.apps.kubeblocks.io", "instancesets.workloads.kubeblocks.io"}
_SUFFIXES = (".yaml", ".yml", ".json")


def read_crd_record(client: Client, namespace: str) -> dict[str, Any]:
    """The applied CRDs: ``version`` (see get_crd_version) and ``generations`` by name. Empty if there is no record."""
    config_map = client.get(f"/api/v1/namespaces/{namespace}/configmaps/{RECORD_CONFIG_MAP}") or {}
    record: dict[str, Any] = json.loads((config_map.get("data") or {}).get("record", "{}"))
    return record


def get_crd_version(source: str) -> str:
    """Changes with the CRDs: the URL, or a hash of the files. Raises ModuleError."""
    return source if _is_url(source) else hashlib.sha256(_read_files(source).encode()).hexdigest()


def read_crds(source: str, timeout: float = _DOWNLOAD_SECONDS) -> list[dict[str, Any]]:
    """``timeout``: seconds without data from a URL. Raises ModuleError if there is anything else than CRDs."""
    text = _download(source, timeout) if _is_url(source) else _read_files(source)
    try:
        bodies = parse_yaml(text)
    except ValueError as problem:
        raise ModuleError(
            f"cannot read the CRDs from {source}: it is not valid YAML: {problem}. {CRD_FIX}."
        ) from problem
    if any(len(re.findall(r"^kind:", document, re.M)) > 1 for document in re.split(r"^---", text, flags=re.M)):
        raise ModuleError(
            f"cannot read the CRDs from {source}: objects follow each other without a line '---', so all but the last "
            "would be lost. Put this line between them, or use the directory with the files."
        )
    kinds = {body.get("kind") if isinstance(body, dict) else "text" for body in bodies}
    if kinds != {"CustomResourceDefinition"}:
        found = ", ".join(sorted(map(str, kinds - {"CustomResourceDefinition"}))) or "no object"
        raise ModuleError(f"cannot read the CRDs from {source}: it contains {found}. {CRD_FIX}.")
    missing = sorted(_NEEDED - {(body.get("metadata") or {}).get("name") for body in bodies})
    if missing:
        raise ModuleError(
            f"cannot read the CRDs from {source}: it has {len(bodies)}, and KubeBlocks also needs "
            f"{', '.join(missing)}. {CRD_FIX}."
        )
    for body in bodies:
        body.pop("status", None)
    return bodies


def _is_url(source: str) -> bool:
    return source.startswith(("https://", "http://"))


def _read_files(source: str) -> str:
    """The content of a file, or of all YAML and JSON files in a directory."""
    path = Path(source).expanduser()
    try:
        paths = sorted(each for each in path.iterdir() if each.suffix in _SUFFIXES) if path.is_dir() else [path]
        text = "\n---\n".join(each.read_text(encoding="utf-8") for each in paths)
        reason = "" if text.strip() else "it is empty" if paths else "it has no YAML files"
    except (OSError, UnicodeDecodeError) as problem:
        reason = getattr(problem, "strerror", None) or "it is not a text file"
    if reason:
        raise ModuleError(f"cannot read the CRDs from {source}: {reason}. {CRD_FIX}.")
    return text


def _download(source: str, timeout: float) -> str:
    try:
        with open_url(source, timeout=timeout) as response:
            text: str = response.read().decode(errors="replace")
            return text
    except (urllib.error.URLError, OSError) as problem:
        reason = getattr(problem, "reason", problem)
        raise ModuleError(f"cannot read the CRDs from {source}: {reason}. {CRD_FIX}.") from problem
