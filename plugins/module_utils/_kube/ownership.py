# Private to this collection.
"""Distinguish the objects that this collection has created from those of others, which it must not change."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from .errors import ModuleError

FIELD_MANAGER = "kubeblocks.multicluster"
OWN_LABELS = {"app.kubernetes.io/managed-by": "kubeblocks.multicluster"}


def make_selector(labels: Mapping[str, str]) -> str:
    """Return the label selector for objects that have all these labels, such as ``a=1,b=2``."""
    return ",".join(f"{key}={value}" for key, value in labels.items())


def is_own_object(body: Mapping[str, Any]) -> bool:
    """Return whether an object has the label that says that this collection has created it.

    The label is ``app.kubernetes.io/managed-by=kubeblocks.multicluster``.
    """
    return OWN_LABELS.items() <= (body["metadata"].get("labels") or {}).items()


def require_own_objects(context: str, observed: Iterable[Mapping[str, Any] | None]) -> None:
    """Raise ModuleError if one of these objects was not created by this collection.

    The message has a line for each such object. None stands for an object that does not exist, and is accepted.
    """
    if foreign := [body for body in observed if body and not is_own_object(body)]:
        raise ModuleError("\n".join(describe_foreign_object(context, body) for body in foreign))


def describe_foreign_object(context: str, body: Mapping[str, Any], labels: Mapping[str, str] | None = None) -> str:
    """Return the error message for an object that this collection must not change, because it is somebody else's.

    The message suggests adding ``labels``, which are by default those of all objects of this collection.
    """
    metadata = body["metadata"]
    name = "/".join(filter(None, [metadata.get("namespace"), metadata["name"]]))
    return (
        f"{context}: cannot apply {body['kind']} {name}: an object of this name was not created by this collection. "
        "Rename it, or let this collection take it over by adding the label "
        f"{make_selector(labels or OWN_LABELS)}."
    )


def is_being_deleted(body: Mapping[str, Any]) -> bool:
    """Return whether the deletion of a Kubernetes object has begun, and waits for finalizers or a grace period."""
    return bool(body["metadata"].get("deletionTimestamp"))
