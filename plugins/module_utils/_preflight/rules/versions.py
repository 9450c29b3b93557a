# Private to this collection.
"""Check the versions of KubeBlocks and Kubernetes.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ..._findings.finding import Finding, Severity
from ..._kube.release_series import ReleaseSeries, is_supported
from ..._kube.versions import parse_minor
from ..._report import shorten_list

# The oldest minor version of Kubernetes with the APIs that KubeBlocks 1.0 and this collection need, and how many minor
# versions the clusters may be apart without a warning.
OLDEST_MINOR = 25
_MAX_MINORS_APART = 2


def crds_belong_on_data_planes(version: str) -> bool:
    """Return whether a version of KubeBlocks needs its CRDs in the data planes, as 1.1 and newer do.

    From 1.1 on, each data plane runs an operator. With earlier versions, the CRDs must not exist there.
    """
    return parse_minor(version) >= (1, 1)


def needs_instance_api(version: str) -> bool:
    """Return whether a version of KubeBlocks needs ``enableInstanceAPI`` for a Cluster across contexts.

    From 1.1 on, each component of such a Cluster must set it.
    """
    return parse_minor(version) >= (1, 1)


def check_kubeblocks_version(version: str, *, experimental: bool) -> list[Finding]:
    """Return a failure unless the requested version of KubeBlocks is 0.9.0 or a complete one of 1.0, such as 1.0.2.

    With ``experimental``, 1.1 and newer only get a warning.
    """
    line = parse_minor(version)
    if is_supported(version):
        return []
    if line == (1, 0):
        impact = "the names of charts and CRDs contain the complete version without a v"
        remediation = "Write kubeblocks_version like 1.0.2"
    elif line < (0, 9):
        impact = "it has no multi-cluster support"
        remediation = "Set kubeblocks_version to a release of the 1.0 line"
    elif line < (1, 0):
        impact = "of this line only 0.9.0 was tested, and later addons for etcd do not work across clusters"
        remediation = "Set kubeblocks_version to 0.9.0, or to a release of the 1.0 line"
    elif experimental:
        return [
            Finding(
                "version.experimental",
                "inventory",
                f"KubeBlocks {version} is experimental here",
                "from 1.1 on each data plane runs its own operator, and etcd has not worked in tests",
                "Use it only on test clusters, with data_plane_manage_access: false and your own ServiceAccount",
                severity=Severity.WARN,
            )
        ]
    else:
        impact = "from 1.1 on the architecture is different and was not tested with this collection"
        remediation = "Set kubeblocks_version to a release of the 1.0 line, or set kubeblocks_experimental to try it"
    return [Finding("version.kubeblocks", "inventory", f"KubeBlocks {version} is not supported", impact, remediation)]


def check_line(series: ReleaseSeries, features: Collection[str], installed: Mapping[str, str]) -> list[Finding]:
    """Return a failure for each of ``features`` that ``series`` lacks, and for each cluster with another series.

    ``series`` is the requested release series of KubeBlocks, and ``features`` are names such as ``TLS``. ``installed``
    maps the name of each cluster to the name of its release series, or to "" if it has none, which is fine.
    """
    findings: list[Finding] = [
        Finding("version.feature", "inventory", reason, "site could not create it", cure)
        for reason, cure in series.list_refusals(features)
    ]
    for name, other in installed.items():
        if other not in ("", series.name):
            message = f"it is set up for KubeBlocks {other}, and this collection does not change that to {series.name}"
            cure = f"Set kubeblocks_version to a release of {other}, or move the data to other clusters with backup"
            findings.append(Finding("version.other_series", name, message, "its databases would stop", cure))
    return findings


def check_kubernetes_versions(versions: Mapping[str, str]) -> list[Finding]:
    """Return a finding for each Kubernetes that is too old, and one if the clusters differ in their minor version.

    ``versions`` maps the name of each cluster to the version of its API server. Versions that cannot be parsed are
    skipped. A version before 1.25 is a failure. A difference is a warning beyond two minor versions, and otherwise a
    note.
    """
    minors = {name: parse_minor(version)[1] for name, version in versions.items() if parse_minor(version) != (0, 0)}
    findings = [
        Finding(
            "version.old",
            name,
            f"Kubernetes {versions[name]} is older than 1.{OLDEST_MINOR}",
            "it lacks APIs that KubeBlocks and this collection need",
            f"Upgrade the cluster to 1.{OLDEST_MINOR} or newer",
        )
        for name, minor in minors.items()
        if minor < OLDEST_MINOR
    ]
    minors_apart = max(minors.values(), default=0) - min(minors.values(), default=0)
    if minors_apart:
        findings.append(
            Finding(
                "version.skew",
                "inventory",
                "the clusters are {} minor version{} apart ({})".format(
                    minors_apart,
                    "" if minors_apart == 1 else "s",
                    ", ".join(f"{name} {versions[name]}" for name in minors),
                ),
                "the operator uses the same client for all of them",
                "Upgrade the older clusters",
                severity=Severity.WARN if minors_apart > _MAX_MINORS_APART else Severity.INFO,
            )
        )
    return findings


def check_instance_api(version: str, components: Mapping[str, bool]) -> list[Finding]:
    """Return a failure for each component that lacks the Instance API, if ``version`` is KubeBlocks 1.1 or newer.

    ``components`` maps the name of each component of a Cluster to whether it enables that API.
    """
    if not needs_instance_api(version):
        return []
    return [
        Finding(
            "version.instance_api",
            "control plane",
            f"component {name} does not enable the Instance API",
            f"KubeBlocks {version} requires it for Clusters across contexts",
            "Set enableInstanceAPI on the component",
        )
        for name, enabled in components.items()
        if not enabled
    ]


def check_equal_crds(name: str, data_plane: Mapping[str, str], control: Mapping[str, str]) -> list[Finding]:
    """Return findings if CRDs of KubeBlocks are missing in a data plane, or differ from the control plane's.

    This check is for KubeBlocks 1.1 and newer. ``data_plane`` and ``control`` map the name of each CRD to a digest of
    its versions. If ``control`` is empty, there is only a finding if the data plane has no CRDs either.
    """
    absent = sorted(set(control) - set(data_plane)) if control else [] if data_plane else ["any"]
    differing = sorted(crd for crd in set(control) & set(data_plane) if control[crd] != data_plane[crd])
    problems = []
    if absent:
        problems.append(("crds.absent", f"CRDs of KubeBlocks are missing on this data plane ({shorten_list(absent)})"))
    if differing:
        problems.append(
            ("crds.differ", f"CRDs of KubeBlocks differ from the control plane's ({shorten_list(differing)})")
        )
    return [
        Finding(
            finding_id,
            name,
            message,
            "from 1.1 on each data plane runs an operator that reads the same objects as the control plane's",
            "Apply the CRDs of the same release of KubeBlocks to every cluster",
        )
        for finding_id, message in problems
    ]
