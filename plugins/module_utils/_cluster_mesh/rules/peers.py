# Private to this collection.
"""Take disconnected clusters out of Cilium's list of peers, in a way that lets their entries be restored.

Cilium keeps the list in Secrets, with an entry under the name of each peer, and the peer's files as ``name.suffix``.
The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

Entries = Mapping[str, str]


def split_peers(
    current: Entries, kept: Entries, disconnected: Collection[str], members: Collection[str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the new data of a Secret with Cilium's peers, and the entries of disconnected peers to keep for later.

    ``current`` is the data of the Secret, and ``kept`` are the entries that were set aside earlier. A kept entry is
    restored if its cluster is among ``members`` and is no longer ``disconnected``. A current entry replaces a kept one.
    """
    entries = {**{key: value for key, value in kept.items() if _belongs_to(key, members)}, **current}
    removed = {key: value for key, value in entries.items() if _belongs_to(key, disconnected)}
    return {key: value for key, value in entries.items() if key not in removed}, removed


def _belongs_to(key: str, peers: Collection[str]) -> bool:
    """Return whether a key in the list of peers is the entry or one of the TLS files of one of these peers."""
    return key in peers or any(key.startswith(f"{peer}.etcd-client") for peer in peers)
