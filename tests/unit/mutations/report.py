"""Mutations of report: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_report.py", "test_report.py", "test_text_of_a_finding"): [
        ("self.impact[0].upper() + self.impact[1:]", "self.impact", None),
    ],
    ("_report.py", "_failover/rules/test_mark_risks.py", "test_all_sets_of_accepted_risks"): [
        ("each.acceptable and ", "", None),
        ("each.id in accepted", "False", None),
        ("each.id in accepted", "accepted", None),
    ],
    ("_report.py", "_failover/rules/test_mark_risks.py", "test_text_instead_of_a_list"): [
        ("accepted = set(accept)", "accepted = accept", None),
    ],
    ("_report.py", "_failover/rules/test_mark_model.py", "test_data_planes"): [
        ("each.id in accepted", "len(accepted) > 1", (2, "failure")),
    ],
}
