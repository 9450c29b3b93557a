# Private to this collection.
"""Decides whether something that data planes return may be written to other clusters. Pure functions.

People share data planes with others, and one of them may be broken into. So one data plane alone never decides.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Version:
    """One of the versions that data planes have of the same thing. ``id``: with which a person accepts it."""

    id: str
    content: Any
    contexts: tuple[str, ...]


def make_id(text: str) -> str:
    """With which a person accepts exactly this. So long that nobody can prepare two texts with the same one."""
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def list_versions(contents: Mapping[str, Any]) -> list[Version]:
    """The different versions, the most common one first. ``contents``: context → what it has."""
    found: dict[str, list[str]] = {}
    for context, content in contents.items():
        found.setdefault(json.dumps(content, sort_keys=True), []).append(context)
    versions = [Version(make_id(text), json.loads(text), tuple(sorted(contexts))) for text, contexts in found.items()]
    return sorted(versions, key=lambda version: (-len(version.contexts), version.id))


def select_accepted(accept: Iterable[str], risk: str) -> set[str]:
    """The IDs of the versions that a person has accepted, as ``risk=ID``."""
    return {each.removeprefix(f"{risk}=") for each in accept if each.startswith(f"{risk}=")}


def choose_version(versions: Collection[Version], expected: int, accepted: Collection[str]) -> Version | None:
    """The version that a person has accepted, or that most data planes have: at least two, and more than half of the
    ``expected`` ones. None if there is neither."""
    chosen = [version for version in versions if version.id in accepted]
    common = [each for each in versions if len(each.contexts) >= 2 and 2 * len(each.contexts) > expected]
    return next(iter(chosen or common), None)
