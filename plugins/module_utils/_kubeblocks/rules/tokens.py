# Private to this collection.
"""Check that the operator's tokens for the data planes are renewed in time.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity
from ..._kube.certificates import OVERDUE_SHARE, RENEWAL_SHARE
from ..._report import describe_duration, describe_end

RENEWAL = "kubeblocks-token-renewal"  # the CronJob in the control plane
_INTERVAL = 600  # seconds between its runs


def check_operator_tokens(tokens: Mapping[str, Mapping[str, float]], marked: Collection[str]) -> list[Finding]:
    """Return a finding for each token of the operator whose renewal the CronJob has missed twice.

    That is so 20 minutes after half of its lifetime is over, or when it has expired. ``tokens`` maps each context to
    ``left`` and ``lifetime`` in seconds. The finding is a warning, or only information if the context is ``marked``.
    """
    return [
        Finding(
            "token.expires",
            context,
            f"the operator's token for this context {describe_end(token['left'])}",
            "without a valid token the operator cannot access the cluster",
            "When the cluster is available, run site to create a new one",
            severity=Severity.INFO if context in marked else Severity.WARN,
            command=commands.SITE,
        )
        for context, token in tokens.items()
        if token["left"] <= _find_late(token)
    ]


def is_overdue(token: Mapping[str, float]) -> bool:
    """Return whether a token has less than a quarter of its life left, and the CronJob has missed its renewal twice.

    ``token`` has ``left`` and ``lifetime`` in seconds. Two runs are missed 20 minutes after half of the lifetime. That
    condition is for tokens so short that they get old between two runs.
    """
    return token["left"] < min(OVERDUE_SHARE * token["lifetime"], _find_late(token))


def find_overdue_tokens(tokens: Mapping[str, Mapping[str, float]], marked: Collection[str]) -> list[Finding]:
    """Return a failure for ``status`` for each unmarked context whose token is overdue.

    A token is overdue if less than a quarter of its life is left, and the CronJob has missed it twice. ``tokens`` has
    the seconds ``left`` and the ``lifetime`` of the operator's token for each context.
    """
    findings = []
    for context, token in tokens.items():
        if context not in marked and is_overdue(token):
            message = f"the operator's token for {context} {describe_end(token['left'])}"
            cure = "Run site when all unmarked clusters respond"
            findings.append(Finding("status.token", context, message, remediation=cure, command=commands.SITE))
    return findings


def _find_late(token: Mapping[str, float]) -> float:
    """Return the seconds that are left of a token when the CronJob has twice failed to renew it.

    That is half of the token's ``lifetime`` minus 20 minutes, but at least 0.
    """
    return max(0, RENEWAL_SHARE * token["lifetime"] - 2 * _INTERVAL)


def check_token_renewal(name: str, seconds: float | None, tokens: Mapping[str, Mapping[str, float]]) -> list[Finding]:
    """Return a warning if the CronJob has not succeeded for 30 minutes, and no token was replaced in that time.

    ``name`` is the name of the control plane. ``seconds`` is the time since the CronJob last succeeded, or since it was
    created. It is None if the CronJob does not exist yet, which causes no warning. ``tokens`` maps each context to
    ``left`` and ``lifetime`` in seconds.

    A new token has one of two sources. If a playbook has replaced a token on which the CronJob failed, the CronJob
    needs time for its next run. If the CronJob has replaced it, the CronJob only fails for another context, which
    ``check_operator_tokens`` reports by name.
    """
    if seconds is None:
        return []
    ages = [token["lifetime"] - token["left"] for token in tokens.values()]
    if min([seconds, *ages]) <= 3 * _INTERVAL:
        return []
    return [
        Finding(
            "token.renewal",
            name,
            f"CronJob {RENEWAL} has not succeeded for {describe_duration(seconds)}",
            "it renews the operator's tokens, and the operator cannot access a cluster after its token has expired",
            f"Read the logs of its Pods (label app.kubernetes.io/name={RENEWAL}). Until it works, run site before half "
            "of the tokens' lifetime is over",
            severity=Severity.WARN,
        )
    ]


def check_renewal_permission(name: str, operator: Mapping[str, Any] | None) -> list[Finding]:
    """Return a warning if the operator's ServiceAccount in a data plane may not renew its own token.

    ``name`` is the name of the data plane. ``operator`` describes a ServiceAccount that the user manages: ``account``
    is its name, and ``denied_renewal`` is the permission that it lacks, in words. ``operator`` is None if the roles
    manage the ServiceAccount.
    """
    if operator is None or not operator["denied_renewal"]:
        return []
    account = f"ServiceAccount {operator['account']}"
    permission = operator["denied_renewal"]
    return [
        Finding(
            "token.not_renewable",
            name,
            f"the operator's {account} may not {permission}",
            f"CronJob {RENEWAL} cannot renew the operator's token",
            f"Grant {permission} to {account}, or run site before half of the token's lifetime is over",
            severity=Severity.WARN,
        )
    ]
