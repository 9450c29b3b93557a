# Private to this collection.
"""Check the clocks of the clusters, and the expiry of their CAs and of the user's credentials.

The functions are pure, because they get the remaining seconds as arguments.
"""

from __future__ import annotations

from collections.abc import Mapping

from ..._findings.finding import Finding, Severity
from ..._report import DAY, describe_end

# The Date header has a resolution of one second and requests take time, so smaller differences are ignored.
_MIN_SKEW = 5.0
_MAX_SKEW = 60.0
_CA_DAYS = 30
_CREDENTIAL_DAYS = 3


def check_clocks(offsets: Mapping[str, float]) -> list[Finding]:
    """Return a finding for each cluster whose clock differs from the median of all clusters.

    More than 5 seconds is a warning, and more than 60 a failure. ``offsets`` maps each name to the seconds that the
    cluster's clock is ahead of this host's.
    """
    if not offsets:
        return []
    median = sorted(offsets.values())[len(offsets) // 2]
    return [
        Finding(
            "clock.skew",
            name,
            f"its clock is {abs(offset - median):.0f} s {'ahead of' if offset > median else 'behind'} the others",
            "valid tokens and certificates may be rejected, and etcd's leases expire at the wrong time",
            "Synchronise the clocks of all nodes with NTP",
            severity=Severity.FAIL if abs(offset - median) > _MAX_SKEW else Severity.WARN,
        )
        for name, offset in offsets.items()
        if abs(offset - median) > _MIN_SKEW
    ]


def check_cas(seconds_left: Mapping[str, float]) -> list[Finding]:
    """Return a warning for each API server whose CA expires within 30 days, or a failure if it has expired.

    ``seconds_left`` maps the name of each cluster to the seconds until its CA expires.
    """
    return [
        Finding(
            "ca.expires",
            name,
            f"the CA certificate {describe_end(seconds)}",
            "after that no client trusts the API server, including the operator",
            "Renew the cluster's CA, then run site to update the operator",
            severity=Severity.FAIL if seconds <= 0 else Severity.WARN,
        )
        for name, seconds in seconds_left.items()
        if seconds < _CA_DAYS * DAY
    ]


def check_credentials(seconds_left: Mapping[str, float]) -> list[Finding]:
    """Return a warning for each credential in the user's kubeconfig that expires within three days.

    ``seconds_left`` maps the name of each cluster to the seconds until its credential expires.
    """
    return [
        Finding(
            "credential.expires",
            name,
            f"the credential in the kubeconfig {describe_end(seconds)}",
            "without it you cannot run a failover",
            "Renew it in the kubeconfig",
            severity=Severity.WARN,
        )
        for name, seconds in seconds_left.items()
        if seconds < _CREDENTIAL_DAYS * DAY
    ]
