# Private to this collection.
"""The passwords of this collection's own accounts, from a mounted Secret.

While one is changed, the Secret has the old and the new one. So each program works before and after its server has
got the new one, and at whichever step a run is killed.
"""

from __future__ import annotations

from collections.abc import Callable

from .places import OTHER, PASSWORDS

_chosen: dict[str, str] = {}


def list_passwords(account: str) -> list[str]:
    """The present one first."""
    texts = [(PASSWORDS / name).read_text(encoding="utf-8") for name in (account, account + OTHER)]
    return [text for text in texts if text]


def get_password(account: str) -> str:
    """The one that its server has last accepted from this process, or else the present one."""
    passwords = list_passwords(account)
    return _chosen[account] if _chosen.get(account) in passwords else passwords[0]


def choose_password(account: str, is_accepted: Callable[[str], bool]) -> None:
    """For ``get_password``. The server is only asked if there are two."""
    passwords, last = list_passwords(account), get_password(account)
    if len(passwords) > 1:
        _chosen[account] = next(filter(is_accepted, sorted(passwords, key=last.__ne__)), last)
