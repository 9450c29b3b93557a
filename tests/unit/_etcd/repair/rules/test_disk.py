"""Test how the IDs in the data of a member are read from the first bytes of a WAL file.

tests/etcd/test_repair.py reads real WAL files.
"""

import base64
from dataclasses import replace

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.repair.rules.disk import (
    Disk,
    find_data,
    parse_disk,
)

MEMBER, CLUSTER = 9372538179322589801, 17237436991929493444
CONFIGURATION = """\
initial-advertise-peer-urls: http://a:2380
initial-cluster: etcd-0=http://a:2380,etcd-1=http://b:2380
data-dir: /data/default.etcd
"""
EMPTY = Disk("http://a:2380", {"etcd-0": "http://a:2380", "etcd-1": "http://b:2380"}, "/data/default.etcd")


def encode_number(value: int) -> bytes:
    """Return a number as a varint of Protocol Buffers."""
    encoded = b""
    while value >= 0x80:
        encoded += bytes([value & 0x7F | 0x80])
        value >>= 7
    return encoded + bytes([value])


def encode_record(kind: int, data: bytes = b"") -> bytes:
    """Return a WAL record as etcd writes it: its length, its content, and zeros up to a multiple of eight bytes."""
    record = b"\x08" + encode_number(kind) + b"\x10" + encode_number(5)
    record += b"\x1a" + encode_number(len(data)) + data if data else b""
    padding = -len(record) % 8
    length = len(record) | (0x80 | padding) << 56 if padding else len(record)
    return length.to_bytes(8, "little") + record + bytes(padding)


IDENTITY = b"\x08" + encode_number(MEMBER) + b"\x10" + encode_number(CLUSTER)
WAL = encode_record(4) + encode_record(1, IDENTITY) + encode_record(5, b"\x08\x00") + bytes(64)


def make_output(wal: bytes | None, end: str = "end: yes\n", more: str = "") -> str:
    """Return what the script that inspects a member's disk would print.

    ``wal`` is the beginning of the WAL file, or None if there is none. ``more`` has additional lines of the
    configuration, and ``end`` is the line that shows that the output is complete.
    """
    return CONFIGURATION + more + (f"wal: {base64.b64encode(wal).decode()}\n" if wal is not None else "") + end


def test_data() -> None:
    disk = parse_disk(make_output(WAL), "etcd-0")
    assert disk == replace(EMPTY, member_id=str(MEMBER), cluster_id=str(CLUSTER))


def test_empty_disk() -> None:
    assert parse_disk(make_output(None), "etcd-0") == EMPTY


# An unknown disk must never look like an empty one.
UNKNOWN = {
    "cut off": make_output(None, end=""),
    "no configuration": "end: yes\n",
    "no data folder": make_output(None).replace("data-dir", "name"),
    "the log is elsewhere": make_output(None, more="wal-dir: /wal\n"),
    "an empty file": make_output(b""),
    "zeros": make_output(bytes(1024)),
    "cut off before the IDs": make_output(WAL[:30]),
    "only other records": make_output(encode_record(5, b"\x08\x07\x10\x08")),
    "another format": make_output(b"\x10" + bytes(7) + b"\xff" * 16),
    "no base64": make_output(None, end="wal: ???\nend: yes\n"),
}


@pytest.mark.parametrize(("state", "expected"), [("'new'", False), ("existing", True)])
def test_empty_start(state: str, expected: bool) -> None:
    disk = parse_disk(make_output(None, more=f"initial-cluster-state: {state}\n"), "etcd-0")
    assert disk == replace(EMPTY, may_join=expected)


def test_incomplete_configuration() -> None:
    """Check that a disk counts as unknown while the configuration does not have the member's own address.

    The start script has then copied the template, and not set all addresses yet.
    """
    assert parse_disk(make_output(None), "etcd-1") is None
    assert parse_disk(make_output(None), "etcd-2") is None


@pytest.mark.parametrize("name", UNKNOWN)
def test_unknown_disks(name: str) -> None:
    assert parse_disk(UNKNOWN[name], "etcd-0") is None


def test_earlier_data_is_found_by_its_id() -> None:
    """Check that a folder with earlier data is chosen by its cluster ID, and not by the time in its name.

    The clock of the node may have been wrong when the newer folder got its name.
    """
    other = encode_record(1, b"\x08" + encode_number(MEMBER) + b"\x10" + encode_number(CLUSTER + 1))
    wals = {"before-2000": WAL, "before-2026": other, "before-2027": b"no log", "before-2028": b""}
    folders = [(base64.b64encode(wal).decode(), folder) for folder, wal in wals.items()]
    assert find_data(folders, str(CLUSTER)) == ["before-2000"]
    assert find_data([("not base64", "x")], str(CLUSTER)) == []
