"""Mutations of the choice of a primary: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

_RESUME = ("_postgresql/rules/resume.py", "_postgresql/rules/test_resume.py")
MUTATIONS: Mutations = {
    (*_RESUME, "test_chosen_member_has_all_acknowledged_commits"): [
        ("(each.timeline, each.position)", "each.position", None),
        ("(each.timeline, each.position)", "each.timeline", None),
        ("quorum(MEMBERS)", "1", None),
    ],
    (*_RESUME, "test_member_that_does_not_count"): [
        (" and earlier.get(pod) == each", "", "starts"),
        ('report.state == "running" and ', "", "starts"),
        ("RESTORED in report.settings and ", "", "old etcd"),
        ("report.is_primary or ", "", "primary"),
        (" or report.is_streaming", "", "streams"),
    ],
}
