# Private to this collection.
"""Read, check and write the links to members behind load balancers.

rules/links.py explains what a link is.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import product
from typing import Any

from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import Change, collection_path, object_path, summarize_steps
from .._kube.ownership import require_own_objects
from .._kube.parallel import query_all
from .._kube.wait import wait_until
from .._module import Module
from .rules.links import (
    SLICES,
    Key,
    Link,
    Objects,
    find_wrong_links,
    get_key,
    is_intact,
    make_local_link,
    make_remote_link,
)
from .services import find_missing_addresses

Check = Callable[[Objects], None]
_SECONDS = 30.0


def _list_objects(client: Client, links: Iterable[Link]) -> dict[Key, dict[str, Any]]:
    """Return all Services and EndpointSlices of one cluster in the namespaces of the links that concern it.

    A link concerns the cluster of its member, and those that need the link. The keys are (kind, namespace, name).
    """
    concerned = [link for link in links if link.is_needed_in(client.context) or link.context == client.context]
    namespaces = {link.database.namespace for link in concerned}
    bodies = [
        {**body, "apiVersion": api_version, "kind": kind}
        for namespace, (api_version, kind) in product(sorted(namespaces), [("v1", "Service"), SLICES])
        for body in client.list(collection_path(api_version, kind, namespace))
    ]
    return {get_key(body): body for body in bodies}


def read_objects(clients: Mapping[str, Client], links: Sequence[Link]) -> Objects:
    """Return the Services and EndpointSlices in the namespaces of these links, from each of these clusters.

    The result is keyed by context, and then by kind, namespace and name. Raises ApiError.
    """
    return {context: _list_objects(client, links) for context, client in clients.items()}


def check_links(clients: Mapping[str, Client], key: str, links: Sequence[Link]) -> list[Finding]:
    """Return a failure for each fault of the links of the database ``key``, in the clusters that respond.

    A fault is a load balancer without its address or a port, an object of a link that is missing or was changed, or a
    foreign EndpointSlice. A cluster that fails or takes more than 30 seconds is skipped, and so are the links to its
    members.
    """
    objects = query_all(clients if links else (), lambda name: _list_objects(clients[name], links), _SECONDS)[0]
    return find_wrong_links(key, links, objects)


def update_links(module: Module, clients: Mapping[str, Client], links: Sequence[Link], check: Check) -> dict[str, Any]:
    """Write these links in all given clusters, and wait until the load balancer of each member there has an address.

    A member without an address does not keep the other members from getting their links. ``check`` gets the objects
    that were read before each round of writes, and can raise an error to prevent the writes. Returns ``changed``,
    ``objects`` and ``diff``. In check mode, nothing is written or awaited. Raises ApiError, and ModuleError if an
    object is foreign or an address is missing after the option ``wait_timeout``.
    """
    changes = list[Change]()
    local = [link for link in links if link.context in clients]

    def find_missing() -> list[str]:
        """Read, check and write the links once, and return a line for each member that has no address yet."""
        objects = read_objects(clients, links)
        check(objects)
        for link in (each for each in local if each.is_needed_in(each.context)):
            changes.extend(_write(module, clients[link.context], objects[link.context], [make_local_link(link)]))
        changes.extend(update_remote_links(module, clients, links, objects))
        waiting = [] if module.check_mode else [link for link in local if not link.find_address(objects)]
        return [_explain(clients[link.context], link, objects) for link in waiting]

    timeout = module.spec.wait_timeout
    if missing := wait_until(find_missing, timeout, module.display):
        raise ModuleError(
            f"{'; '.join(missing)}, after {timeout} s. Add addresses to the pool, or fix the load balancer controller, "
            "then run again. The run continues from here.",
            changed=bool(changes),
        )
    return summarize_steps(changes)


def _explain(client: Client, link: Link, objects: Objects) -> str:
    """Return a line that says why the load balancer of a link's member has no usable address."""
    service = link.find_balancer(objects)
    reasons = find_missing_addresses(client, [service]) if service else []
    return (
        reasons[0] if reasons else f"{client.context} {link.pod}: no load balancer with an address for other clusters"
    )


def update_remote_links(
    module: Module, clients: Mapping[str, Client], links: Sequence[Link], objects: Objects
) -> list[Change]:
    """Point the links in the other clusters to the present address of each member's load balancer.

    ``objects`` is the result of ``read_objects``. A link stays as it is if ``objects`` has no address for its member,
    for example because the member's cluster was not read. Returns the changes, which are not written in check mode.
    Raises ApiError, and ModuleError if an object is foreign.
    """
    changes = list[Change]()
    for link, (context, client) in product(links, clients.items()):
        address = link.find_address(objects)
        if address and context != link.context and link.is_needed_in(context):
            written = _write(module, client, objects[context], make_remote_link(link, address))
            module.display(*([f"{context}: lead {link.name} to {address}"] if written else []))
            changes += written
    return changes


def _write(
    module: Module, client: Client, objects: Mapping[Key, dict[str, Any]], bodies: Sequence[dict[str, Any]]
) -> list[Change]:
    """Write the objects of one link if any of them is missing or changed, and return the changes.

    The first of ``bodies`` is the Service. It becomes the owner of the others, so that they are deleted with it.
    ``objects`` has what exists in the cluster. In check mode, nothing is written. Raises ApiError, and ModuleError if
    an object is foreign.
    """
    observed = [objects.get(get_key(body)) for body in bodies]
    require_own_objects(client.context, observed)
    changes = [Change(one, body) for one, body in zip(observed, bodies, strict=True) if not is_intact(one, body)]
    if changes and not module.check_mode:
        applied = client.apply(object_path(bodies[0]), bodies[0])
        if "selector" in applied["spec"] and "selector" not in bodies[0]["spec"]:
            client.patch(object_path(bodies[0]), {"spec": {"selector": None}})
        service = applied["metadata"]
        owner = {"apiVersion": "v1", "kind": "Service", "name": service["name"], "uid": service["uid"]}
        for body in bodies[1:]:
            client.apply(object_path(body), {**body, "metadata": {**body["metadata"], "ownerReferences": [owner]}})
    return changes
