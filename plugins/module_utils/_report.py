# Private to this collection.
"""Findings and tables for people to read, without secrets."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import asdict, dataclass
from typing import Any, ClassVar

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
FAIL, WARN, INFO = "fail", "warn", "info"
DAY = 86400  # seconds


@dataclass(frozen=True)
class Finding:
    """Something that was observed in a context, its impact, and how to fix it. Users accept it by its ``id``."""

    id: str
    context: str
    message: str
    impact: str
    remediation: str
    severity: str = FAIL
    acceptable: ClassVar[bool] = True

    def as_dict(self) -> dict[str, Any]:
        return {**asdict(self), "acceptable": self.acceptable}

    def __str__(self) -> str:
        impact = self.impact[0].upper() + self.impact[1:]
        message = self.message if self.message.endswith("?") else f"{self.message}."
        return f"{self.context}: {message} {impact}. {self.remediation}. [{self.id}]"


class FatalFinding(Finding):
    """Nobody may accept it: the run would write to the wrong cluster or to none, or write something unreadable."""

    acceptable = False


def select_blocking(findings: Iterable[Finding], accept: Iterable[str]) -> list[Finding]:
    """The findings that stop a run: each ``fail`` that was not accepted, or that nobody may accept."""
    accepted = set(accept)  # `accept` could be a string, which would match substrings
    return [each for each in findings if each.severity == FAIL and not (each.acceptable and each.id in accepted)]


def shorten_list(names: Sequence[str], shown: int = 3) -> str:
    """The first few names, and how many more there are."""
    return ", ".join(names[:shown]) + (f" and {len(names) - shown} more" if len(names) > shown else "")


def describe_end(seconds_left: float) -> str:
    text = describe_duration(abs(seconds_left))
    return f"expired {text} ago" if seconds_left <= 0 else f"expires in {text}"


def describe_duration(seconds: float) -> str:
    if seconds >= DAY:
        return f"{seconds / DAY:.1f} days"
    if seconds >= 3600:
        return f"{seconds / 3600:.1f} hours"
    return "1 minute" if round(seconds / 60) == 1 else f"{seconds / 60:.0f} minutes"


def format_table(rows: Sequence[Sequence[str]], columns: int = 0) -> list[str]:
    """Rows of equal length as lines of text, with aligned columns. With ``columns``, the widest cells lose their
    middle."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    while 0 < columns < sum(widths) + 2 * (len(widths) - 1):
        widths[widths.index(max(widths))] -= 1
    return ["  ".join(_fit(cell, width) for cell, width in zip(row, widths, strict=True)).rstrip() for row in rows]


def _fit(cell: str, width: int) -> str:
    end = width // 3  # names often differ only there
    return cell.ljust(width) if len(cell) <= width else f"{cell[: width - end - 1]}…{cell[len(cell) - end :]}"


def shorten(cell: str) -> str:
    """An error for a cell of a table, which must not stretch it."""
    cell = " ".join(hide_secrets(cell, SECRETS).split())  # nobody would recognize half a secret later
    return cell if len(cell) <= _MAX_CELL else f"{cell[: _MAX_CELL - 1]}…"


def make_line(text: str) -> str:
    """What a program in a Pod has printed, for a message: a short line without control characters."""
    line = " ".join(hide_secrets(text, SECRETS).split())
    return "".join(filter(str.isprintable, line[:_MAX_LINE]))


def remember_secrets(values: Iterable[str]) -> None:
    """Tokens and passwords that this process uses. They may have any form, and errors of libraries contain them."""
    SECRETS.update(value for value in values if len(value) >= MIN_SECRET)


def hide_result_secrets(result: dict[str, Any]) -> dict[str, Any]:
    """The result of a module without secrets. One that succeeds can report errors too, but later tasks use its names
    and paths."""
    known = {text for text in SECRETS.copy() if result.get("failed") or len(text) >= _MIN_TOKEN}
    texts = ("warnings", "problems", "table")
    return {key: hide_secrets(value, SECRETS if key in texts else known) for key, value in result.items()}


def hide_secrets(value: Any, values: Any = None) -> Any:
    """The same without tokens, keys and passwords in URLs, and without the strings in ``values``."""
    if isinstance(value, str):
        for text in sorted(_list_strings(values), key=len, reverse=True):
            value = value.replace(text, "*** hidden ***")
        return _SECRET_PATTERN.sub("*** hidden ***", value)
    if isinstance(value, dict):
        return {key: hide_secrets(entry, values) for key, entry in value.items()}
    if isinstance(value, (list, tuple)):
        return [hide_secrets(entry, values) for entry in value]
    return value


def _list_strings(values: Any) -> Iterator[str]:
    """The strings in nested values that may be secrets."""
    if isinstance(values, str) and len(values) >= MIN_SECRET:
        yield values
    elif isinstance(values, (dict, list, set)):
        for entry in values.values() if isinstance(values, dict) else values.copy():  # other threads may add some
            yield from _list_strings(entry)


def format_size(size: int) -> str:
    return f"{size / 2**30:.1f} GiB" if size >= 2**30 else f"{size / 2**20:.1f} MiB"
