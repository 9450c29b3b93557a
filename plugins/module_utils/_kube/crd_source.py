# Private to this collection.
"""Read the CRDs of KubeBlocks from a file, a directory or a URL, and read the record of the applied CRDs."""

from __future__ import annotations

import hashlib
import json
import re
import urllib.error
from pathlib import Path
from typing import Any

from ansible.module_utils.urls import open_url

from .client import Client
from .errors import ModuleError
from .objects import parse_yaml

RECORD_CONFIG_MAP = "kubeblocks-multicluster-crds"
_DOWNLOAD_SECONDS = 60.0
# No database works without these CRDs. They are listed to notice a source that is incomplete.
_NEEDED = {f"{name}.apps.kubeblocks.io" for name in ("clusters", "componentdefinitions", "components")}
_NEEDED |= {"componentversions.apps.kubeblocks.io", "instancesets.workloads.kubeblocks.io"}
_SUFFIXES = (".yaml", ".yml", ".json")
_CURE = "Set kubeblocks_crds to a file, a directory or a URL that can be read from here"


class CrdSourceError(ModuleError):
    """Report that the CRDs cannot be read from their source.

    ``message`` says what is wrong and ``cure`` what to do, each without a full stop.
    """

    def __init__(self, source: str, reason: str, cure: str = _CURE) -> None:
        self.message = f"cannot read the CRDs from {source}: {reason}"
        self.cure = cure
        super().__init__(f"{self.message}. {cure}.")


def read_crd_record(client: Client, namespace: str) -> dict[str, Any]:
    """Read the record of the CRDs that this collection has applied in a cluster, from a ConfigMap in ``namespace``.

    The record has ``version``, the URL of the CRDs or the SHA-256 of their files, and ``generations``, the generation
    of each CRD by its name. The result is empty if there is no record. Raises ApiError.
    """
    config_map = client.get(f"/api/v1/namespaces/{namespace}/configmaps/{RECORD_CONFIG_MAP}") or {}
    record: dict[str, Any] = json.loads((config_map.get("data") or {}).get("record", "{}"))
    return record


def get_crd_version(source: str) -> str:
    """Return a text that changes whenever the CRDs of a source change: its URL, or the SHA-256 of its files.

    Nothing is downloaded. Raises CrdSourceError if the files cannot be read.
    """
    return source if _is_url(source) else hashlib.sha256(_read_files(source).encode()).hexdigest()


def read_crds(source: str, timeout: float = _DOWNLOAD_SECONDS) -> list[dict[str, Any]]:
    """Read the CRDs of KubeBlocks from a file, a directory or a URL, and return them without their status.

    A download fails after ``timeout`` seconds without data. Raises CrdSourceError if the source cannot be read,
    contains anything other than CRDs, or lacks a CRD that every database needs.
    """
    text = _download(source, timeout) if _is_url(source) else _read_files(source)
    try:
        bodies = parse_yaml(text)
    except ValueError as problem:
        raise CrdSourceError(source, f"it is not valid YAML: {problem}") from problem
    if any(len(re.findall(r"^kind:", document, re.M)) > 1 for document in re.split(r"^---", text, flags=re.M)):
        raise CrdSourceError(
            source,
            "objects follow each other without a line '---', so all but the last would be lost",
            "Put this line between them, or use the directory with the files",
        )
    kinds = {body.get("kind") if isinstance(body, dict) else "text" for body in bodies}
    if kinds != {"CustomResourceDefinition"}:
        found = ", ".join(sorted(map(str, kinds - {"CustomResourceDefinition"}))) or "no object"
        raise CrdSourceError(source, f"it contains {found}")
    missing = sorted(_NEEDED - {(body.get("metadata") or {}).get("name") for body in bodies})
    if missing:
        raise CrdSourceError(source, f"it has {len(bodies)}, and KubeBlocks also needs {', '.join(missing)}")
    for body in bodies:
        body.pop("status", None)
    return bodies


def _is_url(source: str) -> bool:
    """Return whether a source of CRDs is an HTTP or HTTPS URL, and not a path."""
    return source.startswith(("https://", "http://"))


def _read_files(source: str) -> str:
    """Return the text of a file, or of all YAML and JSON files in a directory, sorted and joined by lines ``---``.

    Raises CrdSourceError if the files cannot be read, or if there is no text.
    """
    path = Path(source).expanduser()
    try:
        paths = sorted(each for each in path.iterdir() if each.suffix in _SUFFIXES) if path.is_dir() else [path]
        text = "\n---\n".join(each.read_text(encoding="utf-8") for each in paths)
        reason = "" if text.strip() else "it is empty" if paths else "it has no YAML files"
    except (OSError, UnicodeDecodeError) as problem:
        reason = getattr(problem, "strerror", None) or "it is not a text file"
    if reason:
        raise CrdSourceError(source, reason)
    return text


def _download(source: str, timeout: float) -> str:
    """Download the text at a URL, or raise CrdSourceError."""
    try:
        with open_url(source, timeout=timeout) as response:
            text: str = response.read().decode(errors="replace")
            return text
    except (urllib.error.URLError, OSError) as problem:
        reason = getattr(problem, "reason", problem)
        raise CrdSourceError(source, str(reason)) from problem
