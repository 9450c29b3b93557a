# Private to this collection.
"""Let the last member of a PostgreSQL go on alone, if the other two are lost for good."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from .._contexts import Contexts
from .._guard.election.election import choose_lone_number
from .._kube.client import Client
from .._kube.cluster_info import require_cluster_uid
from .._kube.errors import ModuleError
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.context_record import read_record
from .._kubeblocks.rules.database import Database
from .._module import Module
from .._run_lock import hold_lock
from .._spec.operations import RestoreSpec
from .members import require_members
from .patroni import read_reports, tell_guard
from .rules.alone import (
    USED_NUMBER,
    find_lone_member,
    get_used_number,
    list_offers,
    list_remaining,
    list_stopped,
    list_unaware,
)
from .rules.members import Report
from .rules.setup import get_setup

_SECONDS = 120.0
_NOT_NEEDED = "has a primary and a second member, so nothing has to be restored. If writes wait, run repair"
_NEXT = "Writes wait until it has a replica: run repair, with those that have lost their volumes in repair_new_volumes"


def restore(module: Module[RestoreSpec], database: Database) -> dict[str, Any]:
    """Make the last member of a PostgreSQL its primary, after a person has accepted the loss of commits.

    Nothing changes if two members have their data and one is the primary, or if a member goes on alone already. Check
    mode only chooses the member. Otherwise this waits for the promotion, and until the members in the option
    ``give_up`` have heard of it.

    Returns the result of the module database_restore, whose ``source`` is the chosen member, or empty if nothing has
    changed. Raises ModuleError if the risk is not accepted, if the database has no primary in the end, or if the
    options name a backup.
    """
    if module.spec.backup:
        raise ModuleError(f"{database.key}: to restore its backups, add it to the inventory, and run restore.")
    require_members(database, module.spec.give_up, "restore_give_up")
    clients = Contexts(module.spec).clients()
    result = _go_on(module, clients, database)
    if module.spec.give_up and not module.check_mode:
        _await_given_up(module, clients, database)
    return result


def _go_on(module: Module[RestoreSpec], clients: Mapping[str, Client], database: Database) -> dict[str, Any]:
    """Choose and promote the member that goes on alone, unless that is not needed, and return the result.

    The result is that of the module database_restore. A promotion that has begun is only awaited, and check mode
    promotes nothing. Raises ModuleError if two members have their data but no primary, if the risk of exactly one
    member is not accepted, or if the promotion takes too long.
    """
    cluster = module.client().get(cluster_path(database.namespace, database.name), missing_ok=False)
    setup = get_setup(cluster)
    reports = read_reports(clients, database)
    remaining = list_remaining(reports, module.spec.give_up)
    if len(remaining) > 1:
        if not any(each.is_primary for each in reports.values()):
            raise ModuleError(
                f"{database.key}: not restored, and nothing was changed: {' and '.join(remaining)} have their data. "
                f"They elect a primary as soon as both run, and reach each other and {setup.etcd}. Run status."
                f"{_suggest_giving_up(reports)}"
            )
        return _make_result("", f"{database.key} {_NOT_NEEDED}")
    last = find_lone_member(reports, module.spec.give_up)
    if last and last.is_primary:
        return _make_result("", f"{last.pod} goes on alone already. {_NEXT}")
    is_begun = bool(last and last.guard and last.timeline < (last.guard.number or 0))
    last = last if last and is_begun else _choose(module, database, reports, cluster)
    if not module.check_mode:
        client = clients[database.get_context(last.pod)]
        if not is_begun:
            _begin(module, client, database, last)
        _await_promotion(module, client, database, last)
    return _make_result(last.pod, f"{last.pod} {'would go' if module.check_mode else 'goes'} on alone. {_NEXT}")


def _suggest_giving_up(reports: Mapping[str, Report]) -> str:
    """Return a sentence that suggests ``restore_give_up`` if that would leave one member, or an empty string.

    The sentence names the members whose servers are stopped or starting, and is only returned if exactly one other
    member has data. It begins with a space, so that it can be appended to a message.
    """
    pods = list_stopped(reports)
    if not pods or len(list_remaining(reports, pods)) != 1:
        return ""
    return f" If the logs say that PostgreSQL cannot start with the data of {' and '.join(pods)}, use restore_give_up."


def _choose(
    module: Module[RestoreSpec], database: Database, reports: Mapping[str, Report], cluster: Mapping[str, Any]
) -> Report:
    """Return the report of the member that a person has allowed to go on alone, by accepting the risk for it.

    Raises ModuleError, which lists the risks on offer, unless the option ``accept`` has the id of exactly one of them.
    """
    offers = list_offers(reports, get_setup(cluster).scope, get_used_number(cluster), module.spec.give_up)
    accepted = [pod for pod, finding in offers.items() if finding.id in module.spec.accept]
    if len(accepted) == 1:
        return reports[accepted[0]]
    lines = [*map(str, offers.values())] or ["No member runs with its data. Run status."]
    raise ModuleError("\n  ".join([f"{database.key}: not restored, and nothing was changed.", *lines]))


def _begin(module: Module, client: Client, database: Database, last: Report) -> None:
    """Save the new vote number in the Cluster, and then tell the member's guard to go on alone.

    In this order, the control plane knows the new number before the member uses it. The Lease is held meanwhile. This
    does not wait for the promotion. Raises ApiError, and ModuleError if the member's context leads to another cluster
    than the recorded one.
    """
    control = module.client()
    namespace = module.spec.operator_namespace
    path = cluster_path(database.namespace, database.name)
    number = (last.guard and last.guard.number) or 0
    with hold_lock(module, control, namespace, []):
        recorded = (read_record(control, namespace) or {}).get(client.context, {})
        require_cluster_uid(client, recorded.get("uid", ""), "restore a database")
        used = get_used_number(control.get(path, missing_ok=False))
        annotations = {USED_NUMBER: str(choose_lone_number(number, last.timeline, used))}
        control.patch(path, {"metadata": {"annotations": annotations}})
        tell_guard(client, database.namespace, last.pod, f"alone/{number}/{used}")


def _await_promotion(module: Module, client: Client, database: Database, last: Report) -> None:
    """Wait until the last member is a healthy primary on the timeline of its vote, or raise ModuleError.

    ``last`` is the report of the member that goes on alone, and ``client`` is for its cluster. The timeout is two
    minutes.
    """

    def find_missing() -> list[str]:
        now = read_reports({client.context: client}, database).get(last.pod)
        is_done = now and now.guard and now.is_primary and now.is_healthy and now.timeline == now.guard.number
        return [] if is_done else [f"{last.pod} is not promoted yet"]

    if missing := wait_until(find_missing, _SECONDS, module.display, subject=database.key):
        raise ModuleError(
            f"{database.key}: {missing[0]} after {_SECONDS:g} s. It needs its etcd for that: if that has no quorum, "
            "restore it. Then run again."
        )


def _await_given_up(module: Module[RestoreSpec], clients: Mapping[str, Client], database: Database) -> None:
    """Wait until the members that were given up, if they respond, have the vote of the new primary.

    Two members with an older vote could elect each other if they start. Raises ModuleError after the timeout.
    """

    def find_missing() -> list[str]:
        unaware = list_unaware(read_reports(clients, database), module.spec.give_up)
        return [f"{pod} has not heard of the new primary" for pod in unaware]

    if missing := wait_until(find_missing, _SECONDS, module.display, subject=database.key):
        raise ModuleError(
            f"{database.key}: {'; '.join(missing)}. Do not let these start: they could elect a primary whose commits "
            "are lost later. Check the network, and run again."
        )


def _make_result(source: str, summary: str) -> dict[str, Any]:
    """Return the result of the module database_restore, which counts as changed if ``source`` names a member.

    The keys are ``changed``, ``source``, ``summary``, ``revision``, which is always 0, and ``given_up``, which is
    always an empty list.
    """
    return {"changed": bool(source), "source": source, "revision": 0, "given_up": [], "summary": summary}
