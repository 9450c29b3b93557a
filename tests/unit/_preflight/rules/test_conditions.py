"""Test preflight's checks of versions, networks, clocks, expiry, chart values and orphans."""

from collections.abc import Callable

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Finding, Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.versions import (
    parse_minor,
    supports_ip_mode,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.cluster import (
    check_completeness,
    check_excess_permissions,
    check_namespaces,
    check_nodes,
    check_orphans,
    check_pod_role,
    check_provisioner,
    check_pull_secrets,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.expiry import (
    check_cas,
    check_clocks,
    check_credentials,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.networks import (
    check_addresses,
    check_ipv6,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.operator_values import (
    check_operator_values,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.versions import (
    check_equal_crds,
    check_instance_api,
    check_kubeblocks_version,
    check_kubernetes_versions,
    crds_belong_on_data_planes,
    needs_instance_api,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._report import DAY
from helpers.findings import Summary, make_finding_test, make_message_test

A, B, C = ABC = ["k8s-1", "k8s-2", "k8s-3"]
OVERLAP, SHARED = "address.pod_overlap", "address.node_shared"
ROLE = [{"verbs": ["get"]}]
IPV6 = [("address.ipv6", A, Severity.FAIL)]


def make_networks(**networks: str) -> dict[str, dict[str, list[str]]]:
    """Return the facts of contexts that have one Pod network each, where ``k8s_1`` stands for ``k8s-1``."""
    return {name.replace("_", "-"): {"pod_networks": [text]} for name, text in networks.items()}


def check_values(**values: str) -> Callable[[], list[Finding]]:
    """Return a function that gives the findings about these ``multiCluster`` values of the operator's chart."""
    return lambda: check_operator_values({"multiCluster": values}, ABC)


VALUES = [("values.multi_cluster", "control plane", Severity.FAIL)]
VALUES_SET = [("values.multi_cluster_set", "control plane", Severity.FAIL)]
VALUES_SHAPE = [("values.shape", "control plane", Severity.FAIL)]

# Name → check, expected findings.
CASES: dict[str, tuple[Callable[[], list[Finding]], Summary]] = {
    "CRDs: equal": (lambda: check_equal_crds(A, {"x": "1"}, {"x": "1"}), []),
    "CRDs: one is missing": (
        lambda: check_equal_crds(A, {"x": "1"}, {"x": "1", "y": "1"}),
        [("crds.absent", A, Severity.FAIL)],
    ),
    "CRDs: an additional one": (lambda: check_equal_crds(A, {"x": "1", "y": "1"}, {"x": "1"}), []),
    "CRDs: one differs": (lambda: check_equal_crds(A, {"x": "2"}, {"x": "1"}), [("crds.differ", A, Severity.FAIL)]),
    "CRDs: none anywhere": (lambda: check_equal_crds(A, {}, {}), [("crds.absent", A, Severity.FAIL)]),
    "CRDs: operator not installed yet": (lambda: check_equal_crds(A, {"x": "1"}, {}), []),
    "KubeBlocks: 1.0": (lambda: check_kubeblocks_version("1.0.2", experimental=False), []),
    "KubeBlocks: 1.0 with a v": (
        lambda: check_kubeblocks_version("v1.0.0", experimental=False),
        [("version.kubeblocks", "inventory", Severity.FAIL)],
    ),
    "KubeBlocks: 1.0 without a patch version": (
        lambda: check_kubeblocks_version("1.0", experimental=False),
        [("version.kubeblocks", "inventory", Severity.FAIL)],
    ),
    "KubeBlocks: 0.8": (
        lambda: check_kubeblocks_version("0.8.4", experimental=True),
        [("version.kubeblocks", "inventory", Severity.FAIL)],
    ),
    "KubeBlocks: 0.9": (
        lambda: check_kubeblocks_version("0.9.5", experimental=True),
        [("version.kubeblocks", "inventory", Severity.FAIL)],
    ),
    "KubeBlocks: 1.1": (
        lambda: check_kubeblocks_version("1.1.0-beta.1", experimental=False),
        [("version.kubeblocks", "inventory", Severity.FAIL)],
    ),
    "KubeBlocks: 1.1, experimental": (
        lambda: check_kubeblocks_version("1.1.0-beta.1", experimental=True),
        [("version.experimental", "inventory", Severity.WARN)],
    ),
    "Kubernetes: equal": (lambda: check_kubernetes_versions({A: "v1.34.4", B: "v1.34.1"}), []),
    "Kubernetes: one minor version apart": (
        lambda: check_kubernetes_versions({A: "v1.34.4", B: "v1.33.1"}),
        [("version.skew", "inventory", Severity.INFO)],
    ),
    "Kubernetes: two minor versions apart": (
        lambda: check_kubernetes_versions({A: "v1.34.4", B: "v1.32.1"}),
        [("version.skew", "inventory", Severity.INFO)],
    ),
    "Kubernetes: three minor versions apart": (
        lambda: check_kubernetes_versions({A: "v1.34.4", B: "v1.31.1+k3s1"}),
        [("version.skew", "inventory", Severity.WARN)],
    ),
    "Kubernetes: 1.24": (lambda: check_kubernetes_versions({A: "v1.24.9"}), [("version.old", A, Severity.FAIL)]),
    "Kubernetes: 1.25": (lambda: check_kubernetes_versions({A: "v1.25.0"}), []),
    "Kubernetes: unknown version": (lambda: check_kubernetes_versions({A: "v1.34.4", B: "dev"}), []),
    "instance API: not needed": (lambda: check_instance_api("1.0.2", {"etcd": False}), []),
    "instance API: enabled": (lambda: check_instance_api("1.1.0", {"etcd": True}), []),
    "instance API: disabled": (
        lambda: check_instance_api("1.1.0", {"etcd": False}),
        [("version.instance_api", "control plane", Severity.FAIL)],
    ),
    "pods: separate": (lambda: check_addresses(make_networks(k8s_1="10.1.0.0/16", k8s_2="10.2.0.0/16")), []),
    "pods: one network contains the other": (
        lambda: check_addresses(make_networks(k8s_1="10.0.0.0/8", k8s_2="10.2.0.0/16")),
        [(OVERLAP, B, Severity.FAIL)],
    ),
    "pods: IPv4 and IPv6": (lambda: check_addresses(make_networks(k8s_1="10.1.0.0/16", k8s_2="fd00::/48")), []),
    "pods: two nodes of one cluster": (
        lambda: check_addresses(
            {A: {"pod_networks": ["10.1.0.0/24", "10.1.1.0/24"]}, B: {"pod_networks": ["10.1.0.0/16"]}}
        ),
        [(OVERLAP, B, Severity.FAIL)],
    ),
    "pods: dual stack": (
        lambda: check_addresses(
            {A: {"pod_networks": ["10.1.0.0/24", "fd00::/64"]}, B: {"pod_networks": ["fd00:1::/64"]}}
        ),
        [],
    ),
    "IPv6: not used": (lambda: check_ipv6(A, ["10.1.0.0/24"], ["10.9.0.0/28"]), []),
    "IPv6: facts are missing": (lambda: check_ipv6(A, [], []), []),
    "IPv6: only, or first of dual stack": (lambda: check_ipv6(A, ["10.1.0.0/24", "fd00::/64"], []), IPV6),
    "IPv6: load balancers": (lambda: check_ipv6(A, ["10.1.0.0/24"], ["fd00::8-fd00::f"]), IPV6),
    "IPv6: some load balancers": (lambda: check_ipv6(A, ["10.1.0.0/24"], ["fd00::/120", "10.9.0.0/28"]), []),
    "services: equal in two clusters": (
        lambda: check_addresses({name: {"service_networks": ["10.96.0.0/16"]} for name in (A, B)}),
        [],
    ),
    "services: in the pod network": (
        lambda: check_addresses({A: {"pod_networks": ["10.0.0.0/8"], "service_networks": ["10.96.0.0/16"]}}),
        [(OVERLAP, A, Severity.FAIL)],
    ),
    "nodes: different addresses": (
        lambda: check_addresses({A: {"node_addresses": ["1.1.1.1"]}, B: {"node_addresses": ["1.1.1.2"]}}),
        [],
    ),
    "nodes: equal addresses": (
        lambda: check_addresses({A: {"node_addresses": ["1.1.1.1"]}, B: {"node_addresses": ["1.1.1.1"]}}),
        [(SHARED, B, Severity.FAIL)],
    ),
    "nodes: in another pod network": (
        lambda: check_addresses({A: {"pod_networks": ["10.1.0.0/16"]}, B: {"node_addresses": ["10.1.9.9"]}}),
        [(OVERLAP, A, Severity.FAIL)],
    ),
    "nodes: in their own pod network": (
        lambda: check_addresses({A: {"pod_networks": ["10.1.0.0/16"], "node_addresses": ["10.1.9.9"]}}),
        [(OVERLAP, A, Severity.FAIL)],
    ),
    "clocks: none": (lambda: check_clocks({}), []),
    "clocks: only this host differs": (lambda: check_clocks({A: 500.0, B: 500.4, C: 499.0}), []),
    "clocks: at the limit": (lambda: check_clocks({A: 0.0, B: 0.0, C: 5.0}), []),
    "clocks: ahead": (lambda: check_clocks({A: 0.0, B: 0.0, C: 5.1}), [("clock.skew", C, Severity.WARN)]),
    "clocks: behind": (lambda: check_clocks({A: -60.0, B: 0.0, C: 0.0}), [("clock.skew", A, Severity.WARN)]),
    "clocks: more than a minute behind": (
        lambda: check_clocks({A: -61.0, B: 0.0, C: 0.0}),
        [("clock.skew", A, Severity.FAIL)],
    ),
    "CA: 30 days": (lambda: check_cas({A: 30 * DAY}), []),
    "CA: less than 30 days": (lambda: check_cas({A: 30 * DAY - 1}), [("ca.expires", A, Severity.WARN)]),
    "CA: expired": (lambda: check_cas({A: 0}), [("ca.expires", A, Severity.FAIL)]),
    "credential: three days": (lambda: check_credentials({A: 3 * DAY}), []),
    "credential: less than three days": (
        lambda: check_credentials({A: 3 * DAY - 1}),
        [("credential.expires", A, Severity.WARN)],
    ),
    "values: none": (lambda: check_operator_values({}, ABC), []),
    "values: same keys as the role": (
        check_values(contexts="k8s-1,k8s-2", kubeConfig="x", contextsDisabled="k8s-2"),
        VALUES_SET,
    ),
    "values: trailing comma": (check_values(contexts="k8s-1,", kubeConfig="x"), VALUES_SET),
    "values: the role's keys, empty": (check_values(contexts="", kubeConfig="", contextsDisabled=""), VALUES_SET),
    "values: other keys": (check_values(other="x"), []),
    "values: not a mapping": (
        lambda: check_operator_values({"multiCluster": "x", "image": "y"}, ABC),
        VALUES_SHAPE * 2,
    ),
    "values: pull Secrets are not mappings": (
        lambda: check_operator_values({"image": {"imagePullSecrets": ["x"]}}, ABC),
        VALUES_SHAPE,
    ),
    "values: a pull Secret without a name": (
        lambda: check_operator_values({"image": {"imagePullSecrets": [{"other": "x"}]}}, ABC),
        VALUES_SHAPE,
    ),
    "values: pull Secrets": (lambda: check_operator_values({"image": {"imagePullSecrets": [{"name": "x"}]}}, ABC), []),
    "values: a space": (check_values(contexts="k8s-1, k8s-2", kubeConfig="x"), VALUES),
    "values: duplicate": (check_values(contexts="k8s-1,k8s-1", kubeConfig="x"), VALUES),
    "values: unknown context": (check_values(contexts="k8s-9", kubeConfig="x"), VALUES),
    "values: disabled context is not in contexts": (check_values(contexts="k8s-1", contextsDisabled="k8s-2"), VALUES),
    "values: only disabled": (check_values(contextsDisabled="k8s-2"), VALUES_SET),
    "values: true for a section": (lambda: check_operator_values({"multiCluster": True}, []), VALUES_SHAPE),
    "values: no kubeconfig": (check_values(contexts="k8s-1", kubeConfig=""), VALUES),
    "nodes: not read": (lambda: check_nodes(A, None), []),
    "nodes: one": (lambda: check_nodes(A, ["x"]), []),
    "nodes: none": (lambda: check_nodes(A, []), [("nodes.none", A, Severity.WARN)]),
    "unreadable: none": (lambda: check_completeness(A, []), []),
    "unreadable: two": (lambda: check_completeness(A, ["storage", "nodes"]), [("access.incomplete", A, Severity.WARN)]),
    "orphans: none": (lambda: check_orphans(A, [], "etcd/etcd"), []),
    "orphans: four": (
        lambda: check_orphans(A, ["Pod a", "b", "c", "d"], "etcd/etcd"),
        [("orphans.present", A, Severity.FAIL)],
    ),
    "namespaces: active": (lambda: check_namespaces(A, {"etcd": "Active"}), []),
    "namespaces: one is terminating": (
        lambda: check_namespaces(A, {"etcd": "Active", "kb": "Terminating"}),
        [("namespace.terminating", A, Severity.FAIL)],
    ),
    "role: equal": (lambda: check_pod_role(A, ROLE, ROLE), []),
    "role: missing": (lambda: check_pod_role(A, None, ROLE), []),
    "role: operator not installed yet": (lambda: check_pod_role(A, ROLE, None), []),
    "role: empty": (lambda: check_pod_role(A, [], ROLE), [("pod_role.differs", A, Severity.INFO)]),
    "pull Secrets: complete": (lambda: check_pull_secrets(A, []), []),
    "pull Secrets: one is missing": (
        lambda: check_pull_secrets(A, ["kb/x"]),
        [("image.pull_secret_missing", A, Severity.FAIL)],
    ),
    "provisioner: not CSI": (lambda: check_provisioner(A, "s", "rancher.io/local-path", []), []),
    "provisioner: none": (
        lambda: check_provisioner(A, "s", "kubernetes.io/no-provisioner", []),
        [("storage.cannot_provision", A, Severity.FAIL)],
    ),
    "provisioner: driver installed": (lambda: check_provisioner(A, "s", "ebs.csi.aws.com", ["ebs.csi.aws.com"]), []),
    "provisioner: driver missing": (
        lambda: check_provisioner(A, "s", "ebs.csi.aws.com", ["efs.csi.aws.com"]),
        [("storage.cannot_provision", A, Severity.FAIL)],
    ),
    "excess: managed by the roles": (lambda: check_excess_permissions(A, None), []),
    "excess: none": (lambda: check_excess_permissions(A, {"account": "a/b", "excess": []}), []),
    "excess: some": (
        lambda: check_excess_permissions(A, {"account": "a/b", "excess": ["x"]}),
        [("operator.access_excess", A, Severity.WARN)],
    ),
}
MESSAGES = {
    "KubeBlocks: 0.8": "It has no multi-cluster support",
    "KubeBlocks: 0.9": "Of this line only 0.9.0 was tested",
    "Kubernetes: one minor version apart": "the clusters are 1 minor version apart (k8s-1 v1.34.4, k8s-2 v1.33.1)",
    "pods: one network contains the other": "the pod networks of k8s-1 (10.0.0.0/8) and k8s-2 (10.2.0.0/16) overlap",
    "pods: two nodes of one cluster": "the pod networks of k8s-1 (10.1.0.0/23) and k8s-2",
    "nodes: in another pod network": "the pod network 10.1.0.0/16 contains the address 10.1.9.9 of a node of k8s-2",
    "clocks: behind": "its clock is 60 s behind the others",
    "clocks: ahead": "its clock is 5 s ahead of the others",
    "CA: expired": "the CA certificate expired 0 minutes ago",
    "CA: less than 30 days": "the CA certificate expires in 30.0 days",
    "values: a space": "contexts has spaces around 'k8s-2'",
    "values: disabled context is not in contexts": "contextsDisabled names 'k8s-2', which is not in contexts",
    "orphans: four": "objects of Cluster etcd/etcd, which does not exist in the control plane: Pod a, b, c and 1 more",
}


test_findings = make_finding_test(CASES)


test_messages = make_message_test(CASES, MESSAGES)


# Version of KubeBlocks → its minor version, whether it is 1.1 or newer.
VERSIONS: dict[str, tuple[tuple[int, int], bool]] = {
    "0.9.5": ((0, 9), False),
    "1.0.2": ((1, 0), False),
    "v1.1.0-beta.1": ((1, 1), True),
    "1.10.0": ((1, 10), True),
    "2.0.0": ((2, 0), True),
    "main": ((0, 0), False),
}


def test_ip_mode_is_supported_from_kubernetes_1_30() -> None:
    supported = {
        version: supports_ip_mode(version) for version in ("v1.25.0", "v1.29.9", "v1.30.0+k3s1", "v1.34.4", "?")
    }
    assert supported == {"v1.25.0": False, "v1.29.9": False, "v1.30.0+k3s1": True, "v1.34.4": True, "?": False}


@pytest.mark.parametrize("version", VERSIONS)
def test_versions_of_kubeblocks(version: str) -> None:
    minor, newer = VERSIONS[version]
    assert parse_minor(version) == minor
    assert crds_belong_on_data_planes(version) is newer
    assert needs_instance_api(version) is newer


def test_findings_have_impact_and_remediation() -> None:
    findings = [finding for check, _ in CASES.values() for finding in check()]
    assert all(finding.impact and finding.remediation and finding.message for finding in findings)
    texts = [text for finding in findings for text in (finding.message, finding.impact, finding.remediation)]
    assert not any(text.endswith(".") for text in texts)
