# Private to this collection.
"""Declare the options of the modules that observe clusters, and mark them."""

from __future__ import annotations

from dataclasses import dataclass

from .option import option, with_default
from .shared import DatabaseName, OneContextSpec, SharedSpec


@dataclass(frozen=True, kw_only=True)
class HealthSpec(SharedSpec):
    """Hold the options of the module ``context_health_info``."""

    databases: list[DatabaseName] = option(
        "Databases to check while the control plane does not respond. Otherwise all Clusters are checked.", default=[]
    )
    in_cluster: str = option(
        "Whether to use a temporary Pod in the control plane as another vantage (V(always)), or only running "
        "members (V(members)). Check mode creates no Pod.",
        default="always",
        choices=("always", "members"),
    )
    probe_image: str = option("Image of this Pod. It needs a shell and kubectl.", default="")
    window: float = option(
        "Seconds for which the verdicts must be stable, at least 10. If they change, up to twice this time is used.",
        default=60.0,
    )
    samples: int = option("Minimum number of samples with the same verdict, at least 3.", default=5)
    request_timeout: float = with_default(SharedSpec, "request_timeout", 3.0)


@dataclass(frozen=True, kw_only=True)
class FailoverSpec(HealthSpec, OneContextSpec):
    """Hold the options of the module ``context_mark``."""

    in_cluster: str = option(
        "Whether to use a temporary Pod in the control plane as another vantage, or only running members.",
        default="always",
        choices=("always", "members"),
        variable="failover_in_cluster",
    )
    window: float = option(
        "Seconds for which the verdicts must be stable, at least 10. If they change, up to twice this time is used.",
        default=60.0,
        variable="failover_window",
    )
    samples: int = option(
        "Minimum number of samples with the same verdict, at least 3.", default=5, variable="failover_samples"
    )
    state: str = option(
        "Whether the contexts must be marked or unmarked.", default="marked", choices=("marked", "unmarked")
    )
    names: list[str] = option(
        "Contexts to mark or unmark. By default all dead ones, and in failback all marked ones.",
        default=[],
        variable="failover_names",
        names_contexts=True,
    )
    simulate: bool = option(
        "Show what would happen if O(names) were dead. Takes one sample and writes nothing except a short-lived "
        "Pod. The members in these contexts are assumed to be lost.",
        default=False,
    )
    purpose: str = option(
        "Purpose of the mark. With C(maintenance), a running context can be marked.",
        default="failure",
        choices=("failure", "maintenance"),
        variable="failover_purpose",
    )
    command: str = option("Beginning of the next command that is shown after a refusal.", default="ansible-playbook")
    reason: str = option("Reason, for the record of marks.", default="", variable="failover_reason")
    orphans: str = option(
        "In failback, what to do with orphans: objects whose Cluster no longer exists in the control plane.",
        default="report",
        choices=("report", "adopt", "delete"),
        variable="failover_orphans",
    )
    delete_claims: list[str] = option(
        "In failback, PersistentVolumeClaims (namespace/name) that may be deleted.",
        default=[],
        variable="failover_delete_claims",
    )
    method: str = option(
        "How the mark is written. C(helm) upgrades the release from its own record, C(patch) patches both Deployments.",
        default="auto",
        choices=("auto", "helm", "patch"),
        variable="failover_method",
    )
    watch_timeout: int = option(
        "Seconds to wait until the operator works. After that, the previous state is restored.",
        default=420,
        variable="failover_watch_timeout",
    )
    sync_timeout: int = option(
        "Seconds after which an operator ends if it cannot fill its caches. If its metrics cannot be read, it must "
        "run for longer than that.",
        default=345,
    )
    members_timeout: int = option(
        "In failback, seconds to wait until the members vote again.", default=300, variable="failover_members_timeout"
    )


@dataclass(frozen=True, kw_only=True)
class LostControlPlaneSpec(OneContextSpec):
    """Hold the options of the module ``lost_control_plane``."""

    uid: str = option(
        "The UID of a control plane that is gone for good. Only for the entry point C(replace).",
        default="",
        variable="control_plane_lost",
    )
