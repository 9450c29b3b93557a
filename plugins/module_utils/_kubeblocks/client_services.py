# Private to this collection.
"""Write the Services through which clients reach a database in one data plane."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.exposure import (
    INTERNAL,
    LOAD_BALANCER,
    PLAIN_HTTP,
    check_load_balancers,
    is_on_internet,
    make_annotations,
)
from .._kube.objects import Change, Removal, object_path, plan_changes, summarize_steps
from .._kube.ownership import FIELD_MANAGER, describe_foreign_object
from .._kube.wait import wait_until
from .._module import Module
from .._spec.etcd import ServicesSpec
from .rules.database import Database
from .rules.services import DATABASE_LABEL, Exposure, get_load_balancer_addresses
from .services import find_missing_addresses, list_client_services


def apply_client_services(
    module: Module[ServicesSpec],
    client: Client,
    database: Database,
    desired: Sequence[dict[str, Any]],
    more: Sequence[Change] = (),
) -> dict[str, Any]:
    """Make the client Services of a database in one data plane match ``desired``, and delete its other ones.

    The changes in ``more`` are applied too. With the option ``wait``, this waits until each load balancer has an
    address. The module must have the options of etcd_services. Returns ``changed``, ``objects`` and ``diff``. In check
    mode, nothing is written.

    Raises ApiError. Raises ModuleError if a foreign Service has a desired name, if a load balancer gets no address in
    time, or if an internal load balancer has an address on the internet. In the last case, a Service that was just
    created is deleted again.
    """
    observed = list_client_services(client, database)
    changes = [*_plan_changes(client, observed, desired), *more]
    names = {body["metadata"]["name"] for body in desired}
    superfluous = [Removal(body) for name, body in observed.items() if name not in names]
    result = summarize_steps([*changes, *superfluous])
    if not module.check_mode:
        for change in changes:
            client.apply(object_path(change.desired), change.desired)
        for removal in superfluous:
            client.delete(object_path(removal.observed))
        missing = _wait_for_addresses(module, client, database, desired) if module.spec.wait else []
        created = [change.desired["metadata"]["name"] for change in changes if change.observed is None]
        if problems := [*_close_public_services(module, client, database, created), *missing]:
            raise ModuleError("\n".join(problems))
    return result


def make_exposure(spec: ServicesSpec, *, several: bool, has_tls: bool) -> Exposure:
    """Return the Exposure for a database's clients from the options: its kind, and the settings of load balancers.

    Only load balancers are checked. Raises ModuleError if ``several`` Services would share one address through their
    annotations, if the cloud VKE lacks a subnet, or if a database without TLS would be on the internet and nobody has
    accepted that.
    """
    if spec.exposure != LOAD_BALANCER:
        return Exposure(spec.exposure)
    settings = (spec.clouds, spec.scope, spec.annotations)
    owner = f"{spec.context}, clients"
    findings = check_load_balancers(owner, *settings, spec.accept, several=several, has_tls=has_tls)
    if findings:
        raise ModuleError("\n".join(str(finding) for finding in findings))
    annotations = {key: str(value) for key, value in make_annotations(*settings).items()}
    return Exposure(LOAD_BALANCER, annotations, spec.load_balancer_class)


def _plan_changes(
    client: Client, observed: Mapping[str, dict[str, Any]], desired: Sequence[dict[str, Any]]
) -> list[Change]:
    """Return a Change for each desired Service that is missing or different, without writing anything.

    ``observed`` has our own Services by name. Raises ModuleError if a foreign Service has a desired name.
    """
    existing = [observed.get(body["metadata"]["name"]) for body in desired]
    changes = plan_changes(existing, desired, FIELD_MANAGER)
    for change in changes:
        if change.observed is None:
            _require_own_service(client, change.desired)
    return changes


def _require_own_service(client: Client, body: dict[str, Any]) -> None:
    """Raise ModuleError if any Service has the name of ``body``, which is about to be created.

    The caller has not found it among our own Services, so the error calls it foreign.
    """
    if client.get(object_path(body)) is not None:
        labels = {DATABASE_LABEL: body["metadata"]["labels"][DATABASE_LABEL]}
        raise ModuleError(describe_foreign_object(client.context, body, labels))


def _wait_for_addresses(
    module: Module[ServicesSpec], client: Client, database: Database, desired: Iterable[Mapping[str, Any]]
) -> list[str]:
    """Wait until each desired load balancer has an address, and return lines about those that get none in time.

    The option ``wait_timeout`` limits the wait, and a timeout raises nothing. The list is empty after a success, and
    otherwise ends with a line of advice. Raises ApiError.
    """
    names = {body["metadata"]["name"] for body in desired if body["spec"]["type"] == "LoadBalancer"}
    timeout = module.spec.wait_timeout

    def missing() -> list[str]:
        """Read the desired load balancers, and return a line for each that has no address yet."""
        services = list_client_services(client, database) if names else {}
        return find_missing_addresses(client, [body for name, body in services.items() if name in names])

    lines = wait_until(missing, timeout, module.display, pause=module.spec.wait_sleep)
    cure = (
        "Add addresses to the pool, or fix the load balancer controller, then run again. The run continues from here."
    )
    return [*(f"{line}, after {timeout} s." for line in lines), cure] if lines else []


def _close_public_services(
    module: Module[ServicesSpec], client: Client, database: Database, created: Sequence[str]
) -> list[str]:
    """Delete new Services that got an address on the internet although internal load balancers were requested.

    ``created`` has the names of the new Services. Clients may need the Services that existed before, so these are only
    reported. Returns the lines of an error message, or an empty list. Nothing is checked if the data plane has its own
    ``pools`` of addresses, or if a person has accepted the risk PLAIN_HTTP. Raises ApiError.
    """
    spec = module.spec
    has_own_range = any(each.pools for each in spec.contexts if each.context == client.context)
    is_public_allowed = spec.scope != INTERNAL or PLAIN_HTTP in spec.accept
    if spec.exposure != LOAD_BALANCER or has_own_range or is_public_allowed:
        return []
    problems = []
    for name, body in list_client_services(client, database).items():
        addresses = get_load_balancer_addresses(body)
        if not is_on_internet(INTERNAL, addresses):
            continue
        if name in created:
            client.delete(object_path(body))
        ending = "was deleted again" if name in created else "still exists, because clients may use it"
        problems.append(
            f"{client.context}: Service {database.namespace}/{name} got the address {', '.join(addresses)}, which is "
            f"on the internet, where anybody reaches the database. The Service {ending}."
        )
    cure = (
        "Name the cloud in kubeblocks_clouds, or add its annotation for internal load balancers to "
        f"endpoints_annotations. If a firewall protects these addresses, accept this finding. [{PLAIN_HTTP}]"
    )
    return [*problems, cure] if problems else []
