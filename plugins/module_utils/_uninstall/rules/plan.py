# Private to this collection.
"""In which clusters uninstall may delete, and which databases. Pure functions."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from ..._kubeblocks.rules.agreement import choose_version, list_versions

# Each includes those before it.
DATABASES, OPERATOR, LOAD_BALANCERS, NAMESPACES, CILIUM = LEVELS = (
    "databases",
    "operator",
    "load_balancers",
    "namespaces",
    "cilium",
)
NO_NETWORK, ADOPTED_OPERATOR = "uninstall.no_network", "uninstall.earlier_operator"
FOREIGN_DATABASE = "uninstall.foreign_database"


class Seen(NamedTuple):
    """A cluster that responds. ``owner``: UID of the control plane that its namespace names, empty if none."""

    uid: str
    owner: str


def choose_owner(control: str, seen: Mapping[str, Seen], known: Mapping[str, str]) -> str:
    """The UID of the control plane. If it is dead and unknown, the one that at least two data planes name."""
    if control in known or control in seen:
        return known.get(control) or seen[control].uid
    counts = Counter(each.owner for each in seen.values() if each.owner)
    return next((uid for uid, count in counts.most_common(1) if count > 1), "")


def find_wrong_clusters(owner: str, seen: Mapping[str, Seen], known: Mapping[str, str]) -> list[str]:
    """``known``: host → its recorded UID. A line for each cluster in which nothing may be deleted."""
    lines = [] if owner else ["neither the control plane nor two of its data planes respond. Run again when they do"]
    for name, each in seen.items():
        if known.get(name, each.uid) != each.uid:
            lines.append(
                f"{name} was cluster {known[name]}, and is {each.uid}. Correct its context. If the old one is gone for "
                "good, remove its host from the inventory"
            )
        elif owner and each.owner not in ("", owner):
            lines.append(f"{name} belongs to control plane {each.owner}, and not to {owner}. Correct the contexts")
    return lines


def select_credible(copies: Mapping[str, dict[str, Any]]) -> list[dict[str, Any]]:
    """``copies``: context → its copy of one Cluster. The one that most have. Without one, each may be the true one and
    can prevent a deletion, and those that are protected come first."""
    versions = list_versions(copies)
    common = choose_version(versions, len(copies), ())
    return [common.content] if common else sorted((each.content for each in versions), key=_is_protected, reverse=True)


def _is_protected(cluster: Mapping[str, Any]) -> bool:
    return bool(cluster["spec"].get("terminationPolicy") == "DoNotTerminate")


def find_database_refusals(
    level: str,
    named: Collection[str],
    own: Mapping[str, Mapping[str, Any]],
    others: Collection[str],
    coordinators: Mapping[str, str],
) -> list[str]:
    """All as namespace/name. ``own``: the Clusters that site has created. ``coordinators``: database → its etcd."""
    lines = [
        f"{key} is not namespace/name. Correct it" for key in named if not re.fullmatch(r"[-a-z0-9]+/[-.a-z0-9]+", key)
    ]
    lines += [f"{key} was not created by site. Delete it yourself, or do not name it" for key in named if key in others]
    for key, cluster in own.items():
        if key in named and _is_protected(cluster):
            lines.append(f"{key} has the termination policy DoNotTerminate. Change it with site first")
    lines += [
        f"{etcd} is in use by {key}, which would lose its primary. Name both, or neither"
        for key, etcd in coordinators.items()
        if etcd in named and key not in named
    ]
    if own.keys() - {*named} and (level != DATABASES or not named):
        lines.append(f"databases are only deleted, with all their data, if you name them. {_advise(level, named, own)}")
    return lines


def find_foreign_users(named: Collection[str], coordinators: Mapping[str, str], accept: Collection[str]) -> list[str]:
    """``coordinators``: of the databases that any team can have made up. Nobody is asked to delete these."""
    return [
        f"{etcd} is in use by {key}, says a copy outside of kubeblocks_database_namespaces. If that is made up, or may "
        f"lose its primary: -e uninstall_accept={FOREIGN_DATABASE}"
        for key, etcd in coordinators.items()
        if etcd in named and FOREIGN_DATABASE not in accept
    ]


def _advise(level: str, named: Collection[str], own: Collection[str]) -> str:
    """People paste what it says, so it never has options that delete more than they have asked for."""
    others = ", ".join(key for key in own if key not in named)
    if named:
        return (
            f"The level {level} also removes the operator of {others}. To delete only {', '.join(named)}, add "
            f"-e uninstall_level={DATABASES}"
        )
    one = f"There are: {others}. To delete one: -e uninstall_level={DATABASES} -e uninstall_databases=NAMESPACE/NAME"
    if level == DATABASES:
        return one
    return f"{one}. To delete all of them, and the operator: -e uninstall_databases={','.join(own)}"
