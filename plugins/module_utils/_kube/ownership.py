# Private to this collection.
"""Tells objects that this collection created from those of others, which it must not change."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .errors import ModuleError

FIELD_MANAGER = "kubeblocks.multicluster"
OWN_LABELS = {"app.kubernetes.io/managed-by": "kubeblocks.multicluster"}


def make_selector(labels: Mapping[str, str]) -> str:
    """The label selector for objects that have all these labels."""
    return ",".join(f"{key}={value}" for key, value in labels.items())


def is_own_object(body: Mapping[str, Any]) -> bool:
    """Whether this collection created the object."""
    return OWN_LABELS.items() <= (body["metadata"].get("labels") or {}).items()


def require_own_objects(context: str, observed: Iterable[Mapping[str, Any] | None]) -> None:
    """Raises ModuleError with a line for each that is somebody else's. None stands for one that does not exist."""
    if foreign := [body for body in observed if body and not is_own_object(body)]:
        raise ModuleError("\n".join(describe_foreign_object(context, body) for body in foreign))


def describe_foreign_object(context: str, body: Mapping[str, Any], labels: Mapping[str, str] | None = None) -> str:
    """The error for an object that this collection must not change. ``labels``: those of its own objects."""
    metadata = body["metadata"]
    name = "/".join(filter(None, [metadata.get("namespace"), metadata["name"]]))
    return (
        f"{context}: cannot apply {body['kind']} {name}: an object of this name was not created by this collection. "
        "Rename it, or let this collection take it over by adding the label "
        f"{make_selector(labels or OWN_LABELS)}."
    )
