# Private to this collection.
"""Verify which cluster each context leads to, before a module may write."""

from __future__ import annotations

import hashlib
import json
import os
from collections.abc import Mapping, Sequence
from contextlib import nullcontext, suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from .._context_names import make_aliases
from .._contexts import Contexts
from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.cluster_info import get_server_identity, read_cluster_uid
from .._kube.environment import prepare_task_environment
from .._kube.errors import ApiError, ModuleError, make_other_cluster_error
from .._kube.kubeconfig import write_portable_kubeconfig
from .._kube.parallel import query_all
from .._module import Module
from .._spec.shared import OneContextSpec
from .context_record import get_control_plane_uid, parse_record, read_record_data
from .marks import read_unavailable_contexts
from .rules import context_record as rules
from .rules.formats import FORMAT, check_format
from .rules.inventory import check_inventory

_DEADLINE = 10.0
# These findings mean that the list of contexts itself is wrong, so no context may be written to.
_BLOCKING_FINDINGS = (
    "inventory.control_plane",
    "inventory.both_planes",
    "inventory.context_duplicate",
    "inventory.context_name",
    "inventory.context_renamed",
)


def verify_identity(module: Module[OneContextSpec]) -> None:
    """Raise ModuleError if a context leads to another cluster than recorded, or than earlier in this run.

    The first module of a run for this context compares with the record of contexts, and notes the UIDs in a local file.
    Later modules only compare the UIDs of their own cluster and of the control plane. The clients of the other clusters
    do that before they write. The verified UIDs are put into ``module.uids`` and into the option ``contexts``.

    An invalid inventory also causes ModuleError. So do a record in another format, two contexts that lead to the same
    cluster, and a data plane that belongs to another control plane. A cluster that does not respond can cause ApiError.
    Without the option ``contexts``, nothing is verified.
    """
    spec = module.spec
    contexts = Contexts(module.spec)
    own = spec.context
    if not contexts:
        return
    if own not in contexts:
        raise ModuleError(
            f"{own}: cannot verify which cluster this is: no host of the inventory has this context. Set "
            "kubeblocks_context in the inventory, and not in a play."
        )
    _require_none(own, [each for each in check_inventory(spec.contexts) if each.id in _BLOCKING_FINDINGS])
    client = module.client()
    note = _get_note_path(module)
    control = client if own == contexts.control else contexts.client(contexts.control)
    observed = {own: read_cluster_uid(client)}
    is_noted = bool(note and note.exists())
    if control is not client:
        # Once verified, a control plane that does not respond must not keep a data plane from releasing its Lease.
        with suppress(ApiError) if is_noted else nullcontext():
            observed[contexts.control] = read_cluster_uid(control)
    if note and is_noted:
        module.uids = json.loads(note.read_text())
        _require_same(module.uids, observed)
    else:
        expected = {name: entry.expected_uid for name, entry in contexts.items() if entry.expected_uid}
        _require_same(expected, observed)
        module.uids = expected | _check_record(module, client, control, observed)
        _require_same(expected, module.uids)
        if note:  # tasks of other hosts may read it at any time
            draft = note.with_suffix(f".{os.getpid()}")
            draft.write_text(json.dumps(module.uids))
            draft.replace(note)
    pinned = [replace(entry, pinned_uid=module.uids.get(name, "")) for name, entry in contexts.items()]
    module.spec = replace(spec, contexts=pinned)


def describe_identity(module: Module) -> dict[str, Any]:
    """Return the identity of the module's cluster, and how tasks of kubernetes.core reach that cluster.

    The keys are ``context``, ``kubeconfig``, ``environment``, ``uid``, ``server``, ``ca_hash``, ``control_plane_uid``,
    ``data_planes`` and ``names``, as the module context_identity_info documents them. This may write files, such as a
    kubeconfig, into the private folder of the run. Raises ApiError.
    """
    client = module.client()
    contexts = Contexts(module.spec)
    return {
        "context": client.config.context,
        "kubeconfig": write_portable_kubeconfig(client.config, module.private_folder),
        "environment": prepare_task_environment(client.access, client.config.context, module.private_folder),
        "uid": module.uids.get(client.context) or read_cluster_uid(client),
        **get_server_identity(client),
        "control_plane_uid": module.uids.get(contexts.control, ""),
        "data_planes": contexts.data,
        "names": make_aliases(module.spec.contexts),
    }


def _get_note_path(module: Module[OneContextSpec]) -> Path | None:
    """Return the path of the file with the UIDs that this run has verified with the same options.

    Returns None if the run has no private folder, so that no file outlives the module.
    """
    spec = module.spec
    options = json.dumps([spec.context, spec.kubeconfig, spec.operator_namespace, [*map(asdict, spec.contexts)]])
    name = f"identity-{hashlib.sha256(options.encode()).hexdigest()}"
    return Path(module.private_folder, name) if module.private_folder else None


def _require_same(expected: Mapping[str, str], observed: Mapping[str, str]) -> None:
    """Raise ModuleError if the observed UID of a context differs from a UID that is expected for it.

    Both arguments map contexts to UIDs. A context that only one of them has passes.
    """
    for context, uid in observed.items():
        if expected.get(context, uid) != uid:
            raise make_other_cluster_error(context, "write", expected[context], uid)


def _check_record(module: Module, client: Client, control: Client, known: Mapping[str, str]) -> dict[str, str]:
    """Compare the clusters with the record of contexts, and return the UID of each context that is verified.

    ``client`` leads to the module's own cluster. ``known`` has the UIDs that were just read of that cluster and of the
    control plane, by context, and the result has them too. If the module works on the control plane, it also has those
    of the data planes that are not marked. A data plane that does not respond gets its recorded UID, or is left out if
    it has none.

    Raises ModuleError if the record has another format, if a context leads to another cluster than recorded, if two
    contexts lead to the same cluster, or if a data plane belongs to another control plane. Without a record, a data
    plane that does not respond causes ModuleError too. Also raises ApiError.
    """
    contexts = Contexts(module.spec)
    namespace = module.spec.operator_namespace
    data = read_record_data(control, namespace)
    _require_none(client.context, check_format(control.context, data.get("format", FORMAT)))
    record = parse_record(control.context, namespace, data)
    path = f"/api/v1/namespaces/{namespace}"
    if client is control:
        marked = read_unavailable_contexts(control, namespace)  # a module that writes to a marked cluster checks it
        names = [context for context in contexts.data if context not in marked]
        answers = _read_data_planes(contexts, names, path, unrecorded=record is None)
    else:
        names = []
        answers = {client.context: (known[client.context], get_control_plane_uid(client.get(path)))}
    uids = {contexts.control: known[contexts.control]} | {context: uid for context, (uid, _named) in answers.items()}
    planes = {context: entry.plane for context, entry in contexts.items()}
    observed = {context: {"context": context, "uid": uid} for context, uid in uids.items()}
    named_uids = {context: named for context, (_uid, named) in answers.items()}
    findings = rules.check_duplicate_clusters(uids, planes, contexts.may_be_control_plane)
    findings += rules.check_recorded_clusters(observed, record or {}, contexts.control, contexts.may_be_control_plane)
    findings += rules.check_control_plane(uids[contexts.control], named_uids, recorded=record is not None)
    _require_none(client.context, findings)
    # A data plane that does not respond now may respond later, and must then have its recorded UID.
    return {context: entry["uid"] for context, entry in (record or {}).items() if context in names} | uids


def _read_data_planes(
    contexts: Contexts, names: Sequence[str], path: str, *, unrecorded: bool
) -> dict[str, tuple[str, str]]:
    """Map each data plane that responds to its UID, and to the UID of the control plane that it belongs to.

    ``path`` is the API path of the operator's namespace, whose annotation has the second UID. If the control plane has
    no record of contexts (``unrecorded``), a data plane that does not respond causes ModuleError.
    """

    def query(context: str) -> tuple[str, str]:
        client = contexts.client(context)
        return read_cluster_uid(client), get_control_plane_uid(client.get(path))

    answers, problems = query_all(names, query, max(_DEADLINE, contexts.timeout) if unrecorded else _DEADLINE)
    if unrecorded and problems:
        lines = "\n".join(f"  {context}: {problem}" for context, problem in problems.items())
        raise ModuleError(
            f"{contexts.control}: cannot write to this context: it has no record of contexts, and these data planes "
            f"do not say whether they belong to another control plane:\n{lines}"
        )
    return answers


def _require_none(context: str, findings: Sequence[Finding]) -> None:
    """Raise ModuleError that lists these findings and refuses to write to the context, if there are any."""
    if findings:
        lines = "\n".join(f"  {finding}" for finding in findings)
        raise ModuleError(f"{context}: cannot write to this context, and nothing was written:\n{lines}")
