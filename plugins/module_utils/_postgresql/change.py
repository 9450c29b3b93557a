# Private to this collection.
"""Changes an existing PostgreSQL: first its volumes, then its parameters and members, and its proxies last."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.compare import contains
from .._kube.errors import ModuleError
from .._kube.exposure import LOAD_BALANCER
from .._kube.objects import object_path
from .._kube.wait import wait_until
from .._kubeblocks.client_services import apply_client_services, make_exposure
from .._kubeblocks.cluster_copies import save_copies
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.missing_objects import create_missing_objects
from .._kubeblocks.protection import check_protection, finish_deletion
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.store import OpenStore
from .._kubeblocks.tls import read_files
from .._module import Module, join_results
from .._report import Finding
from .backups import check_store, read_present_settings, read_store_settings
from .cluster import check_request, make_renewal, refuse, replace_options, update_proxy, write_objects
from .fence import fence_replaced_clusters
from .home import move_home
from .links import connect_members
from .members import read_members
from .passwords import read_passwords, set_passwords
from .remains import delete_unused
from .roll import SetupRoll
from .rotation import change_passwords
from .rules.accounts import list_wrong_roles
from .rules.backups import (
    check_same_key,
    check_store_changes,
    describe_store_changes,
    record_store,
    record_store_change,
)
from .rules.changes import Member, Members
from .rules.checks import (
    check_change,
    check_etcd_version,
    check_home,
    check_in_use,
    check_marks,
    check_new_volumes,
    check_quantities,
    check_tls,
    check_unknown_use,
    explain_older_image,
    get_etcd_version,
)
from .rules.members import find_alarms, find_member_warnings, find_read_only, find_unsafe
from .rules.objects import render
from .rules.proxy import make_external_services
from .rules.settings import POSTGRESQL
from .rules.setup import Setup, get_setup
from .trial import try_in_container, try_in_new_pod
from .users import Users
from .volumes import Growth, GrowthRoll, check_growth, plan_growth

_CONFIRM_SECONDS = 60
_LONG_TRANSACTION = (
    "Passwords, users and databases have not waited for that. A long transaction can be the cause: see "
    "'What teams share' in docs/how-to/users.md."
)


@dataclass(frozen=True)
class Change:
    """``cluster``: as it is now. ``clients``: of the data planes that are not marked. ``lock``: takes the Lease."""

    module: Module
    cluster: dict[str, Any]
    lock: Callable[[], object]
    clients: Mapping[str, Client]

    @property
    def database(self) -> Database:
        return parse_database(self.cluster, POSTGRESQL)

    def plan(self, members: Members) -> tuple[Setup, Growth]:
        """Raises ModuleError with all reasons against it."""
        module, database, existing = self.module, self.database, get_setup(self.cluster)
        setup = replace_options(existing, module.params)
        if setup.backup_image:
            setup = record_store(setup, module.params["backup"])
        setup = record_store_change(existing, setup)
        refuse(module, check_quantities(database.name, setup), "change")  # all other checks calculate with them
        findings = check_request(module, setup) + check_store_changes(database.key, existing, setup)
        findings += check_change(database, existing, setup, module.params["placement"])
        findings += check_home(database.key, setup.primary, database.placement)
        refuse(module, findings + check_protection(self.cluster, module.params["termination_policy"]), "change")
        if module.params["etcd"] != existing.etcd:
            module.warn(f"{database.key}: it stays with {existing.etcd}. It cannot move to another etcd.")
        growth = plan_growth(self.clients, database, members, setup.storage)
        is_new = render(database, setup, "").definition["metadata"]["name"] != database.definition
        has_down = any(each.is_down for each in members.by_pod.values())
        findings = check_new_volumes(database, growth.new, setup.storage)
        findings += check_growth(self.clients, database, growth.in_place, setup.storage)
        if (is_new and not has_down) or setup.storage != existing.storage or growth.new:
            findings += check_marks(database, members.marked)
        refuse(module, findings, "change")
        refuse(module, self._check_older_image(setup, members), "change")
        tried = setup if setup.tried == setup.trial_id else self._try(setup, members)
        findings = check_unknown_use(existing.values, tried.values, members.unanswered)
        refuse(module, findings + check_in_use(tried.values, members.reports), "change")
        return tried, growth

    def plan_store(self, setup: Setup) -> tuple[Setup, str]:
        """Return the setup with the store that the members will have, and the settings for them. Raises ModuleError.

        The settings are empty without backups, and if the members keep theirs.
        """
        module, database, existing = self.module, self.database, get_setup(self.cluster)
        settings, findings = read_store_settings(module, database, setup)
        is_same_place = existing.backup_image and setup.backup_place == existing.backup_place
        if findings and is_same_place:  # a new control plane lacks the Secret
            module.warn(f"{database.key} keeps its store as it is. {findings[0].context}: {findings[0].message}.")
            return setup, ""
        if settings:
            findings = check_same_key(database.key, read_present_settings(module.client(), database), settings)
        if settings and not findings and not module.check_mode:
            findings = check_store(module, self.clients, database, setup, settings, is_empty=False)
        refuse(module, findings, "change")
        return setup, settings

    def _try(self, setup: Setup, members: Members) -> Setup:
        """Check mode makes no Pod, and uses that of a member if it has the image and the memory."""
        module, database = self.module, self.database
        if module.check_mode:
            running = [each for each in members.by_pod.values() if each.report]
            usable = [each for each in running if each.image == setup.image and not each.is_too_small(setup)]
            if not usable:
                module.warn(f"{database.key}: its image and its parameters are only tried without --check.")
                return replace(setup, values={})
            tried, findings = self._try_in_member(usable, setup)
        else:
            tried, findings = try_in_new_pod(module, self._get_client(next(iter(members.by_pod))), database, setup)
        if tried.patroni != setup.patroni:
            etcd = module.client().get(cluster_path(*setup.etcd.split("/")))
            findings += check_etcd_version(tried, get_etcd_version(etcd))
        else:  # a person has accepted it before
            findings = [each for each in findings if not each.acceptable]
        refuse(module, findings, "change")
        return tried

    def _check_older_image(self, setup: Setup, members: Members) -> list[Finding]:
        """The members get new parameters before they get the new image."""
        existing = get_setup(self.cluster)
        older = [each for each in members.by_pod.values() if each.settings and each.image != setup.image]
        if not older or setup.parameters == existing.parameters:
            return []
        # Buffers work in any image, and may need the memory of the new Pods.
        parameters = {name: each for name, each in setup.parameters.items() if str(name).lower() != "shared_buffers"}
        findings = self._try_in_member(older, replace(setup, resources={}, parameters=parameters))[1]
        return explain_older_image(findings, older[0].image)

    def _try_in_member(self, usable: Sequence[Member], setup: Setup) -> tuple[Setup, list[Finding]]:
        pod = min(usable, key=lambda each: each.is_primary).pod
        return try_in_container(self._get_client(pod), (self.database.namespace, pod, POSTGRESQL), setup)

    def _get_client(self, pod: str) -> Client:
        return self.clients[self.database.get_context(pod)]

    def grow(self, growth: Growth, size: str) -> dict[str, Any]:
        lines = [f"enlarge the volume of {pod} to {size}" for pod in growth.in_place]
        lines += [f"give {pod} a new volume of {size}" for pod in growth.new]
        if lines and not self.module.check_mode:
            self.lock()
            GrowthRoll(self.module, self.clients, self.cluster, self.lock).grow(growth, size)
        return _describe(self.module, self.database, lines)


def lock_cluster(module: Module, cluster: dict[str, Any], lock: Callable[[], object]) -> None:
    """Raises ModuleError if another run has changed it since it was read."""
    lock()
    now = module.client().get(object_path(cluster), missing_ok=False)
    if get_setup(now) != get_setup(cluster):
        raise ModuleError(f"{parse_database(cluster, POSTGRESQL).key}: another run has just changed it. Run again.")


def change(module: Module, cluster: dict[str, Any], lock: Callable[[], object], stores: OpenStore) -> dict[str, Any]:
    """Raises ModuleError if it is refused, or does not work in time."""
    finish_deletion(module, cluster)
    # Each write waits for this. A run with an older inventory must not undo what another has done since it began.
    lock = cache(partial(lock_cluster, module, cluster, lock))
    work = Change(module, cluster, lock, connect_unmarked(module))
    refuse(module, check_tls(work.database.key, get_setup(cluster)), "change")
    # These first, because nothing else works with certificates that have expired, or with old addresses.
    renewal = make_renewal(module, work.clients, cluster, lock)
    renewed, connected = renewal.update(), connect_members(module, work.clients, cluster)
    members = read_members(work.clients, work.database)
    if members.unreachable or not members.by_pod:
        reason = "; ".join(members.unreachable) or "all its clusters are marked"
        raise ModuleError(f"{work.database.key}: cannot compare it with the inventory: {reason}. Run status.")
    setup, growth = work.plan(members)
    setup, settings = work.plan_store(setup)
    setup = replace(setup, cluster_uids=fence_replaced_clusters(module, work.clients, cluster, lock, stores))
    rendering = render(work.database, setup, module.params["termination_policy"])
    if not (contains(cluster, rendering.cluster) or module.check_mode):
        lock()
    stored = _describe(module, work.database, describe_store_changes(get_setup(cluster), setup))
    grown = work.grow(growth, setup.storage)
    written = write_objects(module, cluster, rendering, renewal.files, settings, stores, lock=lock)
    roll = SetupRoll(module, work.clients, rendering.cluster, lock)
    roll.known = None if grown["changed"] or written["changed"] else members
    if setup.settings != get_setup(cluster).settings:
        roll.retried = {each.uid for each in members.by_pod.values() if each.is_down}
    return join_results(connected, renewed, stored, grown, written, complete_and_serve(roll, stores))


def complete_and_serve(roll: SetupRoll, stores: OpenStore) -> dict[str, Any]:
    """Run ``complete`` and ``serve`` for a PostgreSQL that exists. Raises ModuleError.

    A team can keep a replica from answering or from catching up for as long as it likes. That must not keep a leaked
    password alive, or hold up the users of other teams.
    """
    try:
        completed = complete(roll, is_new=False)
    except ModuleError as problem:
        if not roll.members.is_waiting_for_transaction:
            raise
        lines = [str(problem), _LONG_TRANSACTION]
        try:
            serve(roll, stores)
        except ModuleError as later:
            lines.append(str(later))
        raise ModuleError("\n".join(lines), changed=True) from problem
    return join_results(completed, serve(roll, stores))


def complete(roll: SetupRoll, *, is_new: bool) -> dict[str, Any]:
    """Wait until all members run as the setup says, and open it to clients. Raises ModuleError."""
    module, database = roll.module, roll.database
    roll.is_new = is_new
    copies = save_copies(module)  # now, so that a new control plane knows of a change that is half done
    was_helped = False
    if module.check_mode:
        roll.read()
        roll.apply_settings()
        lines = [f"restart {roll.describe(each)}" for each in roll.list_outdated()]
        rolled = _describe(module, database, lines + [f"let {pod} write again" for pod in roll.allow_writes()])
    else:
        if not is_new and (roll.known or roll.read()).find_problems():
            with_members = {name: client for name, client in roll.clients.items() if database.members_in(name)}
            was_helped = bool(create_missing_objects(module, roll.control, with_members, database))
        roll.run()
        roll.replaced += roll.allow_writes()
        _require_writes(roll)
        roll.require_parameters()
        was_helped |= _set_first_passwords(roll)
        rolled = {"changed": bool(roll.replaced or roll.steps)}
    settings = {"changed": bool(roll.patches), "diff": roll.patches}
    files = read_files(roll.control, database, roll.clients)
    opened = [update_proxy(module, client, database, roll.setup, files) for client in roll.clients.values()]
    opened += [_open_to_clients(module, client, database) for client in roll.clients.values()]
    if roll.replaced or any(each["changed"] for each in opened):  # its certificate may lack their addresses
        opened.append(make_renewal(module, roll.clients, roll.cluster, roll.lock).update())
    if not (module.check_mode or roll.members.marked):
        was_helped |= delete_unused(roll.control, roll.clients, database, roll.setup, roll.lock)
    if move_home(module, roll.clients, dict(roll.cluster), roll.members, roll.lock):
        was_helped = True
        roll.read()
    later = [save_copies(module)] if is_new or copies["changed"] else []  # the operator adds to the Cluster
    return join_results(copies, *later, settings, rolled, *opened, {"changed": was_helped, "restarted": roll.replaced})


def serve(roll: SetupRoll, stores: OpenStore) -> dict[str, Any]:
    """After ``complete``, make what applications need. Raises ModuleError."""
    if roll.module.check_mode and roll.list_outdated():
        roll.module.warn(
            f"{roll.database.key}: its users and databases are only compared when its members are up to date."
        )
        return {"changed": False}
    # Our own accounts come first. After a leak, no team must be able to keep one of their passwords alive.
    has_new_passwords = change_passwords(roll, stores)
    return join_results({"changed": has_new_passwords}, Users(roll).update())


def _describe(module: Module, database: Database, lines: list[str]) -> dict[str, Any]:
    """A result for steps that no object shows."""
    module.display(*(f"{database.key}: {'would ' if module.check_mode else ''}{line}" for line in lines))
    return {"changed": bool(lines), "diff": {"prepared": "\n".join(f"{database.key}: {line}" for line in lines)}}


def _require_writes(roll: SetupRoll) -> None:
    """Raise ModuleError if the members work, and writes still wait, are refused or could be lost."""

    def find_obstacles() -> list[str]:
        """Read the members again. A primary that does not answer has no alarm either, which must not count."""
        return find_alarms(roll.read().samples) or roll.members.find_problems()

    # A replica that has just begun to stream has not yet confirmed the commits that have waited for it.
    if obstacles := find_alarms(roll.members.samples):
        seconds = min(_CONFIRM_SECONDS, roll.module.params["wait_timeout"])
        obstacles = wait_until(find_obstacles, seconds, roll.module.display, subject=roll.database.key, back_off=True)
    if not obstacles:
        roll.await_primary("check whether it is read-only or can lose commits")
    for warning in find_member_warnings(roll.members.samples):
        if "needs a restart" not in warning:  # Patroni may still say so for a moment
            roll.module.warn(f"{warning}.")
    if alarms := obstacles + find_read_only(roll.members.samples) + find_unsafe(roll.members.samples):
        raise ModuleError(f"{roll.database.key} does not work: {alarms[0]}.")


def _set_first_passwords(roll: SetupRoll) -> bool:
    """A password that somebody has changed is left to repair: applications may use the new one."""
    primary, database = roll.await_primary("check its passwords"), roll.database
    passwords = read_passwords(roll.control, roll.clients, database)
    wrong = list_wrong_roles(primary.roles, passwords)
    if changed := [role for role in wrong if primary.roles.get(role)]:
        roll.module.warn(
            f"{database.key}: {', '.join(changed)} cannot log in with the password in the Secret. Run status."
        )
    if missing := {role: passwords[role] for role in wrong if role not in changed}:
        set_passwords(roll.get_client(primary.pod), database, roll.setup.version, primary.pod, primary.roles, missing)
    return bool(missing)


def _open_to_clients(module: Module, client: Client, database: Database) -> dict[str, Any]:
    """The Service of one data plane for clients outside."""
    params = module.params
    of_etcd = Contexts(params)[client.context]["clients"]
    options = {**of_etcd, "exposure": params["client_exposure"] or of_etcd["exposure"], "wait": True, "wait_sleep": 1.0}
    local = replace(module, params={**params, **options, "context": client.context})
    exposure = make_exposure(local.params, several=of_etcd["exposure"] == LOAD_BALANCER, has_tls=True)
    return apply_client_services(local, client, database, make_external_services(database, client.context, exposure))
