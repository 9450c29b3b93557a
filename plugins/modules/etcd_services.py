#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Create the Services for an etcd's clients in one data plane, and open the client port on the peer Services."""

from __future__ import annotations

DOCUMENTATION = r"""
module: etcd_services
short_description: Create the Services through which clients reach an etcd
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Creates a Service on port 2379 for each member in this context, and one for any member, depending on O(exposure).
    They do not have KubeBlocks' labels, because KubeBlocks counts all Services with those.
  - Opens port 2379 on the members' peer Services in this context, so that the client URLs that the members advertise
    work. On public addresses only if O(accept) allows it.
  - The list of members comes from the Cluster in the control plane, so the Service of a member keeps its address while
    the Pod restarts. Services of removed members are deleted.
  - If this context has several members, creates a PodDisruptionBudget, so that they are drained one at a time.
  - Waits until every load balancer has an address, and reports why one has none.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.etcd_services
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
"""

EXAMPLES = r"""
- name: Create load balancers for clients
  kubeblocks.multicluster.etcd_services:
    context: k8s-1
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    namespace: etcd
    name: etcd
    exposure: load_balancer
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
"""

from collections.abc import Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules import services as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.cluster_object import has_tls
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.exposure import (
    CLIENT_PORT_ON_INTERNET,
    is_on_internet,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    Change,
    get_applied_fields,
    object_path,
    plan_changes,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import (
    FIELD_MANAGER,
    is_being_deleted,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.client_services import (
    apply_client_services,
    make_exposure,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.cluster_object import (
    parse_database,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.services import (
    get_load_balancer_addresses,
    get_ports,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.services import (
    get_member_name,
    list_peer_services,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import ServicesSpec


def run(module: Module[ServicesSpec]) -> dict[str, Any]:
    """Update the Services for an etcd's clients in the task's data plane, and wait until each has its address.

    This also deletes client Services that are no longer needed, opens the client port on the peer Services, and writes
    a PodDisruptionBudget if the data plane has several members. Returns ``changed`` and ``objects``. Raises ModuleError
    if the exposure is refused, or if a load balancer gets no address in time.
    """
    spec = module.spec
    client = module.client()
    database, is_secure = read_database(spec)
    exposure = make_exposure(spec, several=len(database.members_in(client.context)) > 1, has_tls=is_secure)
    desired = rules.make_client_services(database, client.context, exposure)
    more = _plan_peer_changes(module, client, database) + _plan_budget(client, database)
    return apply_client_services(module, client, database, desired, more)


def _plan_budget(client: Client, database: Database) -> list[Change]:
    """Return the change, if any, for a PodDisruptionBudget that lets a data plane evict one member at a time.

    A data plane with a single member gets no budget, because it would block every drain. The budget belongs to the
    Service of the first member and is deleted with it, so there is none while that Service is missing.
    """
    pods = database.members_in(client.context)
    path = f"/api/v1/namespaces/{database.namespace}/services"
    service = client.get(f"{path}/{database.get_service(pods[0])}") if len(pods) > 1 else None
    if service is None:
        return []
    owner = {
        "apiVersion": "v1",
        "kind": "Service",
        "name": service["metadata"]["name"],
        "uid": service["metadata"]["uid"],
    }
    body = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"namespace": database.namespace, "name": database.workload, "ownerReferences": [owner]},
        "spec": {"minAvailable": len(pods) - 1, "selector": {"matchLabels": database.labels}},
    }
    return plan_changes([client.get(object_path(body))], [body])


def read_database(spec: ServicesSpec) -> tuple[Database, bool]:
    """Return the etcd as its Cluster in the control plane describes it, and whether it has TLS.

    If the Cluster does not exist or is being deleted, the etcd has no members. It then counts as having TLS, because
    there is nothing to protect. Raises ModuleError if the option ``contexts`` has no control plane.
    """
    names = (spec.namespace, spec.name, spec.component)
    contexts = Contexts(spec)
    if not contexts.control:
        raise ModuleError("cannot find the members: contexts has no control plane.")
    cluster = contexts.client(contexts.control).get(cluster_path(names[0], names[1]))
    if cluster is None or is_being_deleted(cluster):
        return Database(*names), True
    return parse_database(cluster, spec.component), has_tls(cluster)


def _plan_peer_changes(module: Module[ServicesSpec], client: Client, database: Database) -> list[Change]:
    """Return the changes that open or close the client port on the peer Services in this data plane.

    Nothing is written. The list is empty for a release series of KubeBlocks that does not keep additional ports. The
    port is opened because the members advertise that address to clients. On a load balancer on the internet, it is only
    opened if that risk is accepted. Otherwise there is a warning, and a port that this collection has opened is closed.
    """
    if not database.series.keeps_ports:
        return []
    changes = []
    spec = module.spec
    for body in list_peer_services(client, database, rules.PEER_PORT):
        has_load_balancer = body["spec"].get("type") == "LoadBalancer"
        addresses = get_load_balancer_addresses(body)
        should_open = (
            not (has_load_balancer and is_on_internet(spec.peer_scope, addresses))
            or CLIENT_PORT_ON_INTERNET in spec.accept
        )
        if not should_open:
            module.warn(
                f"{client.context}: port {rules.CLIENT_PORT} is not opened on the peer Service "
                f"{get_member_name(body)} ({', '.join(addresses) or 'no address yet'}), because it is on the "
                f"internet: see {CLIENT_PORT_ON_INTERNET}."
            )
        is_open = rules.CLIENT_PORT in get_ports(body)
        if should_open != is_open and (should_open or _is_own_port(body)):
            changes.append(Change(body, _set_client_port(body, is_open=should_open)))
    return changes


def _is_own_port(body: Mapping[str, Any]) -> bool:
    """Return whether this collection has added the client port to a Service, according to its managed fields."""
    ports = get_applied_fields(body, FIELD_MANAGER).get("f:spec", {}).get("f:ports", {})
    return any(f'"port":{rules.CLIENT_PORT}' in key for key in ports)


def _set_client_port(body: Mapping[str, Any], *, is_open: bool) -> dict[str, Any]:
    """Return a partial Service to apply to the peer Service ``body``: with only the client port, or with no port.

    It has the port if ``is_open`` is true. Nothing is written, and ``body`` is not changed. The result has the
    Service's UID, so that the API server creates no new Service if this one was deleted meanwhile.
    """
    metadata = {key: body["metadata"][key] for key in ("namespace", "name", "uid")}
    spec = {"ports": [rules.CLIENT_PORT_ENTRY]} if is_open else {}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ServicesSpec, run)


if __name__ == "__main__":
    main()
