"""Provide fixtures with a PostgreSQL whose programs run as plain processes."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from helpers.disks import DEVICE
from helpers.local_changes import complete_entries
from helpers.local_faults import without_writers
from helpers.local_postgresql import LocalPostgreSQL, make_postgresql

SLOTS = [{"name": "reader", "database": "postgres", "plugin": "test_decoding"}, {"name": "barman"}]


@pytest.fixture
def quiet_machine(kept_postgresql: tuple[ExitStack, list[LocalPostgreSQL]]) -> Iterator[None]:
    """Pause the writers of the kept PostgreSQL, so that they take no processor time from another PostgreSQL."""
    with ExitStack() as stack:
        for each in kept_postgresql[1]:
            stack.enter_context(without_writers(each))
        yield


@pytest.fixture
def unstarted(tmp_path: Path, quiet_machine: None) -> Iterator[LocalPostgreSQL]:
    """Provide a new PostgreSQL of which only the coordinator runs."""
    with make_postgresql(tmp_path) as made:
        yield made


@pytest.fixture
def on_disks(tmp_path: Path, quiet_machine: None) -> Iterator[LocalPostgreSQL]:
    """Provide a new PostgreSQL that works, with volumes that can hang and lose power."""
    with make_postgresql(tmp_path, storage_class=DEVICE) as made:
        made.start()
        yield made


@pytest.fixture
def logical(tmp_path: Path, quiet_machine: None) -> Iterator[LocalPostgreSQL]:
    """Provide a new PostgreSQL that has the settings for the slots in ``SLOTS``, but none of these slots yet."""
    with make_postgresql(tmp_path, slots=complete_entries(slots=SLOTS)["slots"]) as made:
        made.start()
        yield made


@pytest.fixture(scope="session")
def kept_postgresql() -> Iterator[tuple[ExitStack, list[LocalPostgreSQL]]]:
    """Hold the PostgreSQL that the fixture ``database`` keeps between tests.

    The value is an ExitStack that stops this PostgreSQL, and a list. The list has the PostgreSQL while it is ready for
    the next test, and is empty otherwise.
    """
    with ExitStack() as stack:
        yield stack, []


@pytest.fixture
def database(
    kept_postgresql: tuple[ExitStack, list[LocalPostgreSQL]],
    tmp_path_factory: pytest.TempPathFactory,
    request: pytest.FixtureRequest,
) -> Iterator[LocalPostgreSQL]:
    """Provide a PostgreSQL whose members and coordinator work, and whose writers all write.

    A start takes as long as a test, so the next test gets the same PostgreSQL, unless this test has failed. After a
    test that has passed, the PostgreSQL must work again, and its coordinator must have no keys but Patroni's.
    """
    stack, kept = kept_postgresql
    if not kept:
        stack.close()
        new = stack.enter_context(make_postgresql(tmp_path_factory.mktemp("postgresql")))
        new.start()
        kept.append(new)
    used, failures = kept.pop(), request.session.testsfailed
    yield used
    if request.session.testsfailed == failures:
        used.etcd.await_members()
        used.await_healthy()
        used.await_writes()
        # Otherwise only the next test that restores etcd would fail, and only if the same worker runs it.
        assert _list_other_keys(used) == [], "the test has left keys in etcd"
        kept.append(used)


def _list_other_keys(database: LocalPostgreSQL) -> list[str]:
    """Return the keys in the coordinator that are not Patroni's.

    The read is serializable, so that it also works during an election.
    """
    keys = database.etcd.pods[0].etcdctl("get", "", "--prefix", "--keys-only", "--consistency=s").split()
    return [key for key in keys if not key.startswith(database.setup.prefix)]
