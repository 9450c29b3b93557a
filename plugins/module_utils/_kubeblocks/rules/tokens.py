# Private to this collection.
"""Whether the operator's tokens for the data planes are renewed in time. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from ..._kube.certificates import OVERDUE_SHARE, RENEWAL_SHARE
from ..._report import INFO, WARN, Finding, describe_duration, describe_end

RENEWAL = "kubeblocks-token-renewal"  # the CronJob in the control plane
_INTERVAL = 600  # seconds between its runs


def check_operator_tokens(tokens: Mapping[str, Mapping[str, float]], marked: Collection[str]) -> list[Finding]:
    """Tokens that should have been renewed twice since half of their lifetime was over.

    ``tokens``: context → ``left`` and ``lifetime`` in seconds. ``marked``: contexts that are marked as unavailable.
    """
    return [
        Finding(
            "token.expires",
            context,
            f"the operator's token for this context {describe_end(token['left'])}",
            "without a valid token the operator cannot access the cluster",
            "When the cluster is available, run site to create a new one",
            severity=INFO if context in marked else WARN,
        )
        for context, token in tokens.items()
        if token["left"] <= _find_late(token)
    ]


def find_overdue_tokens(tokens: Mapping[str, Mapping[str, float]], marked: Collection[str]) -> list[str]:
    """Return a line for status for each token with less than a quarter of its life left. The arguments are as above.

    The token of a marked context cannot be renewed, and one of an hour can get so old between two runs of the CronJob.
    """
    return [
        f"the operator's token for {context} {describe_end(token['left'])}. Run site, which renews it"
        for context, token in tokens.items()
        if context not in marked and token["left"] < min(OVERDUE_SHARE * token["lifetime"], _find_late(token))
    ]


def _find_late(token: Mapping[str, float]) -> float:
    """Return the seconds that are left of a token when the CronJob has twice failed to renew it."""
    return max(0, RENEWAL_SHARE * token["lifetime"] - 2 * _INTERVAL)


def check_token_renewal(name: str, seconds: float | None) -> list[Finding]:
    """``name``: the control plane's name. ``seconds``: since the CronJob last succeeded, or since it was created. None
    if it does not exist yet."""
    if seconds is None or seconds <= 3 * _INTERVAL:
        return []
    return [
        Finding(
            "token.renewal",
            name,
            f"CronJob {RENEWAL} has not succeeded for {describe_duration(seconds)}",
            "it renews the operator's tokens, and the operator cannot access a cluster after its token has expired",
            f"Read the logs of its Pods (label app.kubernetes.io/name={RENEWAL}). Until it works, run site before half "
            "of the tokens' lifetime is over",
            severity=WARN,
        )
    ]


def check_renewal_permission(name: str, operator: Mapping[str, Any] | None) -> list[Finding]:
    """``operator``: the ServiceAccount that the user manages (``account``, ``denied_renewal``: the permission that it
    lacks, in words). None if the roles manage it."""
    if operator is None or not operator["denied_renewal"]:
        return []
    account, permission = f"ServiceAccount {operator['account']}", operator["denied_renewal"]
    return [
        Finding(
            "token.not_renewable",
            name,
            f"the operator's {account} may not {permission}",
            f"CronJob {RENEWAL} cannot renew the operator's token",
            f"Grant {permission} to {account}, or run site before half of the token's lifetime is over",
            severity=WARN,
        )
    ]
