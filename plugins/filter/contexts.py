"""Provide the filter that makes the modules' option ``contexts`` from the inventory."""

from collections.abc import Callable, Mapping
from typing import Any

from ansible.module_utils.common.validation import check_type_list
from ansible.module_utils.parsing.convert_bool import boolean

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import list_options
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import MeshOfContext

# The host variables cluster_mesh_*, without that prefix, that the modules need to know of all clusters.
MESH_OPTIONS = tuple(list_options(MeshOfContext))
_OF_CLIENTS = {
    "exposure": "endpoints_client_exposure",
    "clouds": "kubeblocks_clouds",
    "scope": "endpoints_scope",
    "annotations": "endpoints_annotations",
}


def contexts(hostvars: Mapping[str, Any], groups: Mapping[str, list[str]]) -> list[dict[str, Any]]:
    """Return the list for the modules' option ``contexts``, with a dictionary for each host of the inventory.

    The hosts of the group ``control_plane`` come first, and then those of ``data_plane``. Each entry has the host as
    ``name``, its ``context`` in the kubeconfig, ``plane`` (``control`` or ``data``), and the options for which the host
    has variables. After preflight, it also has the identity that preflight saw as ``expected_uid``.
    """
    planes = [(name, "control") for name in groups.get("control_plane", [])]
    planes += [(name, "data") for name in groups.get("data_plane", [])]
    variables = {name: hostvars[name] for name, _plane in planes}
    # With --limit, only some hosts have the result of preflight.
    result: Any = next((each["preflight_result"] for each in variables.values() if "preflight_result" in each), {})
    facts = result.get("preflight_report", {}).get("contexts", {})
    uids = {name: {"expected_uid": facts[name]["uid"]} for name in facts if facts[name].get("uid")}
    return [_make_context(name, plane, variables[name]) | uids.get(name, {}) for name, plane in planes]


def _make_context(name: str, plane: str, variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return the entry of the option ``contexts`` for the inventory host ``name``, from the host's ``variables``.

    The entry always has ``name``, ``plane`` (``control`` or ``data``), and as ``context`` the variable
    ``kubeblocks_context`` or else ``name``. Keys such as ``kubeconfig``, ``server`` and ``failure_domain`` are left out
    if their variables are not set, and ``mesh`` without ``cluster_mesh_id``. Only a data plane gets ``pools``,
    ``clients``, ``storage_classes`` and ``may_be_control_plane``.
    """
    context: dict[str, Any] = {"name": name, "context": variables.get("kubeblocks_context") or name, "plane": plane}
    for option, variable in (("operator_name", "name"), ("kubeconfig", "kubeconfig"), ("server", "server")):
        value = variables.get(f"kubeblocks_{variable}")
        if value:
            context[option] = value
    if variables.get("failure_domain") not in (None, ""):  # 0 is a name
        context["failure_domain"] = str(variables["failure_domain"])
    if variables.get("cluster_mesh_id"):
        context["mesh"] = {
            option: variables[f"cluster_mesh_{option}"]
            for option in MESH_OPTIONS
            if f"cluster_mesh_{option}" in variables
        }
    if plane == "data":
        context |= _get_load_balancer_options(variables)
    if plane == "data" and variables.get("kubeblocks_storage_classes"):
        context["storage_classes"] = variables["kubeblocks_storage_classes"]
    if plane == "data" and boolean(variables.get("kubeblocks_control_plane_is_data_plane", False), strict=False):
        context["may_be_control_plane"] = True
    return context


def _get_load_balancer_options(variables: Mapping[str, Any]) -> dict[str, Any]:
    """Return the options ``pools`` and ``clients`` of a data plane from its variables for load balancers.

    ``pools`` is a list of address ranges. ``clients`` is a dictionary with any of ``exposure``, ``clouds``, ``scope``
    and ``annotations``. Variables that are empty or not set are left out, and so is an option without any, because the
    modules have the defaults.
    """
    clients = {option: variables[name] for option, name in _OF_CLIENTS.items() if variables.get(name)}
    ranges = check_type_list(variables.get("load_balancer_addresses") or [])
    return ({"pools": ranges} if ranges else {}) | ({"clients": clients} if clients else {})


class FilterModule:
    """Register the filter ``contexts`` with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the function of the filter ``contexts`` by its name in templates."""
        return {"contexts": contexts}
