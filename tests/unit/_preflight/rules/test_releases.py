"""Test the findings about Helm releases, and about a KubeBlocks that is installed already."""

from collections.abc import Sequence
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.releases import (
    check_installed_operators,
    check_releases,
)
from helpers.findings import Cases, make_finding_test, make_message_test

A = "control"
RUN: dict[str, Any] = {"run": "host/boot/42/99/1", "minutes": 20}
PENDING, INTERRUPTED = ("release.pending", A, Severity.FAIL), ("release.interrupted", A, Severity.INFO)
OTHER_RELEASE, NEWER = [("operator.other_release", A, Severity.FAIL)], [("operator.newer", A, Severity.FAIL)]


def make_release(status: str, **changed: Any) -> dict[str, Any]:
    """Return the facts of the operator's Helm release with this status and these changes."""
    release = {"name": "kubeblocks", "namespace": "kb-system", "status": status}
    return {**release, "interrupted": False, "in_progress": None, **changed}


def check(*releases: dict[str, Any]) -> Sequence[Finding]:
    """Return the findings about these Helm releases in the control plane."""
    return check_releases(A, releases)


def check_operator(place: str, version: str, to_install: str = "1.0.2") -> Sequence[Finding]:
    """Return the findings about an installed operator of this version, if ``to_install`` is to be installed.

    ``place`` is the ``namespace/release`` of the installed operator. The inventory has ``kb-system/kubeblocks``.
    """
    namespace, release = place.split("/")
    operator = {"namespace": namespace, "release": release, "version": version}
    return check_installed_operators(A, [operator], ("kb-system", "kubeblocks"), to_install)


CASES: Cases = {
    "no release": (check, []),
    "deployed": (lambda: check(make_release("deployed", interrupted=True)), []),
    "failed": (lambda: check(make_release("failed")), []),
    "upgrade by another Helm": (lambda: check(make_release("pending-upgrade")), [PENDING]),
    "installation by another Helm": (lambda: check(make_release("pending-install")), [PENDING]),
    "interrupted run": (lambda: check(make_release("pending-rollback", interrupted=True)), [INTERRUPTED]),
    "another run": (
        lambda: check(make_release("pending-upgrade", in_progress=RUN)),
        [("lease.held=host/boot/42/99/1", A, Severity.FAIL)],
    ),
    "another run, not changed yet": (lambda: check(make_release("deployed", in_progress=RUN)), []),
    "second one pending": (lambda: check(make_release("deployed"), make_release("pending-upgrade")), [PENDING]),
    "both pending": (
        lambda: check(make_release("pending-install", interrupted=True), make_release("pending-upgrade")),
        [INTERRUPTED, PENDING],
    ),
    "no operator": (lambda: check_installed_operators(A, [], ("kb-system", "kubeblocks"), "1.0.2"), []),
    "same version": (lambda: check_operator("kb-system/kubeblocks", "1.0.2"), []),
    "older version": (lambda: check_operator("kb-system/kubeblocks", "1.0.1"), []),
    "newer version": (lambda: check_operator("kb-system/kubeblocks", "1.0.10"), NEWER),
    "newer beta version": (lambda: check_operator("kb-system/kubeblocks", "1.1.0-beta.1"), NEWER),
    "unknown version": (lambda: check_operator("kb-system/kubeblocks", "main-abcdef"), []),
    "unknown version to install": (lambda: check_operator("kb-system/kubeblocks", "1.0.2", "main"), []),
    "another release": (lambda: check_operator("kb-system/kb", "1.0.2"), OTHER_RELEASE),
    "another namespace": (lambda: check_operator("databases/kubeblocks", "1.0.10"), OTHER_RELEASE),
}

MESSAGES: dict[str, str] = {
    "upgrade by another Helm": "helm rollback kubeblocks -n kb-system",
    "interrupted run": "Helm release kb-system/kubeblocks is pending-rollback, left by an interrupted run",
    "another run": "its Lease expires within 20 minutes",
    "newer version": "Set kubeblocks_version to 1.0.10",
    "another namespace": "Set kubeblocks_namespace to databases and kubeblocks_release to kubeblocks",
}

test_findings = make_finding_test(CASES)
test_messages = make_message_test(CASES, MESSAGES)
