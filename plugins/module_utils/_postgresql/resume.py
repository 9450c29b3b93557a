# Private to this collection.
"""Gives a PostgreSQL a primary again after its etcd was restored, or created again."""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.wait import wait_until
from .._kubeblocks.credentials import Credentials
from .._kubeblocks.rules.agreement import select_accepted
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.quorum import quorum
from .._kubeblocks.store import Store
from .._module import Module
from .passwords import read_passwords
from .patroni import read_reports
from .rules.members import RESTORED, Report
from .rules.objects import get_setup
from .rules.resume import ALONE, NOBODY, choose_primary, make_hold, make_release
from .rules.settings import MEMBERS, POSTGRESQL

_SECONDS = 120.0  # for each step
_PAUSE = 2.0


def resume(module: Module, control: Client, cluster: Mapping[str, Any], store: Store) -> bool:
    """Returns whether something was changed. Each step depends on the keys in etcd, so it can be repeated."""
    database, setup = parse_database(cluster, POSTGRESQL), get_setup(cluster)
    clients, key = Contexts(module.params).clients(), f"{setup.prefix}config"
    user = Credentials(setup.scope, read_passwords(control, clients, database)["etcd"])
    settings = store.read(user, key)
    if RESTORED not in settings:
        return False
    reports = read_reports(clients, database)
    if len(reports) < quorum(MEMBERS) and not reports.keys() & select_accepted(module.params["accept"], ALONE):
        module.warn(_describe_pause(database, f"{len(reports)} of {MEMBERS} members respond"))
        return False
    if module.check_mode:
        return True
    clients = {context: clients[context] for context in map(database.get_context, reports)}
    # Members now start as replicas. This also takes back the choice of an interrupted run: that member may be lost.
    hold = make_hold(setup, is_paused=False).values
    store.write(user, hold, key, settings)
    primary = _await_choice(module, clients, database)
    if not primary:
        module.warn(_describe_pause(database, "no two members run with their data and reach the restored etcd"))
        return True
    store.write(user, make_release(setup, primary), f"{setup.prefix}leader", NOBODY)
    module.display(f"{database.key}: {primary} has the latest commits, and becomes the primary")

    def find_missing() -> list[str]:
        leads = any(each.is_primary and each.is_healthy for each in read_reports(clients, database).values())
        return [] if leads else [f"{primary} is not promoted yet"]

    if missing := wait_until(find_missing, _SECONDS, module.display, subject=database.key):
        raise ModuleError(f"{database.key}: {missing[0]} after {_SECONDS:g} s. Check its log, then run again.")
    store.write(user, {key: json.dumps(setup.settings)}, key, hold[key])
    return True


def hold_if_unknown(module: Module, control: Client, cluster: Mapping[str, Any], store: Store) -> bool:
    """In an empty etcd, the first member that comes would lead. Returns whether it was empty."""
    database, setup = parse_database(cluster, POSTGRESQL), get_setup(cluster)
    user = Credentials(setup.scope, read_passwords(control, Contexts(module.params).clients(), database)["etcd"])
    key = f"{setup.prefix}config"
    try:
        is_empty = not store.read(user, key)
    except ModuleError as problem:
        if "authentication failed" not in str(problem):
            raise
        return False  # so it is not new. site adds the user next
    if is_empty and not module.check_mode:
        store.write(user, make_hold(setup).values, key, "")
    return is_empty


def _await_choice(module: Module, clients: Mapping[str, Client], database: Database) -> str:
    samples: list[Mapping[str, Report]] = [{}]
    alone = select_accepted(module.params["accept"], ALONE)

    def find_missing() -> list[str]:
        samples.append(read_reports(clients, database))
        return [] if choose_primary(samples[-2], samples[-1], alone) else ["waiting for two members with their data"]

    wait_until(find_missing, _SECONDS, module.display, subject=database.key, pause=_PAUSE)
    return choose_primary(samples[-2], samples[-1], alone)


def _describe_pause(database: Database, reason: str) -> str:
    return (
        f"{database.key}: it stays without a primary, because {reason}. One alone may lack acknowledged commits. When "
        "another one is back, run failback if its cluster is marked, or else restore. If two are lost for good, add "
        f"{ALONE}=POD of the last one to restore_accept."
    )
