# Private to this collection.
"""Format tables and values for people to read, and hide the secrets in them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

# Bearer tokens, keys and passwords in URLs never belong in a result, wherever they come from.
_SECRET_PATTERN = re.compile(
    r"eyJ[\w-]{10,}\.[\w-]{10,}\.[\w-]{10,}|LS0tLS1CRUdJTi[\w+/=]+|"
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----[^-]*-----END [A-Z ]*KEY-----|"
    r"(?<=//)[^/\s@\"']+:[^/\s@\"']+(?=@)"
)
MIN_SECRET = 6  # characters; shorter values are words such as "true"
SECRETS: set[str] = set()  # see remember_secrets
_MIN_TOKEN = 16  # characters; a shorter secret could also be a part of a name or a path
_MAX_CELL, _MAX_LINE = 60, 300  # characters
DAY = 86400  # seconds


def shorten_list(names: Sequence[str], shown: int = 3) -> str:
    """Join the first ``shown`` names and say how many more there are, such as ``a, b, c and 2 more``."""
    return ", ".join(names[:shown]) + (f" and {len(names) - shown} more" if len(names) > shown else "")


def describe_end(seconds_left: float) -> str:
    """Say when something expires, such as ``expires in 2.0 days`` or ``expired 5 minutes ago``."""
    text = describe_duration(abs(seconds_left))
    return f"expired {text} ago" if seconds_left <= 0 else f"expires in {text}"


def describe_duration(seconds: float) -> str:
    """Format seconds as days, hours or minutes, such as ``1.5 days`` or ``3 minutes``.

    Days and hours have one decimal place. Less than an hour is rounded to whole minutes, which can be ``0 minutes``.
    """
    if seconds >= DAY:
        return f"{seconds / DAY:.1f} days"
    if seconds >= 3600:
        return f"{seconds / 3600:.1f} hours"
    return "1 minute" if round(seconds / 60) == 1 else f"{seconds / 60:.0f} minutes"


def format_table(rows: Sequence[Sequence[str]], columns: int = 0) -> list[str]:
    """Return a line of text for each row, with the cells aligned on the left and two spaces between the columns.

    All rows must have equally many cells, and no header is added. ``columns`` is the greatest length of a line in
    characters, or 0 for no limit. To fit that length, the middle of the widest cells is replaced by an ellipsis.
    """
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    while 0 < columns < sum(widths) + 2 * (len(widths) - 1):
        widths[widths.index(max(widths))] -= 1
    return ["  ".join(_fit(cell, width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def _fit(cell: str, width: int) -> str:
    """Pad a cell to this width, or replace its middle by an ellipsis if it is too long."""
    end = width // 3  # names often differ only there
    return cell.ljust(width) if len(cell) <= width else f"{cell[: width - end - 1]}…{cell[len(cell) - end :]}"


def shorten(cell: str) -> str:
    """Return a text, such as an error, as one line of at most 60 characters without secrets, for a cell of a table.

    A longer text loses its end, and ends with an ellipsis.
    """
    cell = " ".join(hide_secrets(cell, SECRETS).split())  # nobody would recognize half a secret later
    return cell if len(cell) <= _MAX_CELL else f"{cell[: _MAX_CELL - 1]}…"


def make_line(text: str) -> str:
    """Turn the output of a program in a Pod into one line for a message.

    The line has at most 300 characters, and neither secrets nor control characters.
    """
    line = " ".join(hide_secrets(text, SECRETS).split())
    return "".join(filter(str.isprintable, line[:_MAX_LINE]))


def remember_secrets(values: Iterable[str]) -> None:
    """Remember tokens and passwords that this process uses, so that they are hidden in output and results.

    They may have any form, and the errors of libraries contain them. Values with fewer than six characters are ignored.
    """
    SECRETS.update(value for value in values if len(value) >= MIN_SECRET)


def hide_result_secrets(result: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of a module's result in which tokens, private keys and the remembered secrets are hidden.

    Unless the result has ``failed``, remembered secrets with fewer than 16 characters are only hidden in ``warnings``,
    ``problems`` and ``table``. They could be part of a name or a path that later tasks use.
    """
    known = {text for text in SECRETS.copy() if result.get("failed") or len(text) >= _MIN_TOKEN}
    texts = ("warnings", "problems", "table")
    return {key: hide_secrets(value, SECRETS if key in texts else known) for key, value in result.items()}


def hide_secrets(value: Any, values: Any = None) -> Any:
    """Return ``value`` with tokens, private keys, passwords in URLs and the strings in ``values`` hidden.

    Both arguments may be nested in lists and dictionaries. Each secret is replaced by ``*** hidden ***``, but not in
    the keys of a dictionary. Strings in ``values`` with fewer than six characters are ignored.
    """
    if isinstance(value, str):
        value = str(value)  # Ansible cannot return the member of an enum
        for text in sorted(_list_strings(values), key=len, reverse=True):
            value = value.replace(text, "*** hidden ***")
        return _SECRET_PATTERN.sub("*** hidden ***", value)
    if isinstance(value, dict):
        return {key: hide_secrets(entry, values) for key, entry in value.items()}
    if isinstance(value, (list, tuple)):
        return [hide_secrets(entry, values) for entry in value]
    return value


def _list_strings(values: Any) -> Iterator[str]:
    """Yield each string of at least six characters in ``values``, which may be nested in dictionaries, lists and sets.

    The keys of a dictionary, tuples and all other types are skipped.
    """
    if isinstance(values, str) and len(values) >= MIN_SECRET:
        yield values
    elif isinstance(values, (dict, list, set)):
        entries = values.values() if isinstance(values, dict) else values.copy()  # other threads may add some
        for entry in entries:
            yield from _list_strings(entry)


def format_size(size: int) -> str:
    """Format a number of bytes in GiB, or in MiB if it is below one GiB, such as ``1.5 GiB``."""
    return f"{size / 2**30:.1f} GiB" if size >= 2**30 else f"{size / 2**20:.1f} MiB"
