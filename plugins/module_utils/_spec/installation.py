# Private to this collection.
"""Declare the options of the modules that install the operator, and prepare the data planes."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, ClassVar

from .option import Spec, option
from .shared import OneContextSpec


@dataclass(frozen=True, kw_only=True)
class ReleaseSpec(Spec):
    """Declare the keys of one Helm release."""

    release: str = option("Name of the release.")
    ref: str = option("Name, directory or URL of the chart.")
    version: str | None = option("Version of the chart.", default=None)
    values: dict[str, Any] = option("Values of the release.", default={}, is_secret=True)


@dataclass(frozen=True, kw_only=True)
class ChartSpec(Spec):
    """Declare the keys of one chart whose images are listed."""

    ref: str = option("Its name in the repository, a directory, or a URL.")
    version: str = option("Its version.")
    release: str = option("Name of its release.")
    values: dict[str, Any] = option("Its values.", default={}, is_secret=True)


@dataclass(frozen=True, kw_only=True)
class ImagesSpec(Spec):
    """Hold the options of the module ``images_info``."""

    charts: list[dict[str, Any]] = option("The charts.", entries=ChartSpec)
    repository: str = option("URL of the repository of those that have only a name.", default="")
    versions: list[str] = option(
        "Of the databases that are made from an addon among the charts. An empty one is the newest.", default=[]
    )
    helm_binary: str = option("Path of helm.", default="helm")


@dataclass(frozen=True, kw_only=True)
class ReleaseLockSpec(OneContextSpec):
    """Hold the options of the module ``helm_release_lock``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    namespace: str = option("Namespace of the releases and of the Lease. It must exist.", default="kb-system")
    releases: list[str] = option("Names of the Helm releases.", default=[])
    charts: list[dict[str, Any]] = option(
        "With O(state=held), what the releases should be, to compare it with Helm's records.",
        default=[],
        entries=ReleaseSpec,
    )
    duration: int = option(
        "Seconds after which another run may take the Lease, if it cannot tell whether this run still exists.",
        default=1200,
    )
    state: str = option(
        "V(locked) acquires the Lease, and V(held) fails if this run has lost it since. V(released) releases it, "
        "and fails if another run holds it.",
        default="locked",
        choices=("locked", "held", "released"),
    )


@dataclass(frozen=True, kw_only=True)
class IdentitySpec(OneContextSpec):
    """Hold the options of the module ``context_identity_info``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    expected_uid: str = option("The expected UID. Empty to accept any.", default="")


@dataclass(frozen=True, kw_only=True)
class CrdSpec(OneContextSpec):
    """Hold the options of the module ``crd_bundle``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    source: str = option("File, directory or URL with the CRDs of a KubeBlocks release.")
    namespace: str = option("Namespace of the record. It must exist.", default="kb-system")


@dataclass(frozen=True, kw_only=True)
class ObjectsSpec(OneContextSpec):
    """Hold the options of the module ``applied_objects``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    definitions: list[dict[str, Any]] = option(
        "The desired objects. Supported are Namespace, Secret, ConfigMap, Service, ServiceAccount, ClusterRole, "
        "ClusterRoleBinding, CustomResourceDefinition, Lease and KubeBlocks' Cluster.",
    )
    name_control_plane: bool = option(
        "Whether the definition of the operator's namespace gets the UID of the control plane in O(contexts), as an "
        "annotation. Other control planes refuse this data plane then.",
        default=False,
    )


@dataclass(frozen=True, kw_only=True)
class OperatorContextsSpec(OneContextSpec):
    """Hold the options of the module ``operator_contexts``."""

    state: str = option(
        "Use V(present) before the operator's Helm release is updated. Use V(pruned) afterwards. It deletes marks "
        "and credentials of contexts that the operator no longer uses, so that a later failover does not count "
        "them. Without a Deployment of the operator it changes nothing.",
        default="present",
        choices=("present", "pruned"),
    )
    token_seconds: int = option(
        "Lifetime of new tokens in seconds. The API server may grant less.",
        default=31536000,
        variable="control_plane_token_seconds",
    )


@dataclass(frozen=True, kw_only=True)
class RoleReplicaSpec(OneContextSpec):
    """Hold the options of the module ``cluster_role_replica``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    source_context: str = option("Context of the control plane.")
    source_kubeconfig: str | None = option(
        "Path of the kubeconfig of the control plane. Without it, E(KUBECONFIG) or C(~/.kube/config) is used.",
        default=None,
        is_path=True,
    )
    name: str = option("Name of the ClusterRole.", default="kubeblocks-cluster-pod-role")


@dataclass(frozen=True, kw_only=True)
class StorageClassesSpec(OneContextSpec):
    """Hold the options of the module ``storage_class_copies``."""

    NEEDS_CONTEXTS: ClassVar[bool] = False

    classes: dict[str, Any] = option("The name of each copy, and that of its original.")
