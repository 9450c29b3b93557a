"""Test that the report of a member is checked where it enters, and can be read by other releases."""

import json
from dataclasses import fields
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.report import (
    VERSION,
    MemberReport,
    VersionError,
    format_report,
    read_report,
)


def make_output(**values: Any) -> str:
    """Return the output of a member whose report has these fields, and by default the present version."""
    return f"report {json.dumps({'version': VERSION, **values})}\n"


@pytest.mark.parametrize("separator", ["\n", "\x85", "\u2028", "\u2029"])
def test_name_of_a_database_cannot_add_a_report(separator: str) -> None:
    report = MemberReport("db-0", answers={"server": f"a{separator}{make_output(is_held=True)}"}, open_ports=[5432])
    assert read_report(f"WARNING: of a library\n{format_report(report)}\nanother one\n") == report


def test_unknown_fields_are_passed_over_and_missing_ones_have_defaults() -> None:
    assert read_report(make_output(name="db-0", of_a_later_release=[1])) == MemberReport("db-0")


@pytest.mark.parametrize("name", [field.name for field in fields(MemberReport)])
@pytest.mark.parametrize("value", [None, 1.5, [None], {"a": None}, [[]]])
def test_field_of_another_type_makes_the_report_invalid(name: str, value: object) -> None:
    assert read_report(make_output(**{name: value})) is None


@pytest.mark.parametrize(
    "output", ["", "report", "report {", "report []", "report {}", "report " + 10**5 * "["], ids=len
)
def test_output_without_a_report(output: str) -> None:
    assert read_report(output) is None


def test_other_version_is_not_guessed_at() -> None:
    with pytest.raises(VersionError):
        read_report(make_output(version=VERSION + 1))


def test_report_does_not_show_its_secrets() -> None:
    assert "s3cret" not in repr(MemberReport("db-0", config="s3cret", answers={"roles": "s3cret"}))
