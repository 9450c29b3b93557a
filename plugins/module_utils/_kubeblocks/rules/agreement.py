# Private to this collection.
"""Decide whether something that data planes return may be written to other clusters.

People share data planes with others, and an attacker may control one of them. So one data plane alone never decides.
The functions are pure.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Version:
    """Describe one version of something that several data planes hold, and name those that hold it."""

    id: str  # the hash of the content, by which a person accepts this version
    content: Any
    contexts: tuple[str, ...]


def make_id(text: str) -> str:
    """Return the first 32 hexadecimal digits of the SHA-256 of a text.

    A person names this id to accept exactly this text. The id is so long that nobody can prepare two texts with the
    same id.
    """
    return hashlib.sha256(text.encode()).hexdigest()[:32]


def list_versions(contents: Mapping[str, Any]) -> list[Version]:
    """Group the contexts by their content, and return the versions with the most common version first.

    ``contents`` maps each context to what it holds, which must be serializable as JSON.
    """
    found: dict[str, list[str]] = {}
    for context, content in contents.items():
        found.setdefault(json.dumps(content, sort_keys=True), []).append(context)
    versions = [Version(make_id(text), json.loads(text), tuple(sorted(contexts))) for text, contexts in found.items()]
    return sorted(versions, key=lambda version: (-len(version.contexts), version.id))


def select_accepted(accept: Iterable[str], risk: str) -> set[str]:
    """Return the ids that a person has accepted for one risk, from entries of the form ``risk=ID``."""
    return {each.removeprefix(f"{risk}=") for each in accept if each.startswith(f"{risk}=")}


def choose_version(versions: Collection[Version], expected: int, accepted: Collection[str]) -> Version | None:
    """Return the version that a person has accepted, or else the version that most data planes hold.

    "Most" means at least two, and more than half of the ``expected`` number of data planes. ``accepted`` has ids of
    versions. Returns None if no version qualifies.
    """
    chosen = [version for version in versions if version.id in accepted]
    common = [each for each in versions if len(each.contexts) >= 2 and 2 * len(each.contexts) > expected]
    return next(iter(chosen or common), None)
