"""Mutations of the rules on which commits depend: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

_RESUME = ("_postgresql/rules/resume.py", "_postgresql/rules/test_resume.py")
_CHECKS = ("_postgresql/rules/checks.py", "_postgresql/rules/test_checks.py")
_MEMBERS = ("_postgresql/rules/members.py", "_postgresql/rules/test_reports.py")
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
    (*_CHECKS, "test_etcd"): [
        ("[state.spare, *state.spare_after_next.values()]", "[state.spare]", "no spare member"),
        ("values()]) < 0", "values()]) < 1", "healthy"),
        ("if not etcd.members_in(context)", "if False", "other clusters"),
        ("if etcd.has_unique_services", "if False", "load balancers"),
        ('each.get("tls")', "False", "TLS"),
    ],
    (*_CHECKS, "test_failure_domains"): [
        ("count == len(placement) == MEMBERS", "count == len(placement)", None),
        ("count == len(placement) == MEMBERS", "count == MEMBERS", None),
        ("count == len(placement) == MEMBERS", "len(placement) == MEMBERS", None),
    ],
    (*_CHECKS, "test_invalid_names"): [("fullmatch(name)", "match(name)", "a.b"), ("{0,28}", "{0,29}", 31 * "a")],
    (*_CHECKS, "test_invalid_options"): [
        ("< 2**30", "< 2**29", {"storage": "1023Mi"}),
        ("find_unsafe_parameters(setup.parameters)", "()", {"parameters": {"fsync": False}}),
    ],
    (*_CHECKS, "test_option_that_cannot_be_changed"): [("if old != new", "if False", "version")],
    (*_CHECKS, "test_placement_cannot_be_changed"): [
        ("placement or database.placement", "placement", None),
        ("placement or database.placement", "database.placement", None),
    ],
    (*_CHECKS, "test_image"): [("< _OLDEST_PATRONI", "<= _OLDEST_PATRONI", None), ("(4, 0, 7)", "(4, 0, 6)", None)],
    (*_MEMBERS, "test_answers_of_a_primary"): [
        ('own["state"] == "running" and ', "", "starts"),
        (' and own["role"] == "primary"', "", "not promoted yet"),
        (' if each["name"] in list_siblings(pod)', "", "stranger"),
        (' and own.get("failsafe_mode_is_active")', "", "without etcd"),
        ('own.get("failsafe_mode_is_active")', "False", "without etcd, but with all replicas"),
        (" and self.leader == self.pod", "", "another leader"),
        ('each["sync_state"] in ("quorum", "sync")', "True", "asynchronous replica"),
    ],
    (*_MEMBERS, "test_problems"): [
        ("len(primaries) != 1", "len(primaries) < 1", "2 primaries: c db-0, c db-1"),
        ('if not each["linearizable"]', "if False", "c db-1: does not stream"),
        ('each["details"]["is_in_quorum"]', "True", "c db-1: it does not confirm commits yet"),
        ("len(found) > 1", "len(found) > 2", "different scopes: db-1, db-2"),
    ],
    (*_MEMBERS, "test_primary_that_another_member_has_replaced"): [
        (' for each in answering.values() if each["linearizable"]}', " for each in answering.values()}", None)
    ],
    (*_MEMBERS, "test_writes_wait_for_a_replica"): [
        ("len(primaries) != 1", "len(primaries) > 1", None),
        ("if report.is_primary and not (", "if not (", None),
        ("report.is_confirmed or unsafe", "unsafe", None),
    ],
    (*_MEMBERS, "test_restored_etcd"): [
        ('if any(each["is_restored"] for', 'if all(each["is_restored"] for', None),
        (' and not each["is_restored"]', "", None),
    ],
}
