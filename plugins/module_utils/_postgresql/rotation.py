# Private to this collection.
"""Change the passwords of this collection's own accounts without a restart, as _guard/passwords.py allows.

First all Pods get the new passwords beside the old ones. Then the servers get the new passwords, the two kinds change
places in the Secret, and the old ones are removed.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Any

from .._guard import commands, places
from .._guard.places import OTHER, POOLER
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import Writes, decode_secret, object_path, write_steps
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.coordinator import OpenCoordinator
from .._kubeblocks.credentials import Credentials, read_credentials
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.tls import Copy, Reader
from .._kubeblocks.tls import await_files
from .._module import Module
from .._spec.failover import FailoverSpec
from . import logins
from .cluster import plan_objects
from .members import read_cluster_uids
from .passwords import make_password, read_passwords, replace_passwords
from .remains import read_setups
from .roll import MemberRoll, SetupRoll
from .rules.accounts import ACCOUNTS, OF_MEMBERS, OFFERED, ROLES, STEP, list_keys, make_next_passwords, offer_passwords
from .rules.fence import list_replaced
from .rules.logins import Logins
from .rules.objects import LABEL, get_secret_name, make_secret, make_store_secret
from .rules.programs import make_command
from .rules.settings import POSTGRESQL
from .rules.setup import get_setup


def _list_copies(database: Database) -> list[Copy]:
    """Return which keys of the Secret of passwords the members and the poolers mount, and how to check them.

    The result has two ``Copy`` objects, first for the members and then for the poolers. No Secret is read.
    """
    members = Reader(POSTGRESQL, database.labels, check=make_command(commands, commands.try_patroni.__name__))
    poolers = Reader("pgbouncer", {LABEL: database.name}, f"{database.name}-proxy-")
    return [
        Copy(
            database.key,
            database,
            get_secret_name(database),
            dict(zip(keys, keys, strict=True)),
            str(places.PASSWORDS),
            [reader],
        )
        for keys, reader in ((list_keys(OF_MEMBERS), members), (list_keys([POOLER]), poolers))
    ]


def change_passwords(roll: SetupRoll, open_coordinator: OpenCoordinator) -> bool:
    """Give our own accounts the new passwords that the module's options set or ask to generate.

    An unfinished earlier change is finished too. Check mode only displays the accounts. Returns whether there was
    anything to change. ``open_coordinator`` opens the coordinator. Raises ApiError and ModuleError.
    """
    module = roll.module
    database = roll.database
    passwords = read_passwords(roll.control, roll.clients, database)
    new = {each["name"]: each["password"] for each in module.spec.users if each["name"] in ACCOUNTS}
    new = {name: password for name, password in new.items() if password}
    new |= {name: make_password() for name in module.spec.new_passwords if name in ACCOUNTS}
    if not (passwords[STEP] or offer_passwords(passwords, new)[STEP]):
        return False
    changing = [
        name for name in ACCOUNTS if passwords[name + OTHER] or new.get(name, passwords[name]) != passwords[name]
    ]
    module.display(
        f"{database.key}: {'would ' if module.check_mode else ''}change the password of {', '.join(changing)}"
    )
    if not module.check_mode:
        rotate_passwords(roll, new, open_coordinator, is_confirmed=True)
    return True


def rotate_passwords(
    roll: MemberRoll, new: Mapping[str, str], open_coordinator: OpenCoordinator, *, is_confirmed: bool
) -> None:
    """Finish an earlier change, and give these accounts their new passwords in the clusters of this roll.

    ``new`` has the passwords by account. They are set in the Secrets, the primary and the coordinator, and this waits
    until the Pods use them. This takes the Lease, and must not be called in check mode. ``is_confirmed`` says whether a
    replica must have the new passwords before the old ones are dropped. Raises ApiError and ModuleError.
    """
    roll.lock()
    change_servers = partial(_change_servers, roll, open_coordinator, is_confirmed=is_confirmed)
    finished = _finish(roll, read_passwords(roll.control, roll.clients, roll.database), change_servers)
    _finish(roll, offer_passwords(finished, new), change_servers)


def _finish(
    roll: MemberRoll, passwords: Mapping[str, str], change_servers: Callable[[Mapping[str, str]], None]
) -> Mapping[str, str]:
    """Take a change of passwords through its remaining steps, and return the final content of the Secret.

    Each step writes the Secret, and waits until the Pods use it. At the step OFFERED, ``change_servers`` then gets the
    new passwords by account. Without an unfinished change, the Secret is still written and awaited once.
    """
    while True:
        _write(roll.control, roll.clients, roll.database, passwords)
        copies = _list_copies(roll.database)
        timeout = roll.module.spec.wait_timeout
        await_files(roll.module, roll.clients, copies, passwords, "passwords", timeout=timeout)
        if not passwords[STEP]:
            return passwords
        if passwords[STEP] == OFFERED:
            change_servers({name: passwords[name + OTHER] for name in ACCOUNTS})
        passwords = make_next_passwords(passwords)


def _write(control: Client, clients: Mapping[str, Client], database: Database, passwords: Mapping[str, str]) -> None:
    """Write the Secret of passwords to the control plane, and to each of these data planes that has a member."""
    holders = [control, *(client for name, client in clients.items() if database.members_in(name))]
    steps = [step for client in holders for step in plan_objects(client, [make_secret(database, passwords)])]
    write_steps(steps)


def _change_servers(
    roll: MemberRoll, open_coordinator: OpenCoordinator, new: Mapping[str, str], *, is_confirmed: bool
) -> None:
    """Set the new passwords in the primary and in the coordinator.

    ``new`` is by account, and has an empty string for a password that stays. With ``is_confirmed``, the commit waits
    for a replica. The Secrets are not written. Raises ModuleError if no primary answers, or if the coordinator does not
    exist.
    """
    roll.read()
    primary = roll.await_primary("change its passwords")
    coordinator = open_coordinator(roll.setup.etcd)
    if coordinator is None:
        raise ModuleError(f"{roll.database.key}: cannot change its passwords without its etcd. Run again.")
    if of_roles := {role: new[role] for role in ROLES if new[role]}:
        replace_passwords(roll.get_client(primary.pod), roll.database, primary.pod, of_roles, is_confirmed=is_confirmed)
    if new["etcd"]:
        admin = read_credentials(roll.module.spec.credentials_secret)
        coordinator.set_password(admin, Credentials(roll.setup.scope, new["etcd"]))


def update_returned(module: Module[FailoverSpec], returned: Sequence[Client]) -> bool:
    """Give clusters that return the passwords, logins and settings of stores that they missed while marked.

    This is done for each PostgreSQL. A cluster that was replaced gets nothing. Returns whether the clusters had missed
    anything. Raises ApiError and ModuleError.
    """
    control = module.client()
    clients = {each.context: each for each in returned}
    is_changed = False
    for key in read_setups(control, module.spec.operator_namespace):
        if cluster := control.get(cluster_path(*key.split("/"))):
            database = parse_database(cluster, POSTGRESQL)
            # A new cluster gets the passwords from site, when that has locked out the member in the old one.
            replaced = list_replaced(get_setup(cluster).cluster_uids, read_cluster_uids(module, database))
            known = {context: client for context, client in clients.items() if context not in replaced}
            is_changed |= _update_store(module, known, database)
            is_changed |= _update_database(module, known, cluster)
    return is_changed


def _update_store(module: Module, clients: Mapping[str, Client], database: Database) -> bool:
    """Copy the settings of the store from the control plane to these clusters, and return whether any differed.

    Without them, a member would write the WAL to a bucket that was left, or be refused by the store. The result is
    False if the control plane has no such settings. Clusters without a member are skipped, and check mode writes
    nothing.
    """
    name = places.STORE_SETTINGS.name
    files = decode_secret(module.client().get(object_path(make_store_secret(database, ""))))
    if name not in files:
        return False
    secret = make_store_secret(database, files[name])
    holders = [client for context, client in clients.items() if database.members_in(context)]
    steps = [step for client in holders for step in plan_objects(client, [secret])]
    for client, _step in steps:
        module.display(f"{client.context}: gets the settings for the backups of {database.key}")
    if steps and not module.check_mode:
        write_steps(steps)
    return bool(steps)


def _update_database(module: Module[FailoverSpec], clients: Mapping[str, Client], cluster: Mapping[str, Any]) -> bool:
    """Copy the passwords and logins of one database to these clusters, and return whether any differed.

    The Secrets of applications are updated too, and this waits until the Pods use the passwords. Check mode writes
    nothing. What the control plane lacks is skipped.
    """
    control = module.client()
    database = parse_database(cluster, POSTGRESQL)
    passwords = decode_secret(control.get(object_path(make_secret(database, {}))))
    holders = [client for name, client in clients.items() if passwords and database.members_in(name)]
    steps = [step for client in holders for step in plan_objects(client, [make_secret(database, passwords)])]
    writes: Writes = [*steps]
    known = logins.read_logins(control, {}, database)
    if known is not None:
        writes += logins.plan_record(control, clients, database, known)
    if not module.check_mode:
        write_steps(writes)
        copies = _list_copies(database) if steps else []
        await_files(module, clients, copies, passwords, "passwords", timeout=module.spec.members_timeout)
    if known is not None:
        writes += _update_logins(logins.LoginSecrets(module, clients, database, bool), known)
    contexts = dict.fromkeys(client.context for client, _step in writes)
    module.display(*(f"{context}: gets the passwords of {database.key}" for context in contexts))
    return bool(writes)


def _update_logins(secrets: logins.LoginSecrets, known: Logins) -> Writes:
    """Write the applications' Secrets for the logins in ``known``, delete obsolete ones, and return the writes.

    What fails in the namespace of a team only causes a warning, because no team may keep a cluster from returning.
    """
    for user, login in known.items():
        secrets.write(user, login)
    secrets.delete_obsolete(known)
    for failure in secrets.failures:
        secrets.module.warn(f"{failure} Its application may lack the present password until site has written it.")
    return secrets.written
