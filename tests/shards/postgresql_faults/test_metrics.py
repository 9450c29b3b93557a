"""What the guards tell Prometheus while writes stop without an error."""

from __future__ import annotations

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import GUARD_PORT
from helpers.local_faults import frozen_child
from helpers.local_postgresql import LocalPostgreSQL
from helpers.waiting import wait_until


def await_writable(database: LocalPostgreSQL, value: float) -> None:
    def list_lines() -> list[str]:
        url = f"https://127.0.0.1:{GUARD_PORT}/metrics"
        return [line for each in database.clusters for line in each.run("curl", "-sk", url).splitlines()]

    wait_until(lambda: list_lines().count(f"kubeblocks_postgresql_writable {value}") == len(database.clusters))


def test_receivers_that_hang_do_not_count(database: LocalPostgreSQL) -> None:
    _primary, one, other = database.await_healthy()
    await_writable(database, 1.0)
    with frozen_child(one.member, "walreceiver"), frozen_child(other.member, "walreceiver"):
        await_writable(database, 0.0)
    await_writable(database, 1.0)
