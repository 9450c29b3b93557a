# Private to this collection.
"""Change an existing PostgreSQL: first its volumes, then its parameters and members, and its proxies last."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from functools import cache, partial
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding
from .._kube.client import Client
from .._kube.compare import contains
from .._kube.errors import ModuleError
from .._kube.exposure import LOAD_BALANCER
from .._kube.objects import object_path
from .._kube.wait import wait_until
from .._kubeblocks.client_services import apply_client_services, make_exposure
from .._kubeblocks.cluster_copies import save_copies
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.coordinator import OpenCoordinator
from .._kubeblocks.marks import connect_unmarked
from .._kubeblocks.missing_objects import create_missing_objects
from .._kubeblocks.protection import check_protection, finish_deletion
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.tls import read_files
from .._module import Module, join_results
from .._spec.etcd import ServicesSpec
from .._spec.option import derive
from .._spec.postgresql import PostgresqlSpec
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
from .rules.changes import Members, ObservedMember
from .rules.checks import (
    check_change,
    check_etcd_version,
    check_home,
    check_in_use,
    check_marks,
    check_new_volumes,
    check_quantities,
    check_unknown_use,
    explain_older_image,
    get_etcd_version,
)
from .rules.objects import render
from .rules.proxy import make_external_services
from .rules.settings import POSTGRESQL
from .rules.setup import Setup, get_setup
from .rules.status import PENDING_RESTART, find_alarms, find_member_warnings, find_read_only, find_unsafe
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
    """Check and plan the change of one existing PostgreSQL, and enlarge its volumes."""

    module: Module[PostgresqlSpec]
    cluster: dict[str, Any]  # The Cluster as it is before the change.
    lock: Callable[[], object]  # Takes the Lease.
    clients: Mapping[str, Client]  # By context, for the data planes that are not marked.

    @property
    def database(self) -> Database:
        """Return the name and the placement of the database, as its Cluster has them."""
        return parse_database(self.cluster, POSTGRESQL)

    def plan(self, members: Members) -> tuple[Setup, Growth]:
        """Check the requested change, and return the new setup and the volumes that must grow.

        A new image or new parameters are tried first in a temporary Pod, and the setup has the result of that trial.
        Check mode uses the Pod of a member instead, or skips the trial. A request for another coordinator is ignored
        with a warning. Raises ModuleError with the reasons against the change.
        """
        module = self.module
        database = self.database
        existing = get_setup(self.cluster)
        setup = replace_options(existing, module.spec)
        if setup.backup_image:
            setup = record_store(setup, module.spec.backup)
        setup = record_store_change(existing, setup)
        refuse(module, check_quantities(database.name, setup), "change")  # all other checks calculate with them
        findings = check_request(module, setup) + check_store_changes(database.key, existing, setup)
        findings += check_change(database, existing, setup, module.spec.placement)
        findings += check_home(database.key, setup.primary, database.placement)
        refuse(module, findings + check_protection(self.cluster, module.spec.termination_policy), "change")
        if module.spec.etcd != existing.etcd:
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
        """Check the requested store, and return the unchanged setup and the settings of the store for the members.

        Except in check mode, temporary Pods try settings that a member does not have yet. The settings are empty
        without backups. They are also empty, with a warning, if they cannot be made but the place of the backups stays
        the same, so that the members keep theirs. Raises ModuleError if the store is unusable, or if the archive would
        get a second encryption key.
        """
        module = self.module
        database = self.database
        existing = get_setup(self.cluster)
        settings, findings = read_store_settings(module, database, setup)
        is_same_place = existing.backup_image and setup.backup_place == existing.backup_place
        if findings and is_same_place:  # a new control plane lacks the Secret
            module.warn(f"{database.key} keeps its store as it is. {findings[0].subject}: {findings[0].message}.")
            return setup, ""
        if settings:
            findings = check_same_key(database.key, read_present_settings(module.client(), database), settings)
        if settings and not findings and not module.check_mode:
            findings = check_store(module, self.clients, database, setup, settings, is_empty=False)
        refuse(module, findings, "change")
        return setup, settings

    def _try(self, setup: Setup, members: Members) -> Setup:
        """Run the trial of a setup, and return the setup with the result, or raise ModuleError if it is refused.

        The trial runs in a temporary Pod. Check mode creates none. It uses the Pod of a member that has the image and
        the memory, or else warns, skips the trial, and returns the setup with empty ``values``. Another version of
        Patroni is also checked against that of the coordinator.
        """
        module = self.module
        database = self.database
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
        else:  # a person has accepted this version of Patroni before
            findings = [each for each in findings if not each.acceptable]
        refuse(module, findings, "change")
        return tried

    def _check_older_image(self, setup: Setup, members: Members) -> list[Finding]:
        """Try new parameters in a member that still has the old image, and return the refusals.

        This is needed because the members get new parameters before they get the new image. Nothing is tried if the
        requested parameters stay the same, or if no server with another image has answered. ``shared_buffers`` is left
        out.
        """
        existing = get_setup(self.cluster)
        older = [each for each in members.by_pod.values() if each.settings and each.image != setup.image]
        if not older or setup.parameters == existing.parameters:
            return []
        # Buffers work in any image, and may need the memory of the new Pods.
        parameters = {name: each for name, each in setup.parameters.items() if str(name).lower() != "shared_buffers"}
        findings = self._try_in_member(older, replace(setup, resources={}, parameters=parameters))[1]
        return explain_older_image(findings, older[0].image)

    def _try_in_member(self, usable: Sequence[ObservedMember], setup: Setup) -> tuple[Setup, list[Finding]]:
        """Run the trial of a setup in the container of one of these members, preferably a replica.

        Returns the setup with the result of the trial, and the findings.
        """
        pod = min(usable, key=lambda each: each.is_primary).pod
        return try_in_container(self._get_client(pod), (self.database.namespace, pod, POSTGRESQL), setup)

    def _get_client(self, pod: str) -> Client:
        """Return the client for the cluster of this member."""
        return self.clients[self.database.get_context(pod)]

    def grow(self, growth: Growth, size: str) -> dict[str, Any]:
        """Enlarge or replace the volumes in ``growth`` so that they have this size, and return a module result.

        The result has ``changed``, and the steps as its ``diff``. The steps are displayed too, which is all that check
        mode does. Otherwise, if there are any, this takes the Lease, saves the size in the Cluster, and waits for the
        volumes. Raises ApiError and ModuleError.
        """
        lines = [f"enlarge the volume of {pod} to {size}" for pod in growth.in_place]
        lines += [f"give {pod} a new volume of {size}" for pod in growth.new]
        if lines and not self.module.check_mode:
            self.lock()
            GrowthRoll(self.module, self.clients, self.cluster, self.lock).grow(growth, size)
        return _describe(self.module, self.database, lines)


def lock_cluster(module: Module, cluster: dict[str, Any], lock: Callable[[], object]) -> None:
    """Take the Lease, and raise ModuleError if another run has changed the setup since ``cluster`` was read.

    ``lock`` is the function that takes the Lease. The Cluster is then read again, and only its setup is compared.
    """
    lock()
    now = module.client().get(object_path(cluster), missing_ok=False)
    if get_setup(now) != get_setup(cluster):
        raise ModuleError(f"{parse_database(cluster, POSTGRESQL).key}: another run has just changed it. Run again.")


def change(
    module: Module[PostgresqlSpec],
    cluster: dict[str, Any],
    lock: Callable[[], object],
    open_coordinator: OpenCoordinator,
) -> dict[str, Any]:
    """Update an existing PostgreSQL to what the module's options ask for, and return the result of the module.

    The certificates and links come first. Then the change is checked, and members in replaced clusters are locked out.
    The volumes, the objects, the members, the proxies and the users follow. ``lock`` takes the Lease, and
    ``open_coordinator`` opens the coordinator. Raises ModuleError if the change is refused, or does not work in time.
    ModuleError is also raised if the Cluster is being deleted, or if a member's cluster that is not marked does not
    respond.
    """
    finish_deletion(module, cluster)
    # Each write first calls this. A run with an older inventory must not undo what another has done since it began.
    lock = cache(partial(lock_cluster, module, cluster, lock))
    work = Change(module, cluster, lock, connect_unmarked(module))
    # These come first, because nothing else works with certificates that have expired, or with old addresses.
    renewal = make_renewal(module, work.clients, cluster, lock)
    renewed = renewal.update()
    connected = connect_members(module, work.clients, cluster)
    members = read_members(work.clients, work.database)
    if members.unreachable or not members.by_pod:
        reason = "; ".join(members.unreachable) or "all its clusters are marked"
        raise ModuleError(f"{work.database.key}: cannot compare it with the inventory: {reason}. Run status.")
    setup, growth = work.plan(members)
    setup, settings = work.plan_store(setup)
    setup = replace(setup, cluster_uids=fence_replaced_clusters(module, work.clients, cluster, lock, open_coordinator))
    rendering = render(work.database, setup, module.spec.termination_policy)
    if not (contains(cluster, rendering.cluster) or module.check_mode):
        lock()
    stored = _describe(module, work.database, describe_store_changes(get_setup(cluster), setup))
    grown = work.grow(growth, setup.storage)
    written = write_objects(module, cluster, rendering, renewal.files, settings, open_coordinator, lock=lock)
    roll = SetupRoll(module, work.clients, rendering.cluster, lock)
    roll.known = None if grown["changed"] or written["changed"] else members
    if setup.settings != get_setup(cluster).settings:
        roll.retried = {each.uid for each in members.by_pod.values() if each.is_down}
    return join_results(connected, renewed, stored, grown, written, complete_and_serve(roll, open_coordinator))


def complete_and_serve(roll: SetupRoll, open_coordinator: OpenCoordinator) -> dict[str, Any]:
    """Update the members of an existing PostgreSQL, and then its passwords, users and SQL databases.

    Returns the joined results of ``complete`` and ``serve``, and raises their ModuleError. If only replicas that may
    wait for a transaction make ``complete`` fail, ``serve`` still runs before the error is raised.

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
            serve(roll, open_coordinator)
        except ModuleError as later:
            lines.append(str(later))
        raise ModuleError("\n".join(lines), changed=True) from problem
    return join_results(completed, serve(roll, open_coordinator))


def complete(roll: SetupRoll, *, is_new: bool) -> dict[str, Any]:
    """Roll the members until all run as the setup says, and open the database to clients.

    This also saves the copies of the Cluster, sets the first passwords of our roles, updates the proxies and the
    Services for clients, deletes unused objects, and moves the primary to its home. ``is_new`` says that the database
    has just been created.

    Returns a module result, whose ``restarted`` lists the members that were replaced or restarted. Raises ModuleError
    if the database does not work in time.
    """
    module = roll.module
    database = roll.database
    roll.is_new = is_new
    copies = save_copies(module, module.spec)  # now, so that a new control plane knows of a change that is half done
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
    if roll.replaced or any(each["changed"] for each in opened):  # the certificate may lack new addresses
        opened.append(make_renewal(module, roll.clients, roll.cluster, roll.lock).update())
    if not (module.check_mode or roll.members.marked):
        was_helped |= delete_unused(roll.control, roll.clients, database, roll.setup, roll.lock)
    if move_home(module, roll.clients, dict(roll.cluster), roll.members, roll.lock):
        was_helped = True
        roll.read()
    later = (
        [save_copies(module, module.spec)] if is_new or copies["changed"] else []
    )  # the operator adds to the Cluster
    return join_results(copies, *later, settings, rolled, *opened, {"changed": was_helped, "restarted": roll.replaced})


def serve(roll: SetupRoll, open_coordinator: OpenCoordinator) -> dict[str, Any]:
    """Change the passwords of our own accounts, and give the server the users and SQL databases of the inventory.

    Call this after ``complete``. Returns a module result. In check mode, it only warns while members are out of date.
    Raises ModuleError.
    """
    if roll.module.check_mode and roll.list_outdated():
        roll.module.warn(
            f"{roll.database.key}: its users and databases are only compared when its members are up to date."
        )
        return {"changed": False}
    # Our own accounts come first. After a leak, no team must be able to keep one of their passwords alive.
    has_new_passwords = change_passwords(roll, open_coordinator)
    return join_results({"changed": has_new_passwords}, Users(roll).update())


def _describe(module: Module, database: Database, lines: list[str]) -> dict[str, Any]:
    """Display steps that no Kubernetes object shows, and return a module result with them as its diff.

    Each of the ``lines`` is one step, such as ``restart db-postgresql-0``, and is displayed after the name of the
    database, with "would" in check mode. The result has ``diff``, and ``changed``, which says whether there are lines.
    """
    module.display(*(f"{database.key}: {'would ' if module.check_mode else ''}{line}" for line in lines))
    return {"changed": bool(lines), "diff": {"prepared": "\n".join(f"{database.key}: {line}" for line in lines)}}


def _require_writes(roll: SetupRoll) -> None:
    """Raise ModuleError if the members work, and writes still wait, are refused or could be lost.

    If commits wait, this first waits up to a minute for them. The problems of members that do not stop writes become
    warnings, except for a pending restart. ModuleError is also raised if no primary answers.
    """

    def find_obstacles() -> list[str]:
        """Read the members again, and return the text of each alarm, or else a line for each of their problems.

        A primary that does not answer has no alarm either, which must not count as success.
        """
        alarms = find_alarms(key, roll.read().samples)
        return [alarm.advice for alarm in alarms] or roll.members.find_problems()

    key = roll.database.key
    obstacles = []
    # A replica that has just begun to stream has not yet confirmed the commits that have waited for it.
    if find_alarms(key, roll.members.samples):
        seconds = min(_CONFIRM_SECONDS, roll.module.spec.wait_timeout)
        obstacles = wait_until(find_obstacles, seconds, roll.module.display, subject=key, back_off=True)
    if not obstacles:
        roll.await_primary("check whether it is read-only or can lose commits")
    samples = roll.members.samples
    for warning in find_member_warnings(key, samples):
        if warning.id != PENDING_RESTART:  # Patroni may still say so for a moment
            roll.module.warn(f"{warning}.")
    obstacles += [failure.advice for failure in find_read_only(key, samples) + find_unsafe(key, samples)]
    if obstacles:
        raise ModuleError(f"{key} does not work: {obstacles[0]}.")


def _set_first_passwords(roll: SetupRoll) -> bool:
    """Give our roles that are missing or have no password their passwords, and return whether there were any.

    A password that somebody has changed only causes a warning, and is left to ``repair``, because applications may use
    the new one.
    """
    primary = roll.await_primary("check its passwords")
    database = roll.database
    passwords = read_passwords(roll.control, roll.clients, database)
    wrong = list_wrong_roles(primary.roles, passwords)
    if changed := [role for role in wrong if primary.roles.get(role)]:
        roll.module.warn(
            f"{database.key}: {', '.join(changed)} cannot log in with the password in the Secret. Run status."
        )
    if missing := {role: passwords[role] for role in wrong if role not in changed}:
        roll.module.display(f"{database.key}: set the first password of {', '.join(missing)}")
        set_passwords(roll.get_client(primary.pod), database, roll.setup.version, primary.pod, primary.roles, missing)
    return bool(missing)


def _open_to_clients(module: Module[PostgresqlSpec], client: Client, database: Database) -> dict[str, Any]:
    """Update the Service of one data plane for clients outside the clusters, and return a module result.

    The Service is a NodePort or a load balancer for the proxies. The option ``client_exposure`` chooses which, or else
    the exposure that this context has for clients. A data plane without a member gets no such Service.
    """
    spec = module.spec
    of_etcd = Contexts(spec)[client.context].clients
    services = derive(ServicesSpec, spec, context=client.context, wait=True, wait_sleep=1.0, **asdict(of_etcd))
    local = module.with_spec(replace(services, exposure=spec.client_exposure or of_etcd.exposure))
    exposure = make_exposure(local.spec, several=of_etcd.exposure == LOAD_BALANCER, has_tls=True)
    return apply_client_services(local, client, database, make_external_services(database, client.context, exposure))
