# Private to this collection.
"""Find out whose data is on a member's disk, from what a script in its Pod prints.

etcd writes its member ID and cluster ID into the beginning of each file of its write-ahead log (WAL). So the IDs are
known even if etcd cannot start, and they decide whether the data may be deleted. The functions are pure.
"""

from __future__ import annotations

import base64
import binascii
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass

from ...._kube.networks import is_url

_LENGTH_BYTES = 8
_LENGTH_MASK = (1 << 56) - 1  # the upper byte is the number of bytes after the record, up to the next multiple of 8
_METADATA = 1  # type of the record with the IDs
_VARINT, _BYTES = 0, 2  # types of fields in protocol buffers


@dataclass(frozen=True)
class Disk:
    """Describe the configuration and the data in the volume of one member."""

    peer_url: str  # the address at which the other members reach this member
    peers: Mapping[str, str]  # the peer URL, by Pod, of all members with which the addon starts etcd
    data_dir: str  # the folder of the data
    may_join: bool = False  # whether etcd would join the others with an empty disk
    member_id: str = ""  # the member ID in the data, or empty if there is no data
    cluster_id: str = ""  # the cluster ID in the data, or empty if there is no data


def parse_disk(text: str, pod: str) -> Disk | None:
    """Parse a member's configuration and the IDs of its data from the output of the script that reads its disk.

    ``text`` has lines ``key: value``: some of etcd's configuration, ``wal`` with the beginning of the latest WAL file
    in Base64, and ``end``. Without ``wal``, the disk is empty and its IDs are "". ``pod`` is the member's name. Returns
    None if something is missing or unknown, so that the disk is never taken for an empty one.

    While a Pod starts, its configuration is incomplete. When it is complete, ``initial-advertise-peer-urls`` and
    ``initial-cluster`` have the same address for the Pod.
    """
    lines = dict(line.partition(": ")[::2] for line in text.splitlines())
    if "end" not in lines or lines.get("wal-dir") or not lines.get("data-dir"):
        return None
    peer_url = lines.get("initial-advertise-peer-urls", "")
    peers = dict(entry.partition("=")[::2] for entry in lines.get("initial-cluster", "").split(","))
    may_join = "existing" in lines.get("initial-cluster-state", "")
    if peers.get(pod) != peer_url or not all(map(is_url, peers.values())):
        return None
    if "wal" not in lines:
        return Disk(peer_url, peers, lines["data-dir"], may_join)
    try:
        member_id, cluster_id = read_wal_identity(base64.b64decode(lines["wal"], validate=True))
    except ValueError, LookupError, binascii.Error:
        return None
    return Disk(peer_url, peers, lines["data-dir"], may_join, member_id, cluster_id)


def find_data(folders: Iterable[tuple[str, str]], cluster_id: str) -> list[str]:
    """Return the folders whose data belongs to the etcd with this cluster ID.

    ``folders`` has pairs of the beginning of a WAL file in Base64, and its folder. The names and times of the folders
    say nothing, because the clock of a node can be wrong.
    """
    found = []
    for wal, folder in folders:
        with suppress(ValueError, LookupError):  # not the log of an etcd
            if read_wal_identity(base64.b64decode(wal, validate=True))[1] == cluster_id:
                found.append(folder)
    return found


def read_wal_identity(data: bytes) -> tuple[str, str]:
    """Return the member ID and the cluster ID, as decimal numbers, from the beginning of a WAL file.

    Raises ValueError or LookupError if they are missing.
    """
    for record in _split_records(data):
        fields = _read_fields(record)
        content = fields.get(3)
        if fields.get(1) == _METADATA and isinstance(content, bytes):
            identity = _read_fields(content)
            return str(identity[1]), str(identity[2])
    raise ValueError("there is no record with the IDs")


def _split_records(data: bytes) -> Iterator[bytes]:
    """Yield the complete WAL records at the beginning of a WAL file, without their lengths and padding."""
    position = 0
    while position + _LENGTH_BYTES <= len(data):
        field = int.from_bytes(data[position : position + _LENGTH_BYTES], "little")
        length = field & _LENGTH_MASK
        padding = (field >> 56) & 0x7
        position += _LENGTH_BYTES
        if not length or position + length > len(data):
            return
        yield data[position : position + length]
        position += length + padding


def _read_fields(data: bytes) -> dict[int, int | bytes]:
    """Decode a message of protocol buffers, and return its values by field number.

    Raises ValueError or LookupError unless the message has only numbers and bytes.
    """
    fields: dict[int, int | bytes] = {}
    position = 0
    while position < len(data):
        key, position = _read_varint(data, position)
        value, position = _read_varint(data, position)
        if key & 0x7 == _BYTES:
            fields[key >> 3] = data[position : position + value]
            position += value
        elif key & 0x7 == _VARINT:
            fields[key >> 3] = value
        else:
            raise ValueError(f"unexpected type of field {key >> 3}")
    return fields


def _read_varint(data: bytes, position: int) -> tuple[int, int]:
    """Decode the varint of protocol buffers at a position, and return its value and the position after it."""
    value = shift = 0
    while True:
        byte = data[position]
        position += 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, position
        shift += 7
