"""Check which processes the guard ends when they keep PostgreSQL from stopping."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.access import serves_a_user


@pytest.mark.parametrize(
    "title",
    [
        "app shop 10.0.0.7(41234) DO",
        "app shop fd00::7(41234) idle in transaction",
        "walsender debezium shop 10.0.0.7(41234) START_REPLICATION",
        "walsender barman 10.0.0.7(41234) streaming 0/3000148",
        "walsender replicator2 10.0.0.7(41234) streaming 0/3000148",
        "walsender postgres [local] START_REPLICATION",
        "autovacuum worker shop",
        "logical replication apply worker for subscription 16390",
        # These come from roles and SQL databases with names that were chosen to deceive.
        "walsender replicator x(1) 10.0.0.7(41234) streaming 0/3000148",
        "walsender replicator x(1) streaming 10.0.0.7(41234)",
        "walsender replicator 10.0.0.7(41234) SELECT",
        "checkpointer \n 10.0.0.7(41234) SELECT",
    ],
)
def test_processes_of_users_are_ended(title: str) -> None:
    assert serves_a_user(f"postgres: db-1: {title}\0")


@pytest.mark.parametrize(
    "title",
    [
        "walsender replicator 10.0.0.7(41234) streaming 0/3000148",
        "walsender replicator fd00::7(41234) streaming 1A/F000148   ",
        "walsender replicator 10.0.0.7(41234) START_REPLICATION",
        "checkpointer performing shutdown checkpoint",
        "io worker 0",
        "autovacuum launcher",
        "logical replication launcher",
        "walreceiver streaming 0/3000148",
        "archiver last was 000000010000000000000002",
    ],
)
def test_senders_of_the_members_and_background_processes_stay(title: str) -> None:
    assert not serves_a_user(f"postgres: db-1: {title}\0")
