#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Apply MetalLB's configuration in one cluster, and wait until MetalLB accepts it.

A plain list of objects would not do. MetalLB's webhook may not respond although its Pods are ready, and an object that
the webhook has accepted may still be invalid.
"""

from __future__ import annotations

DOCUMENTATION = r"""
module: metallb_configuration
short_description: Configure MetalLB's address pool
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Configures an address pool, its announcement by layer 2 or BGP, and the BGP peers.
  - MetalLB's webhook may not respond yet when its Pods are ready, so dry runs are made until it does. If the webhook
    rejects an object, the module fails and writes nothing.
  - Returns whether MetalLB has accepted its configuration, and how many addresses of each pool are in use. MetalLB
    before 0.15.3 does not report the former.
  - Deletes objects of this collection that are no longer needed.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.metallb_configuration
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Configure eight addresses
  kubeblocks.multicluster.metallb_configuration:
    context: k8s-1
    addresses: [192.0.2.8-192.0.2.15]
"""

RETURN = r"""
objects:
  description: The objects that were written.
  returned: success
  type: list
  elements: dict
  contains:
    api_version: {description: API version., type: str, returned: always}
    kind: {description: Kind., type: str, returned: always}
    namespace: {description: Namespace., type: str, returned: always}
    name: {description: Name., type: str, returned: always}
    method: {description: 'What was done (V(create), V(apply) or V(delete)).', type: str, returned: always}
    changed: {description: Whether it was written., type: bool, returned: always}
states:
  description:
    - "Whether controller and speakers have accepted their configuration. C(name), C(component), C(node), C(result),
      C(error)."
    - Empty for MetalLB before 0.15.3, and in check mode.
  returned: success
  type: list
  elements: dict
pools:
  description: "Pool to its C(addresses), and how many are C(assigned) and C(available)."
  returned: success
  type: dict
"""

import time
from collections.abc import Mapping, Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.metallb import (
    V1,
    V2,
    make_objects,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.networks import is_in_ranges
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    Change,
    Removal,
    collection_path,
    object_path,
    plan_changes,
    summarize_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import (
    FIELD_MANAGER,
    OWN_LABELS,
    require_own_objects,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.wait import wait_until
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import (
    get_load_balancer_addresses,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MetallbSpec

_KINDS = ((V1, "IPAddressPool"), (V2, "BGPPeer"), (V1, "L2Advertisement"), (V1, "BGPAdvertisement"))
# These mean that the webhook has no endpoint or certificate yet, or that the API server does not serve the kind yet.
_RETRY_STATUSES = (0, 404, 500, 503)
# After this time the same timestamp counts as a new check: timestamps have whole seconds, and not every component
# checks again.
_SETTLE_SECONDS = 5.0


def run(module: Module[MetallbSpec]) -> dict[str, Any]:
    """Apply MetalLB's address pool, announcements and BGP peers, and wait until MetalLB reports that they are valid.

    Objects of this collection that are no longer desired are deleted. Returns ``changed``, ``objects``, the ``states``
    of the controller and the speakers, and the use of the ``pools``. Raises ModuleError if an object belongs to
    somebody else, if an address in use would leave the pool, or if MetalLB does not accept the configuration in time.
    """
    spec = module.spec
    client = module.client()
    desired = make_objects(spec)
    observed = [client.get(object_path(body)) for body in desired]
    require_own_objects(client.context, observed)
    changes = plan_changes(observed, desired, FIELD_MANAGER)
    superfluous = _find_superfluous(client, spec, desired)
    _require_unused_addresses(
        client, spec, [body for body in observed if body] + [removal.observed for removal in superfluous]
    )
    before = _read_check_times(client, spec.namespace) if changes or superfluous else {}
    if changes:
        _wait_for_webhook(module, client, changes)
    if not module.check_mode:
        for change in changes:
            client.apply(object_path(change.desired), change.desired)
        for removal in superfluous:  # last, so that the old objects are in use until the new ones are accepted
            client.delete(object_path(removal.observed))
    states = [] if module.check_mode else _wait_until_valid(module, client, before)
    return summarize_steps([*changes, *superfluous]) | {
        "states": states,
        "pools": _read_pools(client, spec.namespace),
    }


def _require_unused_addresses(client: Client, spec: MetallbSpec, own_objects: Sequence[Mapping[str, Any]]) -> None:
    """Raise ModuleError if a load balancer has an address that would be removed from this collection's pools.

    MetalLB would replace such addresses at once, including those of members. ``own_objects`` are the MetalLB objects
    that this collection has in the cluster now.
    """
    old_addresses = [
        text for body in own_objects if body["kind"] == "IPAddressPool" for text in body["spec"].get("addresses", [])
    ]
    if not set(old_addresses) - set(spec.addresses):
        return
    services = [body for body in client.list("/api/v1/services") if body["spec"].get("type") == "LoadBalancer"]
    in_use = {
        f"{body['metadata']['namespace']}/{body['metadata']['name']} {address}"
        for body in services
        for address in get_load_balancer_addresses(body)
        if is_in_ranges(address, old_addresses) and not is_in_ranges(address, spec.addresses)
    }
    if in_use:
        raise ModuleError(
            f"{client.context}: cannot remove addresses that are in use from the pool: "
            f"{', '.join(sorted(in_use))}. MetalLB would give these Services other addresses at once, and etcd "
            "members would lose each other. Keep the ranges in load_balancer_addresses. Do not delete Services of "
            "members, because they would get other addresses, too."
        )


def _find_superfluous(client: Client, spec: MetallbSpec, desired: Sequence[Mapping[str, Any]]) -> list[Removal]:
    """Return a removal for each MetalLB object of this collection that is no longer desired.

    Objects that refer to others come first.
    """
    names = {(body["kind"], body["metadata"]["name"]) for body in desired}
    label = ",".join(f"{key}={value}" for key, value in OWN_LABELS.items())
    removals = []
    for version, kind in reversed(_KINDS):
        for item in client.list(collection_path(version, kind, spec.namespace), labels=label):
            if (kind, item["metadata"]["name"]) not in names:
                removals.append(Removal({**item, "apiVersion": version, "kind": kind}))
    return removals


def _wait_for_webhook(module: Module[MetallbSpec], client: Client, changes: Sequence[Change]) -> None:
    """Repeat a dry run of these changes until MetalLB's webhook accepts them.

    Raises ModuleError with all objects that the webhook rejects, or if it does not respond in time. Check mode tries
    once, and allows a webhook that does not respond.
    """
    timeout = module.spec.wait_timeout

    def refused() -> list[str]:
        """Try the changes as a dry run, and return the reasons of the errors that may pass, or [] if all are accepted.

        Such errors mean that the webhook is not ready yet. Any other error raises ModuleError.
        """
        problems: list[ApiError] = []
        for change in changes:
            try:
                client.apply(object_path(change.desired), change.desired, dry_run=True)
            except ApiError as problem:
                problems.append(problem)
        final = [problem for problem in problems if problem.status not in _RETRY_STATUSES]
        if final:
            raise ModuleError("\n".join(str(problem) for problem in final))
        return list(dict.fromkeys(problem.reason for problem in problems))

    subject = f"{client.context}: waiting for MetalLB's webhook"
    # In check mode MetalLB may not be installed yet.
    reasons = wait_until(
        refused, 0 if module.check_mode else timeout, module.display, subject=subject, pause=module.spec.wait_sleep
    )
    if reasons and not module.check_mode:
        raise ModuleError(
            f"{client.context}: cannot apply MetalLB's configuration: its webhook does not respond after {timeout} "
            f"s: {reasons[0]}. Check the controller's log in {module.spec.namespace}, then run again."
        )


def _read_check_times(client: Client, namespace: str) -> dict[str, str]:
    """Map the name of each ConfigurationState to when the controller or a speaker last checked the configuration.

    The time is the latest ``lastTransitionTime`` as text, or "" if there is none.
    """
    states = client.list(f"/apis/{V1}/namespaces/{namespace}/configurationstates")
    return {state["name"]: state["at"] for state in map(_parse_state, states)}


def _wait_until_valid(module: Module[MetallbSpec], client: Client, before: Mapping[str, str]) -> list[dict[str, str]]:
    """Wait until the controller and the speakers report a valid configuration, and return their states.

    The list is empty before MetalLB 0.15.3, which reports no states. ``before`` has the times of the last checks before
    this run wrote anything, whose results are out of date. Raises ModuleError after the timeout.
    """
    began = time.monotonic()
    timeout = module.spec.wait_timeout
    path = f"/apis/{V1}/namespaces/{module.spec.namespace}/configurationstates"
    states: list[dict[str, str]] = []

    def missing() -> list[str]:
        """Read the states into ``states``, and return a line for each component that has not accepted the change."""
        answer = client.get(path)
        states[:] = [_parse_state(item) for item in answer["items"]] if answer else []
        return _list_missing(states, before if time.monotonic() - began < _SETTLE_SECONDS else {}) if answer else []

    subject = f"{client.context}: waiting for MetalLB"
    if missing_lines := wait_until(missing, timeout, module.display, subject=subject, pause=module.spec.wait_sleep):
        raise ModuleError(
            f"{client.context}: MetalLB has not accepted its configuration after {timeout} s: "
            f"{'; '.join(missing_lines)}. Fix it, then run again."
        )
    return states


def _list_missing(states: Sequence[Mapping[str, str]], before: Mapping[str, str]) -> list[str]:
    """Return a line for each component of MetalLB that has not found the new configuration valid yet.

    A state gets a line if its ``result`` is not ``Valid``, and one if its time ``at`` is still that in ``before``,
    which has the times before the change by the name of the state. There is also a line if the controller has no state.
    """
    missing = [
        f"{state['name']} has not checked it yet" for state in states if before.get(state["name"]) == state["at"]
    ]
    missing += [
        f"{state['name']} is {state['result']}{state['error']}" for state in states if state["result"] != "Valid"
    ]
    if not any(state["component"] == "controller" for state in states):
        missing.append("the controller has not checked it yet")
    return missing


def _parse_state(item: Mapping[str, Any]) -> dict[str, str]:
    """Return the name, component, node, result, time and error of a ConfigurationState of MetalLB.

    The time has the key ``at``. The ``error`` is empty or begins with a colon, so that it can follow the result.
    """
    status = item.get("status", {})
    labels = item["metadata"].get("labels", {})
    error = status.get("errorSummary") or ""
    return {
        "name": item["metadata"]["name"],
        "component": labels.get("metallb.io/component-type", ""),
        "node": labels.get("metallb.io/node-name", ""),
        "result": status.get("result") or "Unknown",
        "at": max((entry.get("lastTransitionTime") or "" for entry in status.get("conditions") or []), default=""),
        "error": f": {error}" if error else "",
    }


def _read_pools(client: Client, namespace: str) -> dict[str, dict[str, Any]]:
    """Return each address pool by name, with its ``addresses`` and how many are ``assigned`` and ``available``."""
    pools = client.list(f"/apis/{V1}/namespaces/{namespace}/ipaddresspools")
    return {
        item["metadata"]["name"]: {
            "addresses": item["spec"].get("addresses", []),
            "assigned": _sum_addresses(item, "assigned"),
            "available": _sum_addresses(item, "available"),
        }
        for item in pools
    }


def _sum_addresses(item: Mapping[str, Any], what: str) -> int:
    """Return how many IPv4 and IPv6 addresses of a pool are ``assigned`` or ``available``, as ``what`` says.

    The result is the sum for both families, from the status of the IPAddressPool ``item``. A missing number counts as
    0.
    """
    status = item.get("status", {})
    return sum(int(status.get(f"{what}IPv{version}", 0)) for version in (4, 6))


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MetallbSpec, run)


if __name__ == "__main__":
    main()
