"""Check which processes the guard ends when they keep PostgreSQL from stopping."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.access import is_client_sender


@pytest.mark.parametrize(
    ("title", "expected"),
    [
        ("walsender debezium shop 10.0.0.7(41234) START_REPLICATION", True),
        ("walsender barman 10.0.0.7(41234) streaming 0/3000148", True),
        ("walsender replicator2 10.0.0.7(41234) streaming 0/3000148", True),
        ("walsender postgres [local] START_REPLICATION", True),
        ("walsender replicator 10.0.0.7(41234) streaming 0/3000148", False),
        ("walsender replicator fd00::7(41234) streaming 0/3000148", False),
        ("checkpointer shutdown immediate", False),
        ("walreceiver streaming 0/3000148", False),
        ("archiver last was 000000010000000000000002", False),
    ],
)
def test_senders_of_the_members_stay(title: str, expected: bool) -> None:
    assert is_client_sender(f"postgres: db-1: {title}\0") == expected
