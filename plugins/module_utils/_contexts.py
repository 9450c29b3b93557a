# Private to this collection.
"""Describe the contexts of the inventory, translate their names for KubeBlocks, and make their clients."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any

from ._context_names import RECORD_CONFIG_MAP, choose_names, is_record_needed, make_aliases
from ._kube.client import Client
from ._kube.errors import ApiError, ModuleError, get_reason
from ._kube.exposure import CLIENT_EXPOSURES, CLOUDS, INTERNAL, NONE, SCOPES
from ._kube.kubeconfig import get_default_kubeconfig, get_server_and_ca, make_client_config
from ._kube.parallel import query_all

CONTEXTS_OPTION: dict[str, Any] = {
    "type": "list",
    "elements": "dict",
    "required": True,
    "options": {
        "name": {"type": "str", "required": True},
        "context": {"type": "str", "required": True},
        "operator_name": {"type": "str"},
        "kubeconfig": {"type": "path"},
        "plane": {"type": "str", "required": True, "choices": ["control", "data"]},
        "server": {"type": "str"},
        "expected_uid": {"type": "str"},
        "failure_domain": {"type": "str"},
        "storage_classes": {"type": "dict", "default": {}},
        "pools": {"type": "list", "elements": "str", "default": []},
        "clients": {
            "type": "dict",
            "default": {},
            "options": {
                "exposure": {"type": "str", "default": NONE, "choices": list(CLIENT_EXPOSURES)},
                "clouds": {"type": "list", "elements": "str", "default": [], "choices": list(CLOUDS)},
                "scope": {"type": "str", "default": INTERNAL, "choices": list(SCOPES)},
                "annotations": {"type": "dict", "default": {}},
            },
        },
        "may_be_control_plane": {"type": "bool", "default": False},
        "mesh": {
            "type": "dict",
            "options": {
                "id": {"type": "int", "required": True},
                "name": {"type": "str"},
                "pod_cidrs": {"type": "list", "elements": "str"},
                "mask_size": {"type": "int"},
                "version": {"type": "str"},
                "max_clusters": {"type": "int"},
                "routing_mode": {"type": "str", "choices": ["tunnel", "native"]},
                "tunnel_protocol": {"type": "str", "choices": ["vxlan", "geneve"]},
                "tunnel_port": {"type": "int"},
                "native_cidr": {"type": "str"},
                "kube_proxy_replacement": {"type": "bool"},
                "api_server": {"type": "str"},
                "service_type": {"type": "str", "choices": ["NodePort", "LoadBalancer"]},
                "node_port": {"type": "int"},
                "endpoints": {"type": "list", "elements": "str"},
                "manage": {"type": "bool"},
            },
        },
    },
}


_TYPED_NAMES = ("avoid", "marked", "names", "placement", "primary", "vantage")  # options in which people name contexts
_CONTROL_TIMEOUT = 15.0  # seconds for one request, if nothing can be done without its answer


def use_operator_names(params: Mapping[str, Any], warn: Callable[[str], None]) -> dict[str, Any]:
    """Return a module's options with each context under the name that it has in KubeBlocks.

    In the result, ``context`` is that name, and ``kubeconfig_context`` is the name in the kubeconfig, which only
    clients use. Options in which people name contexts, such as ``placement``, are translated too.

    This may read the record of contexts from the control plane. If that fails, a module that works on one context gets
    a ModuleError, and for any other module ``warn`` is called. ModuleError is also raised if the module's own context
    fits no host.
    """
    entries = params.get("contexts")
    if not entries:
        return dict(params)
    names = choose_names(entries, _find_recorded_names(params, warn) if is_record_needed(entries) else {})
    contexts = [{**entry, "context": names[entry["name"]], "kubeconfig_context": entry["context"]} for entry in entries]
    own = _find_own_entry(params, contexts)
    own_names = {key: own[key] for key in ("context", "kubeconfig_context")} if own else {}
    return {**_replace_aliases(params, make_aliases(contexts)), **own_names, "contexts": contexts}


def _replace_aliases(options: Mapping[str, Any], aliases: Mapping[str, str]) -> dict[str, Any]:
    """Return the options with the contexts that people have named replaced by their names in KubeBlocks.

    The nested options ``preflight`` and ``databases`` are translated too.
    """
    replaced = dict(options)
    for option in options.keys() & _TYPED_NAMES:
        value = options[option]
        replaced[option] = (
            [aliases.get(name, name) for name in value] if isinstance(value, list) else aliases.get(value, value)
        )
    if options.get("preflight"):
        replaced["preflight"] = _replace_aliases(options["preflight"], aliases)
    if options.get("databases"):
        entries = options["databases"]
        replaced["databases"] = [
            _replace_aliases(each, aliases) if isinstance(each, Mapping) else each for each in entries
        ]
    return replaced


def _find_own_entry(params: Mapping[str, Any], contexts: Sequence[Mapping[str, Any]]) -> Mapping[str, Any] | None:
    """Return the entry of the context that the module works on, or None if there is none.

    If several kubeconfigs have a context of that name, the path of the kubeconfig decides. If the module has got a copy
    of a kubeconfig, the address of the API server decides. Raises ModuleError if neither fits.
    """
    context, kubeconfig = params.get("context"), params.get("kubeconfig") or get_default_kubeconfig()
    entries = [entry for entry in contexts if entry["kubeconfig_context"] == context]
    if context is None or len(entries) < 2:
        return next(iter(entries), None)
    paths = [entry.get("kubeconfig") or get_default_kubeconfig() for entry in entries]
    server = get_server_and_ca(kubeconfig, context)[0]
    same_path = [entry for entry, path in zip(entries, paths, strict=True) if path == kubeconfig]
    same_server = [
        entry
        for entry, path in zip(entries, paths, strict=True)
        if server and get_server_and_ca(path, context)[0] == server
    ]
    exact = same_path or same_server
    if not exact:
        hosts = ", ".join(entry["name"] for entry in entries)
        raise ModuleError(
            f"{context}: cannot find the host of this context: {hosts} have contexts of this name, but none is that of "
            f"{kubeconfig}. Use the kubeconfig of one of them."
        )
    return exact[0]


def _find_recorded_names(params: Mapping[str, Any], warn: Callable[[str], None]) -> dict[str, str]:
    """Read the recorded names of the contexts from the control plane, and raise or warn if that fails.

    A module that works on one context may write, so it needs the record of contexts, and gets a ModuleError. The other
    modules get an empty result, and show what they can without the names.
    """
    control = next((entry for entry in params["contexts"] if entry["plane"] == "control"), None)
    if control is None:
        return {}
    may_write = "context" in params
    timeout = max(params["request_timeout"], _CONTROL_TIMEOUT) if may_write else params["request_timeout"]
    namespace = params["operator_namespace"]

    def read(_name: str) -> dict[str, str]:
        return read_recorded_names(Client(make_client_config(control, timeout)), namespace)

    answers, problems = query_all([control["name"]], read, timeout)
    for name, problem in problems.items():
        message = f"{name}: cannot read the names of the contexts in KubeBlocks: {get_reason(problem).rstrip('.')}."
        if may_write:
            raise ModuleError(f"{message} Check the access to the control plane, then run again.") from problem
        warn(f"{message} The names of the hosts are used instead.")
    return answers.get(control["name"], {})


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


class Contexts(dict[str, dict[str, Any]]):
    """Hold the contexts of the inventory, from a module's options ``contexts`` and ``request_timeout``.

    This is a dictionary whose values are the entries of ``contexts``. Its keys are the names in KubeBlocks, or with
    ``by="name"`` the names of the inventory's hosts.
    """

    def __init__(self, params: Mapping[str, Any], by: str = "context") -> None:
        super().__init__((entry[by], entry) for entry in params["contexts"])
        self.timeout: float = params["request_timeout"]

    @property
    def control(self) -> str:
        """Return the name of the control plane's context, or "" if the inventory has none."""
        return next((key for key, entry in self.items() if entry["plane"] == "control"), "")

    @property
    def data(self) -> list[str]:
        """Return the names of the contexts of all data planes."""
        return [key for key, entry in self.items() if entry["plane"] == "data"]

    @property
    def failure_domains(self) -> dict[str, str]:
        """Map each context for which the inventory declares a failure domain to that failure domain."""
        return {key: entry["failure_domain"] for key, entry in self.items() if entry.get("failure_domain")}

    @property
    def may_be_control_plane(self) -> list[str]:
        """Return the data planes that the inventory allows to be the same cluster as the control plane."""
        return [key for key, entry in self.items() if entry.get("may_be_control_plane")]

    def use_recorded_servers(self, record: Mapping[str, Mapping[str, str]]) -> None:
        """Set the ``server`` of each context to its address in the record of contexts, unless the inventory has one.

        Pods query that address. The Ansible host may know a cluster by an address that Pods cannot reach, so that a
        living cluster would look dead to them.
        """
        for key in self.keys() & record.keys():
            self[key] = {**self[key], "server": self[key].get("server") or record[key]["server"]}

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
