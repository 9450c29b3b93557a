# Private to this collection.
"""Read and write the record of marks in the control plane, and find the contexts that are unavailable.

The record says who marked which context when and why, and what was known then.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import json
from collections.abc import Mapping, Sequence
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import object_path
from .._module import Module
from .._spec.shared import SharedSpec
from .operator import (
    get_all_disabled_contexts,
    get_disabled_contexts,
    get_operator_contexts,
    list_operator_deployments,
)
from .rules.marks import MarkState

MARKS_CONFIG_MAP = "kubeblocks-multicluster-marks"
_MAX_HISTORY = 20  # past events that are kept
# Kubernetes accepts 1 MiB in a ConfigMap. Longer records are compressed, and people can read all others.
_MAX_TEXT_BYTES = 1_000_000

Marks = dict[str, dict[str, Any]]  # context → its entry


class InvalidMarksError(ModuleError):
    """Report that the record of marks in a control plane is invalid. ``reason`` is the message without the context."""

    def __init__(self, context: str, reason: str) -> None:
        super().__init__(f"{context}: {reason}.")
        self.reason = reason


def read_marks(client: Client, namespace: str) -> Marks:
    """Return the record of marks, which maps each context to its entry and is empty if nothing is recorded.

    An entry has, among others, ``state``, ``by``, ``since``, ``why``, ``verdict``, ``evidence`` (the SHA-256 of the
    samples), ``witnesses`` (the vantages), ``previous`` (the contexts that were marked before), ``accepted`` (risks),
    ``engine`` (the method by which the operator was updated), ``behind`` (why the Helm release does not have the mark,
    or ""), ``databases`` (by key, each with ``members``, ``claims`` and ``cluster``) and ``stand_ins``. Raises
    ApiError, and ModuleError if the content is invalid.
    """
    return _read_marks_and_history(client, namespace)[0]


def get_active_marks(marks: Marks) -> list[str]:
    """Return the contexts in the record of marks, except those whose mark is being removed.

    These contexts must count as marked, whatever the operator's arguments say.
    """
    return [context for context, entry in marks.items() if entry["state"] != MarkState.UNMARKING]


def get_unavailable_contexts(marks: Marks, deployments: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the contexts that have an active mark in the record, or are disabled in a Deployment of the operator.

    A mark is active unless it is being removed. The values of the Helm release are not used, since they may be older
    than both.
    """
    return list(dict.fromkeys([*get_active_marks(marks), *get_all_disabled_contexts(deployments)]))


def get_contexts_to_disable(marks: Marks, deployments: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the contexts that an update of the operator must keep disabled.

    These are the contexts that one of its ``deployments`` disables, and those whose mark is complete. A mark that is
    being set or removed does not count by itself: the evidence of an interrupted failover is old, and the cluster may
    have recovered. Only a new failover may complete it.
    """
    finished = {context: entry for context, entry in marks.items() if entry["state"] != MarkState.MARKING}
    return get_unavailable_contexts(finished, deployments)


def read_contexts_to_disable(client: Client, namespace: str) -> list[str]:
    """Read from the control plane which contexts an update of the operator must keep disabled.

    These are the contexts that it disables now, and those with a complete mark in the record of marks. A failover that
    was interrupted before it changed the operator does not count. Raises ApiError, and ModuleError if the record of
    marks is invalid.
    """
    return get_contexts_to_disable(read_marks(client, namespace), list_operator_deployments(client, namespace))


def read_unavailable_contexts(client: Client, namespace: str) -> list[str]:
    """Read from the control plane which contexts are marked, in the record of marks or in the operator's arguments.

    Raises ApiError, and ModuleError if the record of marks is invalid.
    """
    return get_unavailable_contexts(read_marks(client, namespace), list_operator_deployments(client, namespace))


def list_unmarked(spec: SharedSpec, control: Client) -> list[str]:
    """Return the data planes in the module option ``contexts`` that are not marked as unavailable.

    The marks are read from the control plane. Raises ApiError, and ModuleError if the record of marks is invalid.
    """
    marked = read_unavailable_contexts(control, spec.operator_namespace)
    return [context for context in Contexts(spec).data if context not in marked]


def connect_unmarked(module: Module) -> dict[str, Client]:
    """Return a client for each data plane that is not marked as unavailable, by context.

    The module's own context must be the control plane, from which the marks are read. Raises ApiError, and ModuleError
    if the record of marks is invalid.
    """
    contexts = Contexts(module.spec)
    return {name: contexts.client(name) for name in list_unmarked(module.spec, module.client())}


def get_mark_state(recorded: Marks, deployments: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """Return what the record of marks and the operator's Deployments say about the contexts.

    The result is a dictionary with four keys. ``marked`` lists the contexts to treat as unavailable. ``marks`` has the
    entries of the active marks by context. ``disabled_contexts`` maps the name of each Deployment to the contexts that
    are disabled in it. ``operator_contexts`` lists the contexts that the first Deployment manages, and is empty without
    one.
    """
    return {
        "marked": get_unavailable_contexts(recorded, deployments),
        "marks": {name: recorded[name] for name in get_active_marks(recorded)},
        "disabled_contexts": {body["metadata"]["name"]: get_disabled_contexts(body) for body in deployments},
        "operator_contexts": get_operator_contexts(deployments[0]) if deployments else [],
    }


def write_marks(
    client: Client,
    namespace: str,
    marks: Marks,
    new_events: Sequence[Mapping[str, Any]] = (),
    *,
    dry_run: bool = False,
) -> None:
    """Replace the record of marks with these marks, and add ``new_events`` to its history of the last 20 events.

    Nothing is written if nothing changes. Raises ApiError if the API server does not accept the record, for example
    because there are too many databases. With ``dry_run``, the API server only checks that. Raises ModuleError if the
    existing record is invalid.
    """
    before, history = _read_marks_and_history(client, namespace)
    after = [*history, *new_events][-_MAX_HISTORY:]
    if (before, history) == (marks, after):
        return
    body = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": namespace, "name": MARKS_CONFIG_MAP},
        **encode_marks(marks, after),
    }
    client.apply(object_path(body), body, dry_run=dry_run)


def hash_samples(samples: Any) -> str:
    """Return the SHA-256 of health samples, which ties a mark to the observations that it was based on."""
    return hashlib.sha256(json.dumps(samples, sort_keys=True, default=str).encode()).hexdigest()


def encode_marks(marks: Marks, history: Sequence[Any]) -> dict[str, dict[str, str]]:
    """Return the fields of the ConfigMap that hold the marks and their history as JSON.

    The result is ``{"data": {"marks": ..., "history": ...}}``. Marks of more than 1,000,000 bytes are compressed, and
    go into ``marks.gz`` under the further key ``binaryData`` instead.
    """
    text, events = (json.dumps(value, indent=1, sort_keys=True) for value in (marks, history))
    if len(text) <= _MAX_TEXT_BYTES:
        return {"data": {"marks": text, "history": events}}
    compressed = base64.b64encode(gzip.compress(text.encode(), compresslevel=9, mtime=0)).decode()
    return {"data": {"history": events}, "binaryData": {"marks.gz": compressed}}


def decode_marks(config_map: Mapping[str, Any]) -> tuple[Marks, list[Any]]:
    """Return the marks and their history from the ConfigMap. Both are empty if the ConfigMap has no data.

    Raises ValueError, KeyError, TypeError, AttributeError, OSError or EOFError if the content is invalid.
    """
    data = config_map.get("data") or {}
    compressed = (config_map.get("binaryData") or {}).get("marks.gz")
    text = gzip.decompress(base64.b64decode(compressed)) if compressed else data.get("marks", "{}")
    marks = {context: {**entry, "state": str(entry["state"])} for context, entry in json.loads(text).items()}
    return marks, json.loads(data.get("history", "[]"))


def _read_marks_and_history(client: Client, namespace: str) -> tuple[Marks, list[Any]]:
    """Read the marks and their history from the control plane, or raise InvalidMarksError."""
    config_map = client.get(f"/api/v1/namespaces/{namespace}/configmaps/{MARKS_CONFIG_MAP}")
    try:
        return decode_marks(config_map or {})
    except (ValueError, KeyError, TypeError, AttributeError, OSError, EOFError) as problem:
        raise InvalidMarksError(
            client.context,
            f"cannot read ConfigMap {namespace}/{MARKS_CONFIG_MAP}: its content is invalid ({problem!r}). Restore it "
            "from a backup. If you delete it, the information which contexts are marked is lost",
        ) from problem
