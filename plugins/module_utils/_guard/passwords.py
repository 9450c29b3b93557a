# Private to this collection.
"""Read the passwords of this collection's own accounts from a mounted Secret.

While a password is being changed, the Secret has both the old and the new password. So each program works before and
after its server has got the new password, and at whichever step a run is killed.
"""

from __future__ import annotations

from collections.abc import Callable

from .places import OTHER, PASSWORDS

_chosen: dict[str, str] = {}


def list_passwords(account: str) -> list[str]:
    """Return the present password of an account, and after it the other one while a change is in progress."""
    texts = [(PASSWORDS / name).read_text(encoding="utf-8") for name in (account, account + OTHER)]
    return [text for text in texts if text]


def get_password(account: str) -> str:
    """Return the account's password that ``choose_password`` has last chosen, or else its present password."""
    passwords = list_passwords(account)
    return _chosen[account] if _chosen.get(account) in passwords else passwords[0]


def choose_password(account: str, is_accepted: Callable[[str], bool]) -> None:
    """Find out which of an account's passwords its server accepts, and remember that for ``get_password``.

    ``is_accepted`` tries one password, and is only called if the account has two. If the server accepts neither, the
    last choice stays.
    """
    passwords = list_passwords(account)
    last = get_password(account)
    if len(passwords) > 1:
        _chosen[account] = next(filter(is_accepted, sorted(passwords, key=last.__ne__)), last)
