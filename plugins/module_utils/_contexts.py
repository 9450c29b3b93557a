# Private to this collection.
"""Describe the contexts of the inventory, translate their names for KubeBlocks, and make their clients."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from ._context_names import RECORD_CONFIG_MAP, choose_names, is_record_needed, make_aliases
from ._kube.client import Client
from ._kube.errors import ApiError, ModuleError, get_reason
from ._kube.kubeconfig import get_default_kubeconfig, get_server_and_ca, make_client_config
from ._kube.parallel import query_all
from ._spec.option import Spec, list_options
from ._spec.shared import ContextSpec, OneContextSpec, SharedSpec

_CONTROL_TIMEOUT = 15.0  # seconds for one request, if nothing can be done without its answer


def use_operator_names[SharedT: SharedSpec](spec: SharedT, warn: Callable[[str], None]) -> SharedT:
    """Return a module's options with each context under the name that it has in KubeBlocks.

    In the result, ``context`` is that name, and ``kubeconfig_context`` is the name in the kubeconfig, which only
    clients use. Options in which people name contexts, such as ``placement``, are translated too.

    This may read the record of contexts from the control plane. If that fails, a module that works on one context gets
    a ModuleError, and for any other module ``warn`` is called. ModuleError is also raised if the module's own context
    fits no host.
    """
    if not spec.contexts:
        return spec
    recorded = _find_recorded_names(spec, warn) if is_record_needed(spec.contexts) else {}
    names = choose_names(spec.contexts, recorded)
    contexts = [replace(each, context=names[each.name], kubeconfig_context=each.context) for each in spec.contexts]
    changes: dict[str, Any] = {"contexts": contexts}
    if isinstance(spec, OneContextSpec) and (own := _find_own_entry(spec, contexts)):
        changes |= {"context": own.context, "kubeconfig_context": own.kubeconfig_context}
    return replace(_replace_aliases(spec, make_aliases(contexts)), **changes)


def _replace_aliases[SpecT: Spec](spec: SpecT, aliases: Mapping[str, str]) -> SpecT:
    """Return the options with the contexts that people have named replaced by their names in KubeBlocks.

    Nested records are translated too, such as the databases of preflight. ``aliases`` maps each name that people may
    use to the name in KubeBlocks. A name that is not in ``aliases`` stays as it is.
    """
    changes = {}
    for name, declared in list_options(type(spec)).items():
        value = getattr(spec, name)
        if value is None or not (declared.names_contexts or declared.record):
            continue
        entries = value if isinstance(value, list) else [value]
        if declared.record:
            translated = [_replace_aliases(entry, aliases) for entry in entries]
        else:
            translated = [aliases.get(entry, entry) for entry in entries]
        changes[name] = translated if isinstance(value, list) else translated[0]
    return replace(spec, **changes)


def _find_own_entry(spec: OneContextSpec, contexts: Sequence[ContextSpec]) -> ContextSpec | None:
    """Return the entry of ``contexts`` whose name in the kubeconfig is ``spec.context``, or None if there is none.

    Among several such entries, the one with the module's path of the kubeconfig wins, or else the one with the same
    address of the API server, because the module may have got a copy. Raises ModuleError if neither fits.
    """
    context = spec.context
    kubeconfig = spec.kubeconfig or get_default_kubeconfig()
    entries = [entry for entry in contexts if entry.kubeconfig_context == context]
    if len(entries) < 2:
        return next(iter(entries), None)
    paths = [entry.kubeconfig or get_default_kubeconfig() for entry in entries]
    server = get_server_and_ca(kubeconfig, context)[0]
    same_path = [entry for entry, path in zip(entries, paths, strict=True) if path == kubeconfig]
    same_server = [
        entry
        for entry, path in zip(entries, paths, strict=True)
        if server and get_server_and_ca(path, context)[0] == server
    ]
    exact = same_path or same_server
    if not exact:
        hosts = ", ".join(entry.name for entry in entries)
        raise ModuleError(
            f"{context}: cannot find the host of this context: {hosts} have contexts of this name, but none is that of "
            f"{kubeconfig}. Use the kubeconfig of one of them."
        )
    return exact[0]


def _find_recorded_names(spec: SharedSpec, warn: Callable[[str], None]) -> dict[str, str]:
    """Read the record of contexts, and map each name in KubeBlocks to its inventory host, or to "".

    The host is "" if the context has that name in the kubeconfig. The result is empty without a control plane or a
    record. If the record cannot be read, a module that works on one context gets a ModuleError, because it may write.
    For any other module, ``warn`` is called and the result is empty.
    """
    control = next((entry for entry in spec.contexts if entry.plane == "control"), None)
    if control is None:
        return {}
    may_write = isinstance(spec, OneContextSpec)
    timeout = max(spec.request_timeout, _CONTROL_TIMEOUT) if may_write else spec.request_timeout
    namespace = spec.operator_namespace

    def read(_name: str) -> dict[str, str]:
        return read_recorded_names(Client(make_client_config(control, timeout)), namespace)

    answers, problems = query_all([control.name], read, timeout)
    for name, problem in problems.items():
        message = f"{name}: cannot read the names of the contexts in KubeBlocks: {get_reason(problem).rstrip('.')}."
        if may_write:
            raise ModuleError(f"{message} Check the access to the control plane, then run again.") from problem
        warn(f"{message} The names of the hosts are used instead.")
    return answers.get(control.name, {})


def read_recorded_names(client: Client, namespace: str) -> dict[str, str]:
    """Read the record of contexts from the control plane, and map each name in KubeBlocks to its inventory host.

    The host is "" if the context has that name in the kubeconfig. The result is empty if the ConfigMap does not exist
    in the operator's ``namespace``. Raises ApiError, also if its content is invalid.
    """
    config_map = client.get(f"/api/v1/namespaces/{namespace}/configmaps/{RECORD_CONFIG_MAP}")
    data = (config_map or {}).get("data") or {}
    try:
        hosts = json.loads(data.get("hosts", "{}"))
        return {name: str(hosts.get(name, "")) for name in json.loads(data.get("contexts", "{}"))}
    except (ValueError, TypeError, AttributeError) as problem:
        reason = f"its content is invalid ({problem!r})"
        raise ApiError(client.context, "read", f"ConfigMap {namespace}/{RECORD_CONFIG_MAP}", reason) from problem


class Contexts(dict[str, ContextSpec]):
    """Hold the contexts of the inventory, from a module's options ``contexts`` and ``request_timeout``.

    This is a dictionary whose values are the entries of ``contexts``. Its keys are the names in KubeBlocks, or with
    ``by="name"`` the names of the inventory's hosts.
    """

    def __init__(self, spec: SharedSpec, by: str = "context") -> None:
        super().__init__((getattr(entry, by), entry) for entry in spec.contexts)
        self.timeout: float = spec.request_timeout

    @property
    def control(self) -> str:
        """Return the name of the control plane's context, or "" if the inventory has none."""
        return next((key for key, entry in self.items() if entry.plane == "control"), "")

    @property
    def data(self) -> list[str]:
        """Return the names of the contexts of all data planes."""
        return [key for key, entry in self.items() if entry.plane == "data"]

    @property
    def failure_domains(self) -> dict[str, str]:
        """Map each context for which the inventory declares a failure domain to that failure domain."""
        return {key: entry.failure_domain for key, entry in self.items() if entry.failure_domain}

    @property
    def may_be_control_plane(self) -> list[str]:
        """Return the data planes that the inventory allows to be the same cluster as the control plane."""
        return [key for key, entry in self.items() if entry.may_be_control_plane]

    def use_recorded_servers(self, record: Mapping[str, Mapping[str, str]]) -> None:
        """Set the ``server`` of each context to its address in the record of contexts, unless the inventory has one.

        Pods query that address. The Ansible host may know a cluster by an address that Pods cannot reach, so that a
        living cluster would look dead to them. The entries of this dictionary are replaced in place. Contexts that
        ``record`` does not have stay as they are.
        """
        for key in self.keys() & record.keys():
            self[key] = replace(self[key], server=self[key].server or record[key]["server"])

    def client(self, key: str, timeout: float | None = None) -> Client:
        """Return a Kubernetes client for this context, or raise ApiError if its kubeconfig does not have it.

        ``timeout`` is the seconds for one request, by default the option ``request_timeout``.
        """
        return Client(make_client_config(self[key], timeout or self.timeout))

    def clients(self, timeout: float | None = None) -> dict[str, Client]:
        """Map each context to a Kubernetes client, and leave out the contexts that their kubeconfigs do not have.

        No cluster is contacted. ``timeout`` is the seconds for one request, by default the option ``request_timeout``.
        """
        clients = {}
        for key in self:
            with suppress(ApiError):
                clients[key] = self.client(key, timeout)
        return clients
