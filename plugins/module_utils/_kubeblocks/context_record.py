# Private to this collection.
"""Read and write the record of contexts, which says which cluster each context leads to."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from .._context_names import RECORD_CONFIG_MAP
from .._contexts import Contexts, read_recorded_names
from .._kube.client import Client
from .._kube.cluster_info import find_recorded_server, read_cluster_identity
from .._kube.errors import ApiError, ModuleError, make_other_cluster_error
from .._kube.objects import Change, object_path
from .._kube.parallel import query_all
from .._module import Module
from .._spec.shared import OneContextSpec
from .rules import context_record as rules
from .rules.formats import FORMAT

_DEADLINE = 30.0
ContextRecord = dict[str, dict[str, str]]


RECORDED_FIELDS = ("uid", "server", "ca_hash")


def read_record(client: Client, namespace: str) -> ContextRecord | None:
    """Return the record of contexts, which maps each context to ``uid``, ``server`` and ``ca_hash``.

    The record is a ConfigMap in the operator's ``namespace`` of the control plane. Returns None if nothing was ever
    recorded. Raises ApiError, and ModuleError if the content is invalid.
    """
    return parse_record(client.context, namespace, read_record_data(client, namespace))


def read_record_data(client: Client, namespace: str) -> dict[str, str]:
    """Return the data of the ConfigMap with the record of contexts, or {} if it does not exist. Raises ApiError."""
    config_map = client.get(f"/api/v1/namespaces/{namespace}/configmaps/{RECORD_CONFIG_MAP}")
    return dict((config_map or {}).get("data") or {})


def parse_record(context: str, namespace: str, data: Mapping[str, str]) -> ContextRecord | None:
    """Return the record of contexts in the data of its ConfigMap, or None if the data has no record.

    The record maps each context to ``uid``, ``server`` and ``ca_hash``. Raises ModuleError if the content is invalid.
    ``context`` and ``namespace`` only say in that error where the ConfigMap is.
    """
    text = data.get("contexts")
    if text is None:
        return None
    try:
        record: ContextRecord = json.loads(text)
        return {name: {key: str(entry[key]) for key in RECORDED_FIELDS} for name, entry in record.items()}
    except (ValueError, KeyError, TypeError, AttributeError) as problem:
        raise ModuleError(
            f"{context}: cannot read ConfigMap {namespace}/{RECORD_CONFIG_MAP}: its content is invalid ({problem!r})."
        ) from problem


def get_control_plane_uid(namespace: Mapping[str, Any] | None) -> str:
    """Return the UID of the control plane that a data plane belongs to, or "" if it belongs to none.

    ``namespace`` is the operator's Namespace object in that data plane, which has the UID in an annotation.
    """
    return str((namespace or {}).get("metadata", {}).get("annotations", {}).get(rules.CONTROL_PLANE_ANNOTATION, ""))


def update_record(module: Module[OneContextSpec]) -> dict[str, Any]:
    """Write the identity of each context that responds into the record of contexts, and keep the other entries.

    The ConfigMap also gets the host in the inventory of each context that has another name in the kubeconfig.

    Returns ``changed``, ``diff``, and the new record as ``contexts``. In check mode, nothing is written. Raises
    ApiError. Raises ModuleError before writing if a context leads to another cluster than recorded or expected, if two
    contexts lead to the same cluster, or if a context without an entry does not respond.
    """
    spec = module.spec
    client = module.client()
    contexts = Contexts(spec, by="name")
    before = read_record(client, spec.operator_namespace) or {}

    def query(name: str) -> dict[str, str]:
        other = contexts.client(name)
        recorded = before.get(contexts[name].context, {})
        return {**read_cluster_identity(other), "server": find_recorded_server(other, recorded)}

    answers, problems = query_all(contexts, query, _DEADLINE)
    _require_known(before, contexts, problems)
    observed = {name: {"context": contexts[name].context, "uid": answer["uid"]} for name, answer in answers.items()}
    may_be_control_plane = contexts.may_be_control_plane
    uids = {name: answer["uid"] for name, answer in answers.items()}
    problems_found: list[object] = list(
        rules.check_recorded_clusters(observed, before, spec.context, may_be_control_plane)
    )
    problems_found += rules.check_duplicate_clusters(
        uids, {name: entry.plane for name, entry in contexts.items()}, may_be_control_plane
    )
    problems_found += [
        make_other_cluster_error(name, "record it", expected, uid)
        for name, uid in uids.items()
        if (expected := contexts[name].pinned_uid) and uid != expected
    ]
    if problems_found:
        raise ModuleError("nothing was recorded:\n" + "\n".join(f"  {finding}" for finding in problems_found))
    after = before | {contexts[name].context: {key: answers[name][key] for key in RECORDED_FIELDS} for name in answers}
    hosts_before = {name: host for name, host in read_recorded_names(client, spec.operator_namespace).items() if host}
    hosts = hosts_before | {
        entry.context: name
        for name, entry in contexts.items()
        if entry.context in hosts_before or entry.context != entry.kubeconfig_context
    }
    return _apply(module, client, _make_data(before, hosts_before), _make_data(after, hosts)) | {"contexts": after}


def _make_data(record: ContextRecord, hosts: Mapping[str, str]) -> dict[str, str]:
    """Return the data of the ConfigMap that holds the record of contexts.

    ``hosts`` maps a name in KubeBlocks to its host in the inventory, for contexts that have another name in the
    kubeconfig. The keys of the result are ``format``, and ``contexts`` and ``hosts`` as JSON unless they are empty. If
    both are empty, the result is {}.
    """
    texts = {
        key: json.dumps(value, indent=1, sort_keys=True) for key, value in (("contexts", record), ("hosts", hosts))
    }
    data = {key: text for key, text in texts.items() if text != "{}"}
    return {"format": str(FORMAT), **data} if data else {}


def _require_known(before: ContextRecord, contexts: Contexts, problems: Mapping[str, Exception]) -> None:
    """Raise ModuleError if a context that did not respond has no entry in the record of contexts yet.

    ``before`` is that record, and ``problems`` has the error of each such context by its name in the inventory.
    """
    unknown = [
        problem if isinstance(problem, ApiError) else ModuleError(f"{name}: {problem}")
        for name, problem in problems.items()
        if contexts[name].context not in before
    ]
    if unknown:
        raise ModuleError(
            "cannot record these contexts, because they do not respond and have no entry yet:\n"
            + "\n".join(f"  {problem}" for problem in unknown)
        )


def _apply(module: Module, client: Client, before: Mapping[str, str], after: Mapping[str, str]) -> dict[str, Any]:
    """Write the ConfigMap of the record of contexts with the data ``after``, if that differs from ``before``.

    Returns ``changed`` and ``diff``. In check mode, nothing is written.
    """
    body = {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"namespace": module.spec.operator_namespace, "name": RECORD_CONFIG_MAP},
        "data": dict(after),
    }
    if after != before and not module.check_mode:
        client.apply(object_path(body), body)
    old = {**body, "data": dict(before)} if before else None
    return {"changed": after != before, "diff": Change(old, body).diff()}
