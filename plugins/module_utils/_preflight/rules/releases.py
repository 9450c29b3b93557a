# Private to this collection.
"""Check the Helm releases in the control plane, and any KubeBlocks that is already installed there.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ..._findings.finding import Finding, Severity
from ..._kube.versions import parse_version
from ..._run import make_risk


def check_releases(name: str, releases: Iterable[Mapping[str, Any]]) -> list[Finding]:
    """Return a finding for each Helm release that is pending, because Helm would refuse to change it.

    Each release has ``name``, ``namespace``, ``status``, ``interrupted`` (whether a killed run of this collection has
    left it) and ``in_progress``. That is None, or has the ``run`` that is changing the release and the ``minutes`` of
    its Lease. The finding is a note for an interrupted release, and otherwise a failure.
    """
    return [_check_pending_release(name, each) for each in releases if each["status"].startswith("pending-")]


def _check_pending_release(name: str, release: Mapping[str, Any]) -> Finding:
    """Return the finding for a pending Helm release: a note if our own run was interrupted, and else a failure.

    ``release`` has ``namespace``, ``name``, ``status``, ``interrupted`` and ``in_progress``. The failure is
    ``lease.held`` if a run of this collection is changing the release, and otherwise ``release.pending``. ``name`` is
    the host that the finding names.
    """
    state = f"Helm release {release['namespace']}/{release['name']} is {release['status']}"
    if release["interrupted"]:
        return Finding(
            "release.interrupted",
            name,
            f"{state}, left by an interrupted run of this collection",
            "Helm does not change a release that is pending",
            "Nothing to do: site clears it and continues",
            severity=Severity.INFO,
        )
    if release["in_progress"]:
        run = release["in_progress"]["run"]
        minutes = release["in_progress"]["minutes"]
        return Finding(
            make_risk(run),
            name,
            f"{state}: run {run} of this collection is changing it",
            "two runs must not change a release at the same time",
            f"Wait until that run has ended. If it was killed, its Lease expires within {minutes} minutes. If you are "
            "sure that it has ended, accept this",
        )
    return Finding(
        "release.pending",
        name,
        f"{state}, and not by an interrupted run of this collection",
        "Helm does not change a pending release, and another Helm may still be running",
        f"Wait for the other Helm, or clear the release: helm rollback {release['name']} -n {release['namespace']}, or "
        "helm uninstall if it was never deployed",
    )


def check_installed_operators(
    name: str, operators: Iterable[Mapping[str, str]], release: tuple[str, str], version: str
) -> list[Finding]:
    """Return a finding for each installed KubeBlocks that has another Helm release, or is newer than requested.

    Each of ``operators`` has ``namespace``, ``release`` and ``version``. ``release`` is the namespace and the name of
    the Helm release to install, and ``version`` is the version of KubeBlocks to install.
    """
    findings = []
    for operator in operators:
        found = f"{operator['namespace']}/{operator['release']}"
        if (operator["namespace"], operator["release"]) != release:
            findings.append(
                Finding(
                    "operator.other_release",
                    name,
                    f"KubeBlocks {operator['version']} is already installed here, as Helm release {found}",
                    "both operators would manage the same databases, and the CRDs of the other one would be replaced",
                    f"Set kubeblocks_namespace to {operator['namespace']} and kubeblocks_release to "
                    f"{operator['release']} to update that one. Otherwise uninstall it first",
                )
            )
        elif _is_newer(operator["version"], version):
            findings.append(
                Finding(
                    "operator.newer",
                    name,
                    f"KubeBlocks {operator['version']} is installed, and site would replace it by {version}",
                    "the newer version may have written objects that the older one cannot read",
                    f"Set kubeblocks_version to {operator['version']}",
                )
            )
    return findings


def _is_newer(one: str, other: str) -> bool:
    """Return whether the version ``one`` is newer than ``other``, and False if either lacks three numbers."""
    return bool(parse_version(other)) and parse_version(one) > parse_version(other)
