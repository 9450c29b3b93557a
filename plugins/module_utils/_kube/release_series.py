# Private to this collection.
"""Describe what differs between the release series of KubeBlocks.

All other code is written for 1.0. The source of these facts is the programs, charts and etcd addons of 1.0.2 and 0.9.0.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from .errors import ModuleError
from .rbac import RBAC_GROUP, Rule
from .versions import is_full_version, parse_minor

APPS = "apps.kubeblocks.io/v1"
WORKLOADS = "workloads.kubeblocks.io/v1"
OPERATIONS = "operations.kubeblocks.io/v1alpha1"
# The features that a release series may lack, in the words that messages use.
TLS = "TLS"
POSTGRESQL = "PostgreSQL"
REPAIR = "repair"
RESTORE = "restore"
TAKEOVER = "a new control plane"
METRICS = "metrics"
ETCD_SETTINGS = "another version or other settings of etcd"
POD_SETTINGS = "settings for the Pods of members"


@dataclass(frozen=True, eq=False)
class ReleaseSeries:
    """Describe one release series of KubeBlocks, such as 0.9, by how it differs from 1.0."""

    name: str
    defaults: Mapping[str, Any] = field(repr=False)  # the defaults of the Ansible roles that depend on the series
    agent_ports: Mapping[str, int]  # the ports of KubeBlocks' agent in the Pod of a member, by name
    apis: Mapping[str, str] = field(default_factory=dict)  # an API version of 1.0 → its counterpart in this series
    peer_infix: str = ""  # what the name of a member's Service has in addition to the name of its Pod
    keeps_ports: bool = True  # whether KubeBlocks leaves a port in place that was added to a member's Service
    needs_stubs: bool = False  # whether data planes need stubs, see _kubeblocks/stubs.py
    operator_rules: Sequence[Rule] = ()  # RBAC rules that the operator needs in a data plane, besides those for 1.0
    user_rules: Sequence[Rule] = ()  # RBAC rules that the user needs in a data plane, besides those for 1.0
    lacks: Mapping[str, str] = field(default_factory=dict)  # a missing feature → what to do without it

    def get_api(self, api: str) -> str:
        """Return the API version that this release series has in place of an API version of 1.0.

        An API version that does not differ in this release series is returned as it is.
        """
        return self.apis.get(api, api)

    def translate(self, path: str) -> str:
        """Translate the API path of objects from the form of KubeBlocks 1.0 to that of this release series.

        For 0.9, ``/apis/apps.kubeblocks.io/v1/clusters`` gets ``v1alpha1`` in place of ``v1``. A path whose API version
        does not differ is returned as it is.
        """
        for api, own in self.apis.items():
            if path.startswith(f"/apis/{api}/"):
                return path.replace(api, own, 1)
        return path

    def list_refusals(self, features: Collection[str]) -> list[tuple[str, str]]:
        """Return a pair of reason and remedy for each of these features that this release series lacks.

        ``features`` are constants of this module, such as TLS. A reason is a text such as ``this collection does not
        offer TLS with KubeBlocks 0.9``.
        """
        return [
            (f"this collection does not offer {feature} with KubeBlocks {self.name}", cure)
            for feature, cure in self.lacks.items()
            if feature in features
        ]

    def require(self, subject: str, *features: str) -> None:
        """Raise ModuleError if this release series lacks one of these features.

        The message has a line for each missing feature, which begins with ``subject``.
        """
        if refusals := self.list_refusals(features):
            raise ModuleError("\n".join(f"{subject}: {reason}. {cure}." for reason, cure in refusals))


CURRENT = ReleaseSeries(
    "1.0",
    {"etcd_chart_version": "1.0.2", "etcd_definition": "etcd-3", "operator_values": {}, "images": []},
    {"http": 3501, "streaming": 3502},
)
OLDER = ReleaseSeries(
    "0.9",
    {
        "etcd_chart_version": "0.9.0",
        "etcd_definition": "etcd-0.9.0",
        # Otherwise the chart would install eight addons, and its hook for CRDs would stop the operator in each upgrade.
        "operator_values": {"addonController": {"enabled": False}, "crd": {"enabled": False}},
        "images": ["docker.io/msoap/shell2http:1.16.0", "quay.io/coreos/etcd:v3.5.6"],  # fixed in the charts
    },
    {"lorry-http-port": 3501, "lorry-grpc-port": 50001, "role-probe": 36501},
    apis={APPS: f"{APPS}alpha1", WORKLOADS: f"{WORKLOADS}alpha1", OPERATIONS: f"{APPS}alpha1"},
    peer_infix="-peer",
    keeps_ports=False,
    needs_stubs=True,
    operator_rules=[{"apiGroups": [RBAC_GROUP], "resources": ["clusterrolebindings"], "verbs": ["list", "watch"]}],
    user_rules=[
        {"apiGroups": [group], "resources": resources.split(), "verbs": verbs.split()}
        for group, resources, verbs in (
            ("apiextensions.k8s.io", "customresourcedefinitions", "get create patch delete"),
            ("apps.kubeblocks.io", "clusters", "get list create patch delete"),
            ("", "pods services configmaps secrets persistentvolumeclaims serviceaccounts", "list"),
            (RBAC_GROUP, "rolebindings", "list"),
            (RBAC_GROUP, "clusterroles", "escalate"),  # the ClusterRole of database Pods has many rights
        )
    ],
    lacks={
        TLS: "Set etcd_tls to false",
        POSTGRESQL: "Remove it from the inventory, or use KubeBlocks 1.0",
        ETCD_SETTINGS: "Remove etcd_version, etcd_quota, etcd_retention and the two timeouts from the inventory",
        POD_SETTINGS: (
            "Remove kubeblocks_node_selector, kubeblocks_tolerations, kubeblocks_priority_class, "
            "kubeblocks_pod_labels and kubeblocks_pod_annotations"
        ),
        METRICS: "Remove metrics_enabled",
        REPAIR: "See 'Without repair' in docs/explanation/kubeblocks-guide.md",
        RESTORE: "Restore a backup in other clusters with KubeBlocks 1.0",
        TAKEOVER: "The members go on without one. Copy their data to a new etcd with etcdctl",
    },
)
ALL_SERIES = (CURRENT, OLDER)


def is_supported(version: str) -> bool:
    """Return whether this collection supports a version of KubeBlocks: 0.9.0, or a complete version of 1.0."""
    return version == "0.9.0" or (parse_minor(version) == parse_minor(CURRENT.name) and is_full_version(version))


def find_series(version: str) -> ReleaseSeries:
    """Return the release series of a version of KubeBlocks.

    Every version outside 0.9 counts as 1.0. preflight refuses the versions that are not supported.
    """
    return OLDER if parse_minor(version) == parse_minor(OLDER.name) else CURRENT


def get_cluster_series(cluster: Mapping[str, Any]) -> ReleaseSeries:
    """Return the release series that the ``apiVersion`` of a Cluster belongs to, or 1.0 if it is unknown."""
    return next((line for line in ALL_SERIES if line.get_api(APPS) == cluster.get("apiVersion")), CURRENT)
