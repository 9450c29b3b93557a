# Private to this collection.
"""Check that each context still leads to the cluster that was recorded for it.

A cluster is identified by the UID of its namespace kube-system. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ..._context_names import RECORD_CONFIG_MAP
from ..._findings.finding import Finding
from ..._spec.shared import ContextSpec

CONTROL_PLANE_ANNOTATION = "kubeblocks.multicluster/control-plane"


@dataclass(frozen=True)
class ContextIdentity:
    """Hold the recorded and the observed cluster of a context, each as ``uid``, ``server`` and ``ca_hash``."""

    recorded: Mapping[str, str] | None = None  # None if the context was never recorded
    # This is None if the kubeconfig lacks the context. Its ``uid`` is empty while the cluster is unreachable.
    observed: Mapping[str, str] | None = None

    @property
    def uid(self) -> str:
        """Return the observed UID of the cluster, or else the recorded UID, or "" if neither is known."""
        return (self.observed or {}).get("uid") or (self.recorded or {}).get("uid") or ""


def check_duplicate_clusters(
    uids: Mapping[str, str], planes: Mapping[str, str], may_be_control_plane: Collection[str] = ()
) -> list[Finding]:
    """Return a fatal finding for each cluster to which more than one context leads.

    ``uids`` maps each name to the UID of kube-system, and ``planes`` maps it to "control" or "data". Only a data plane
    in ``may_be_control_plane`` may be the control plane's own cluster.
    """
    groups: dict[str, list[str]] = {}
    for name, uid in uids.items():
        groups.setdefault(uid, []).append(name)
    findings: list[Finding] = []
    for uid, names in groups.items():
        data = [name for name in names if planes[name] == "data"]
        if len(names) < 2 or (len(data) == 1 and data[0] in may_be_control_plane):
            continue
        two_data_planes = len(data) > 1
        what = "two data planes" if two_data_planes else "a control plane and a data plane"
        alternative = "" if two_data_planes else ", or set kubeblocks_control_plane_is_data_plane"
        findings.append(
            Finding(
                "identity.duplicate",
                names[-1],
                f"{' and '.join(names)} are the same cluster (kube-system has UID {uid})",
                f"{what} in one cluster fail together, and the operator would treat them as two",
                f"Use a different cluster for each host{alternative}",
            )
        )
    return findings


def check_recorded_clusters(
    observed: Mapping[str, Mapping[str, Any]],
    record: Mapping[str, Mapping[str, str]],
    control: str,
    may_be_control_plane: Collection[str] = (),
) -> list[Finding]:
    """Return a fatal finding for each context that leads to another cluster than the record of contexts says.

    This includes a new context that leads to the recorded cluster of another context. ``observed`` maps each name to
    ``context`` and ``uid``, and entries without a UID are skipped. ``record`` maps each context to an entry with
    ``uid``. ``control`` is the context of the control plane. A data plane in ``may_be_control_plane`` may be the
    control plane's own cluster if it was never recorded.
    """
    known = {entry["uid"]: context for context, entry in record.items()}
    findings: list[Finding] = []
    for name, entry in observed.items():
        before = record.get(entry["context"], {}).get("uid")
        other = known.get(entry["uid"])
        if not entry["uid"] or entry["uid"] == before or (before is None and other is None):
            continue
        if before is None and name in may_be_control_plane and record.get(control, {}).get("uid") == entry["uid"]:
            continue
        is_now = f"{entry['uid']}, which was {other}" if other else f"{entry['uid']}: renamed or rebuilt?"
        same_name = f"If it is still {other}, set kubeblocks_name to {other} for this host. " if other else ""
        findings.append(
            Finding(
                "identity.changed",
                name,
                f"context {entry['context']} was {before or 'unknown'}, is {is_now}",
                "the run would write to the wrong cluster, and the members of the recorded cluster would be missing",
                (
                    f"{same_name}Correct the context in the kubeconfig. If the old cluster is gone for good, remove "
                    f"its entry from ConfigMap {RECORD_CONFIG_MAP} in the operator's namespace (context {control})"
                ),
            )
        )
    return findings


def check_control_plane(control_uid: str, named_uids: Mapping[str, str], *, recorded: bool) -> list[Finding]:
    """Return a fatal finding for each data plane that belongs to another control plane.

    ``named_uids`` maps each data plane to the UID in the annotation of the operator's namespace there, or to "" if
    there is no annotation. ``recorded`` says whether this control plane has a record of contexts. There are no findings
    if ``control_uid`` is "", which stands for unknown.
    """
    strangers = {name: uid for name, uid in named_uids.items() if uid and control_uid and uid != control_uid}
    impact = (
        "two operators would manage the same members"
        if recorded
        else "this control plane has no record of contexts, so it is new or its context leads to another cluster"
    )
    return [
        Finding(
            "identity.other_control_plane",
            name,
            f"this data plane belongs to control plane {uid}, and this one is {control_uid}",
            impact,
            (
                "Correct the control plane's context. If that control plane is gone for good, run "
                f"replace_control_plane with control_plane_lost={uid}"
            ),
        )
        for name, uid in strangers.items()
    ]


def check_lost_control_plane(lost: str, control_uid: str, own_name: str, named_uids: Mapping[str, str]) -> list[str]:
    """Return a line for each reason why the data planes must not be detached from a lost control plane.

    They may be detached if a person has confirmed the UID of another control plane as ``lost``, no data plane belongs
    to a third one, and the present control plane is not itself a data plane of another.

    ``control_uid`` is the UID of the present control plane. ``named_uids`` maps each data plane to the UID of the
    control plane that it belongs to, and ``own_name`` is that UID for the present control plane's cluster. In these and
    in ``lost``, "" stands for none.
    """
    if own_name not in ("", control_uid):
        return [
            "the new control plane is one of the data planes. With KubeBlocks' CRDs, Kubernetes would delete the "
            "members there, with their volumes. Use another cluster"
        ]
    if not lost:
        others = sorted({*named_uids.values()} - {"", control_uid})
        return [
            f"confirm that the old control plane is gone for good: set control_plane_lost to {uid}" for uid in others
        ] or ["the data planes do not belong to another control plane"]
    if lost == control_uid:
        return [f"{lost} is the control plane of the inventory, and it responds"]
    return [
        f"{name} belongs to control plane {uid}, and not to {lost}. Check control_plane_lost and the context"
        for name, uid in named_uids.items()
        if uid not in ("", control_uid, lost)
    ]


def check_marked_control_plane(own: str, context: str, marked: Collection[str]) -> list[Finding]:
    """Return a fatal finding if the data plane that is the control plane's own cluster is marked.

    ``own`` is the name of that data plane, or "" if there is none, and ``context`` is its context.
    """
    if not own or context not in marked:
        return []
    return [
        Finding(
            "identity.control_plane_marked",
            own,
            f"context {context} is marked as unavailable, but it is the control plane itself",
            "the operator runs there: it would not start, or would not manage databases of its own cluster",
            "Remove the mark: while the control plane responds, this cluster cannot be dead",
        )
    ]


def find_identity_doubt(
    recorded: Mapping[str, str] | None, observed: Mapping[str, str] | None, control_uid: str
) -> tuple[str, str, str] | None:
    """Return why a context must not be marked because of its identity, or None if there is no such doubt.

    The reasons are that it is the control plane's own cluster (``control_uid``), was never recorded, has another UID
    than recorded, or is not in the kubeconfig. Being unreachable is none. The result is the message, the impact and the
    remediation of a finding.

    Both mappings have ``uid``, ``server`` and ``ca_hash``. ``recorded`` is None if the context was never recorded.
    ``observed`` is None if the kubeconfig lacks the context, and its ``uid`` is empty while it is unreachable.
    """
    before = (recorded or {}).get("uid", "")
    now = (observed or {}).get("uid", "")
    if control_uid and control_uid in (before, now):
        return (
            f"this is the control plane's own cluster (kube-system has UID {control_uid})",
            "the operator runs there: it would not start, or would not manage databases of its own cluster",
            "Do not mark it: while the control plane responds, this cluster cannot be dead",
        )
    if not recorded or not before:
        return (
            "this context was never recorded",
            "it may be another cluster than the one with the members, or the control plane itself",
            "Run site while the cluster is reachable",
        )
    if now == before:
        return None
    if now:
        return (
            f"this context was cluster {before}, and is {now}",
            "this may be another cluster, and the one with the members may be healthy",
            "Correct the context in the kubeconfig",
        )
    if observed is None:
        return (
            "the kubeconfig does not have this context",
            "an unreachable cluster is identified by its address and CA, which are missing here",
            "Restore the context in the kubeconfig",
        )
    return None


def find_address_doubt(
    identity: ContextIdentity, others: Mapping[str, ContextIdentity], public_cas: Collection[str]
) -> tuple[str, str, str] | None:
    """Return why the CA or the address of an unreachable context suggests another cluster than recorded.

    Another CA always does. Another address only does if the CA also signs for other clusters: its hash is in
    ``public_cas``, or several clusters in ``others`` have it. The result is the message, the impact and the remediation
    of a finding. It is None without a doubt, and for a context that responds, was never recorded or is not in the
    kubeconfig.

    A cluster can have several addresses, for example one for a VPN, and only it has a certificate of its own CA. If
    that CA signs for unknown clusters too, the verdict still protects it, because Pods query its recorded address.
    """
    recorded = identity.recorded
    observed = identity.observed
    if not recorded or not observed or observed["uid"]:
        return None
    has_other_ca = observed["ca_hash"] != recorded["ca_hash"]
    if not has_other_ca and observed["server"] == recorded["server"]:
        return None
    if not has_other_ca and observed["ca_hash"] not in find_shared_cas(others) | {*public_cas}:
        return None
    return (
        "it is unreachable, and its CA in this kubeconfig is not the recorded one"
        if has_other_ca
        else f"it is unreachable, its address in this kubeconfig is not the recorded one ({recorded['server']}), and "
        "its CA also signs for other clusters",
        "this may be another cluster, and the one with the members may be healthy",
        "Correct the context in the kubeconfig, or accept this if you are sure that it is the same cluster",
    )


def find_shared_cas(identities: Mapping[str, ContextIdentity]) -> set[str]:
    """Return the hashes of the CAs that are recorded or observed for more than one cluster.

    The keys of ``identities`` are contexts.
    """
    clusters: dict[str, set[str]] = {}
    for context, identity in identities.items():
        for entry in filter(None, (identity.recorded, identity.observed)):
            clusters.setdefault(entry["ca_hash"], set()).add(entry["uid"] or identity.uid or context)
    return {ca_hash for ca_hash, uids in clusters.items() if len(uids) > 1}


def list_possible_control_planes(contexts: Iterable[ContextSpec]) -> list[str]:
    """Return the names of the data planes that the inventory allows to be the control plane's own cluster."""
    return [context.name for context in contexts if context.may_be_control_plane]


def find_control_plane_data_plane(contexts: Mapping[str, ContextSpec], facts: Mapping[str, Mapping[str, Any]]) -> str:
    """Return the name of the data plane that is the control plane's own cluster, or "" if there is none.

    Only a data plane counts for which the inventory allows this. ``facts`` maps each name to an entry with ``uid``.
    """
    control = next((name for name, context in contexts.items() if context.plane == "control"), "")
    uid = facts.get(control, {}).get("uid")
    matching = [
        name
        for name in list_possible_control_planes(contexts.values())
        if uid and facts.get(name, {}).get("uid") == uid
    ]
    return matching[0] if matching else ""


def get_operator_endpoints(
    contexts: Mapping[str, ContextSpec], facts: Mapping[str, Mapping[str, Any]]
) -> dict[str, Mapping[str, str]]:
    """Return by context the ``server`` and the ``ca`` (base64) with which the operator reaches each data plane.

    ``facts`` maps each name to an entry with ``api_endpoint``. For the control plane's own cluster, its
    ``in_cluster_endpoint`` is used instead. A data plane that did not answer is left out. So is a data plane that may
    be the control plane's own cluster, as long as the UID of the control plane is unknown.
    """
    own = find_control_plane_data_plane(contexts, facts)
    is_control_plane_unreachable = not any(
        facts.get(name, {}).get("uid") for name, context in contexts.items() if context.plane == "control"
    )
    undecided = list_possible_control_planes(contexts.values()) if is_control_plane_unreachable else []
    return {
        context.context: facts[name]["in_cluster_endpoint" if name == own else "api_endpoint"]
        for name, context in contexts.items()
        if context.plane == "data" and name not in undecided and facts.get(name, {}).get("api_endpoint")
    }
