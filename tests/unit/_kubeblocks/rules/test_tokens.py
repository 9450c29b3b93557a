"""Test the findings about the operator's tokens."""

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tokens import (
    check_operator_tokens,
    check_renewal_permission,
    check_token_renewal,
    find_overdue_tokens,
)
from helpers.findings import Cases, make_finding_test, make_message_test

A = "k8s-1"
HOUR, YEAR = 3600, 365 * 86400
EXPIRES, RENEWAL = "token.expires", "token.renewal"


def check(left: float, lifetime: float, *marked: str) -> list[Finding]:
    """Return the findings about a token for k8s-1 that has ``left`` of its ``lifetime`` seconds left."""
    return check_operator_tokens({A: {"left": left, "lifetime": lifetime}}, marked)


def check_renewal(seconds: float | None, *ages: float) -> list[Finding]:
    """Return the findings about a CronJob that last succeeded ``seconds`` ago, with tokens of these ages in seconds."""
    tokens = {f"k8s-{number}": {"left": YEAR - age, "lifetime": YEAR} for number, age in enumerate(ages, 1)}
    return check_token_renewal(A, seconds, tokens)


CASES: Cases = {
    "an hour: new": (lambda: check(HOUR, HOUR), []),
    "an hour: the second run after half of it": (lambda: check(601, HOUR), []),
    "an hour: not renewed by two runs": (lambda: check(600, HOUR), [(EXPIRES, A, Severity.WARN)]),
    "a year: the second run after half of it": (lambda: check(YEAR / 2 - 1199, YEAR), []),
    "a year: not renewed by two runs": (lambda: check(YEAR / 2 - 1200, YEAR), [(EXPIRES, A, Severity.WARN)]),
    "ten minutes: the last second": (lambda: check(1, 600), []),
    "ten minutes: expired": (lambda: check(0, 600), [(EXPIRES, A, Severity.WARN)]),
    "expired for a day, marked": (lambda: check(-86400, HOUR, A), [(EXPIRES, A, Severity.INFO)]),
    "expired, another context is marked": (lambda: check(-1, HOUR, "k8s-2"), [(EXPIRES, A, Severity.WARN)]),
    "renewal: not installed yet": (lambda: check_renewal(None), []),
    "renewal: three runs ago": (lambda: check_renewal(1800, HOUR), []),
    "renewal: longer ago": (lambda: check_renewal(1801, HOUR), [(RENEWAL, A, Severity.WARN)]),
    "renewal: a token was replaced three runs ago": (lambda: check_renewal(2 * HOUR, 3 * HOUR, 1800), []),
    "renewal: still failing after that": (lambda: check_renewal(2 * HOUR, 1801), [(RENEWAL, A, Severity.WARN)]),
    "renewal: no token expires": (lambda: check_renewal(1801), [(RENEWAL, A, Severity.WARN)]),
    "permission: the roles manage it": (lambda: check_renewal_permission(A, None), []),
    "permission: granted": (lambda: check_renewal_permission(A, {"account": "kb/x", "denied_renewal": ""}), []),
    "permission: missing": (
        lambda: check_renewal_permission(A, {"account": "kb/x", "denied_renewal": "create x"}),
        [("token.not_renewable", A, Severity.WARN)],
    ),
}
TEXTS = {
    "an hour: not renewed by two runs": "the operator's token for this context expires in 10 minutes. ",
    "expired for a day, marked": "the operator's token for this context expired 1.0 days ago. ",
    "renewal: longer ago": "has not succeeded for 30 minutes. ",
    "renewal: still failing after that": "has not succeeded for 2.0 hours. ",
    "permission: missing": "the operator's ServiceAccount kb/x may not create x. ",
}

test_findings = make_finding_test(CASES)
test_messages = make_message_test(CASES, TEXTS)


def test_status_fails_in_the_last_quarter_of_a_token() -> None:
    lives = {"in time": (YEAR / 4, YEAR), "late": (YEAR / 4 - 1, YEAR), "marked": (0, YEAR), "short": (700, HOUR)}
    tokens = {name: {"left": left, "lifetime": lifetime} for name, (left, lifetime) in lives.items()}
    (line,) = find_overdue_tokens(tokens, ["marked"])
    assert (
        line.advice == "the operator's token for late expires in 91.2 days. Run site when all unmarked clusters respond"
    )
