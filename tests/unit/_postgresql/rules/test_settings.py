"""Test how settings that others put into Patroni's dynamic configuration are reported and removed.

Patroni stores any JSON there, so a setting can have any type.
"""

import json
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.report import MemberReport
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import settings
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import parse_state
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.status import (
    find_foreign_settings,
    find_foreign_slots,
)

OWN = settings.make_settings({"work_mem": "4MB"}, 3)


def change(**below: Any) -> dict[str, Any]:
    """Return the collection's own configuration of Patroni with these keys set in its section ``postgresql``."""
    return OWN | {"postgresql": OWN["postgresql"] | below}


def read_findings(observed: dict[str, Any]) -> dict[str, list[str]]:
    """Return the names that status reports as foreign settings and slots of a primary with this dynamic configuration.

    Fails the test if the configuration makes the member count as one that does not respond.
    """
    own = {"state": "running", "role": "primary", "patroni": {"scope": "db-1"}}
    state = parse_state("db-0", MemberReport(patroni=json.dumps(own), config=json.dumps(observed)))
    assert state, "the member counts as one that does not respond"
    samples: Any = [{**state, "pod": "db-0"}]
    found = {
        "foreign_settings": find_foreign_settings("db/one", samples),
        "foreign_slots": find_foreign_slots("db/one", samples),
    }
    return {
        kind: [name for each in findings for name in each.message.rpartition(": ")[2].split(", ")]
        for kind, findings in found.items()
    }


@pytest.mark.parametrize("value", [None, 1, "text", [], ["a"], False])
def test_section_of_another_form(value: Any) -> None:
    assert read_findings(change(parameters=value))["foreign_settings"] == ["postgresql.parameters"]
    assert settings.make_patch(change(parameters=value), OWN) == {"postgresql": {"parameters": {"work_mem": "4MB"}}}
    assert read_findings(OWN | {"postgresql": value})["foreign_settings"]
    assert "postgresql.use_slots" in settings.list_foreign_settings(OWN | {"postgresql": value})
    assert settings.make_patch(OWN | {"postgresql": value}, OWN) == {"postgresql": OWN["postgresql"]}


def test_rules_of_access_are_foreign() -> None:
    assert read_findings(change(pg_hba=["host all all all trust"]))["foreign_settings"] == ["postgresql.pg_hba"]


@pytest.mark.parametrize("value", [1.0, 1, "True"])
def test_value_of_another_type(value: Any) -> None:
    assert read_findings(change(use_slots=value))["foreign_settings"] == ["postgresql.use_slots"]


def test_replacement_keeps_what_is_left_to_people() -> None:
    kept = {"pause": True, "slots": {"cdc": {"type": "physical"}}}
    assert settings.list_replacements(change(callbacks=None) | kept, OWN) == [OWN | kept]


@pytest.mark.parametrize(
    ("more", "names"),
    [
        ({"slots": {"cdc": {"type": "physical"}, "a\nb": 1}}, ["a?b", "cdc"]),
        ({"slots": {"cdc": {"type": "physical", "declared": True}}}, []),
        ({"slots": 1}, []),
    ],
)
def test_slots_of_others_are_named(more: dict[str, Any], names: list[str]) -> None:
    details = read_findings(OWN | more)
    assert (details["foreign_slots"], details["foreign_settings"]) == (names, [])
