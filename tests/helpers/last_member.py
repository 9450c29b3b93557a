"""Let the last member of a ``LocalPostgreSQL`` go on alone, as the playbook restore does."""

import re
from collections.abc import Sequence
from functools import partial
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import STOP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.alone import restore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.operations import RestoreSpec
from helpers.local_faults import break_data, restart
from helpers.local_postgresql import LocalCluster, LocalPostgreSQL
from helpers.waiting import wait_for


def go_on_alone(database: LocalPostgreSQL, *accept: str, give_up: Sequence[str] = ()) -> dict[str, Any]:
    """Let the last member go on alone as restore does, and return the result of the module database_restore.

    ``accept`` has the ids of accepted risks, and ``give_up`` the members to give up. Raises ModuleError if the step is
    refused or fails.
    """
    return database.call(
        partial(restore, database=database.database), RestoreSpec, backup="", give_up=give_up, accept=accept
    )


def read_offer(database: LocalPostgreSQL, *accept: str, give_up: Sequence[str] = ()) -> str:
    """Return the id ``postgresql.alone=…`` that a person has to accept to let the last member go on alone.

    Repeats ``go_on_alone`` until its refusal has such an id. Fails if it is not refused.
    """

    def read() -> list[str]:
        with pytest.raises(ModuleError, match="nothing was changed") as refusal:
            go_on_alone(database, *accept, give_up=give_up)
        return re.findall(r"\[(postgresql.alone=.*)\]", str(refusal.value))

    (offer,) = wait_for(read)
    return offer


def leave_one_that_starts(database: LocalPostgreSQL, damage: str) -> tuple[LocalCluster, list[LocalCluster]]:
    """Break the data of both replicas, and restart the primary, which then runs as a standby.

    ``damage`` is the shell command that breaks the data. Returns the cluster of the former primary, and the clusters of
    the two broken members.
    """
    last, *broken = database.await_healthy()
    for each in broken:
        break_data(database, each, damage)
        each.run("rm", str(STOP))
    restart(last.member)
    last.await_role("standby")
    return last, broken
