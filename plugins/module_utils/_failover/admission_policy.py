# Private to this collection.
"""Apply the admission policy that protects databases while a context is marked."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from .._kube.client import Client
from .._kube.objects import Change, Removal, object_path, plan_changes
from .._kube.ownership import FIELD_MANAGER, is_own_object, require_own_objects
from .rules.admission_policy import API_VERSION, make_policy


def is_supported(client: Client) -> bool:
    """Return whether the API server supports ValidatingAdmissionPolicy, which Kubernetes does from 1.30 on."""
    return {body["kind"] for body in make_policy((), ())} <= client.read_kinds(API_VERSION)


def plan_policy(
    client: Client, marked: Sequence[str], affected: Sequence[str], former: Sequence[str] = ()
) -> list[Change | Removal]:
    """Return the steps that update the admission policy and its binding for the marked contexts.

    ``affected`` names the Clusters with members in those contexts, and ``former`` the deleted Clusters that had members
    there, both as ``namespace/name``. Without a marked context, the steps remove the policy. Nothing is written. Raises
    ModuleError if the policy is needed and somebody else has made an object of its name.
    """
    desired = make_policy(marked, affected, former, client.series)
    observed = [client.get(object_path(body)) for body in desired]
    if not marked:
        # The binding is removed first, because it refers to the policy.
        return [Removal(body) for body in reversed(observed) if body is not None and is_own_object(body)]
    require_own_objects(client.context, observed)
    return [*plan_changes(observed, desired, FIELD_MANAGER)]


def apply_steps(client: Client, steps: Iterable[Change | Removal], *, dry_run: bool = False) -> None:
    """Write or delete the admission policy and its binding, as the steps from ``plan_policy`` say.

    An API server needs a moment until the changes take effect, and this function does not wait for that. A dry run
    changes nothing, and raises ApiError if the API server would not accept a change.
    """
    for step in steps:
        if isinstance(step, Change):
            client.apply(object_path(step.desired), step.desired, dry_run=dry_run)
        elif not dry_run:
            client.delete(object_path(step.observed))


def update_policy(client: Client, marked: Sequence[str], affected: Sequence[str], former: Sequence[str] = ()) -> None:
    """Create, update or remove the admission policy in the control plane, so that it fits the marked contexts.

    The policy denies changes of databases that the ``marked`` contexts would miss, and is removed if there are none.
    ``affected`` names the Clusters with members there, and ``former`` the deleted ones that had some, both as
    ``namespace/name``. Nothing happens if the API server does not support admission policies. Raises ModuleError if the
    policy is needed and somebody else has made an object of its name.
    """
    if is_supported(client):
        apply_steps(client, plan_policy(client, marked, affected, former))
