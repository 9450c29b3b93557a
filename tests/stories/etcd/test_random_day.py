"""Test on real etcds that the checks of a random day notice different histories and lost writes."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.testbed import read_hashes
from helpers.etcd_clients import Writer, etcdctl
from helpers.local_etcd import LocalEtcd
from helpers.waiting import wait_until


@pytest.fixture
def addresses(tmp_path: Path) -> Iterator[list[str]]:
    """Start two separate etcds with one member each, and provide their client addresses as ``HOST:PORT``.

    They are separate so that their data can differ.
    """
    etcds = []
    for name in ("one", "other"):
        (tmp_path / name).mkdir()
        etcds.append(LocalEtcd(tmp_path / name, 1))
    try:
        for etcd in etcds:
            etcd.start_members()
        yield [f"127.0.0.1:{etcd.clients[0]}" for etcd in etcds]
    finally:
        for etcd in etcds:
            etcd.stop()


def test_different_histories_have_different_hashes(addresses: list[str]) -> None:
    for address in addresses:
        etcdctl(address, "put", "key", "value")
    assert len({*read_hashes(addresses)}) == 1
    etcdctl(addresses[0], "put", "key", "this")
    with pytest.raises(AssertionError, match="future revision"):
        read_hashes(addresses)  # the other one has not caught up
    etcdctl(addresses[1], "put", "key", "that")
    hashes = read_hashes(addresses)
    assert len({*hashes}) == 2 and {compacted for _, compacted in hashes} == {-1}


def test_writer_finds_lost_writes_while_it_writes(addresses: list[str]) -> None:
    """Check that a Writer finds a lost write while it is still writing.

    The Writer must also continue through the second endpoint, because the first one does not respond.
    """
    with Writer(f"127.0.0.1:1,{addresses[0]}", "day/", 0.0) as writer:
        wait_until(lambda: len(writer.acknowledged) > 200, "200 writes")
        assert writer.find_lost(addresses[0]) == []
        first = etcdctl(addresses[0], "get", "day/", "--prefix", "--keys-only", "--limit=1").strip()
        etcdctl(addresses[0], "del", first)
        assert writer.find_lost(addresses[0]) == [0]
