"""Remove or change each condition of the most dangerous rules in turn, and check that the named test then fails.

The changes are in the folder mutations. They quote the source, so a renamed variable breaks them. That price is only
paid for rules that delete data (objects, volumes, data of members, backups) or choose a leader or survivor.
"""

from pathlib import Path
from typing import Any

import pytest

from helpers.mutations import is_detected, load_module

MUTATIONS = [
    (*target, mutation)
    for path in sorted((Path(__file__).parent / "mutations").glob("*.py"))
    for target, mutations in load_module(str(path), path.stem).MUTATIONS.items()
    for mutation in mutations
]


@pytest.mark.parametrize(
    ("file", "tests", "test", "mutation"),
    MUTATIONS,
    ids=[f"{file}: {old.strip()} -> {new.strip() or 'nothing'}" for file, _, _, (old, new, _) in MUTATIONS],
)
def test_mutation_is_detected(
    file: str, tests: str, test: str, mutation: tuple[str, str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert is_detected(file, tests, test, mutation, monkeypatch)
