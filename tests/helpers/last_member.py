"""Lets the last member of a LocalPostgreSQL go on alone, as the playbook restore does."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.alone import restore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import STOP
from helpers.local_faults import break_data, restart
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_for


def go_on_alone(database: LocalPostgreSQL, *accept: str, give_up: Sequence[str] = ()) -> dict[str, Any]:
    return database.call(partial(restore, database=database.database), backup="", give_up=give_up, accept=accept)


def read_offer(database: LocalPostgreSQL, *accept: str, give_up: Sequence[str] = ()) -> str:
    """The ID that a person has to accept."""

    def read() -> list[str]:
        with pytest.raises(ModuleError, match="nothing was changed") as refusal:
            go_on_alone(database, *accept, give_up=give_up)
        return re.findall(r"\[(postgresql.alone=.*)\]", str(refusal.value))

    (offer,) = wait_for(read)
    return offer


def leave_one_that_starts(database: LocalPostgreSQL, damage: str) -> tuple[LocalCluster, list[LocalCluster]]:
    """Break the data of both replicas, and restart the primary. Returns it, and them."""
    last, *broken = database.await_healthy()
    for each in broken:
        break_data(database, each, damage)
        each.run("rm", str(STOP))
    restart(last.member)
    last.await_role("standby")
    return last, broken
