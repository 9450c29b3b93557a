# Private to this collection.
"""Decide in which clusters ``uninstall`` may delete, and which databases.

The functions are pure.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

from ..._kubeblocks.rules.agreement import choose_version, list_versions

# The levels of uninstall. Each level includes the levels before it.
DATABASES, OPERATOR, LOAD_BALANCERS, NAMESPACES, CILIUM = LEVELS = (
    "databases",
    "operator",
    "load_balancers",
    "namespaces",
    "cilium",
)
NO_NETWORK = "uninstall.no_network"
ADOPTED_OPERATOR = "uninstall.earlier_operator"
FOREIGN_DATABASE = "uninstall.foreign_database"


class Seen(NamedTuple):
    """Describe a cluster that responds, by its own UID and that of its control plane."""

    uid: str
    owner: str  # the UID of the control plane in the annotation of the operator's namespace, or ""


def choose_owner(control: str, seen: Mapping[str, Seen], known: Mapping[str, str]) -> str:
    """Return the UID of the control plane whose installation is to be removed, or "" if it cannot be determined.

    ``control`` is the host of the control plane. Its recorded UID in ``known`` counts first, and then its UID in
    ``seen``. If the control plane is dead and was not recorded, the result is the UID that most data planes name, if at
    least two do.
    """
    if control in known or control in seen:
        return known.get(control) or seen[control].uid
    counts = Counter(each.owner for each in seen.values() if each.owner)
    return next((uid for uid, count in counts.most_common(1) if count > 1), "")


def find_wrong_clusters(owner: str, seen: Mapping[str, Seen], known: Mapping[str, str]) -> list[str]:
    """Return a message for each cluster that is not the recorded one, or belongs to another control plane.

    ``owner`` is the UID of the expected control plane, and there is a message too if it is "". ``known`` maps each host
    to its recorded UID. Only the clusters in ``seen``, which have responded, are checked. Each message is a plain text
    that says why ``uninstall`` refuses.
    """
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
    """Return the copies of one Cluster that may be true: the copy that most data planes have, or else all.

    ``copies`` maps each context to its copy. Without a majority, each copy may be the true one and can prevent a
    deletion. The copies that are protected against deletion then come first.
    """
    versions = list_versions(copies)
    common = choose_version(versions, len(copies), ())
    return [common.content] if common else sorted((each.content for each in versions), key=_is_protected, reverse=True)


def _is_protected(cluster: Mapping[str, Any]) -> bool:
    """Return whether a Cluster has the termination policy ``DoNotTerminate``."""
    return bool(cluster["spec"].get("terminationPolicy") == "DoNotTerminate")


def find_database_refusals(
    level: str,
    named: Collection[str],
    own: Mapping[str, Mapping[str, Any]],
    others: Collection[str],
    coordinators: Mapping[str, str],
) -> list[str]:
    """Return a message for each reason why ``uninstall`` must not go on at this level with the named databases.

    A named database must have a valid name, be created by ``site``, not be protected, and not be the coordinator of a
    database that stays. Above the level ``databases``, every database of ``site`` must be named, and at that level at
    least one, if there is any. A valid name of a database that does not exist is accepted.

    ``own`` has the Clusters that ``site`` has created, and ``others`` names the remaining Clusters. ``coordinators``
    maps each database to its etcd. All names are ``namespace/name``.
    """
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
    """Return a message for each database outside of the configured namespaces that claims to use a named etcd.

    Each message is a plain text that says why ``uninstall`` refuses. ``coordinators`` maps such databases to their
    etcds. Any team can have made these databases up, so nobody is asked to delete them, and the list is empty if
    ``accept`` has the risk ``FOREIGN_DATABASE``.
    """
    return [
        f"{etcd} is in use by {key}, says a copy outside of kubeblocks_database_namespaces. If that is made up, or may "
        f"lose its primary: -e kubeblocks_accept_once={FOREIGN_DATABASE}"
        for key, etcd in coordinators.items()
        if etcd in named and FOREIGN_DATABASE not in accept
    ]


def _advise(level: str, named: Collection[str], own: Collection[str]) -> str:
    """Return advice on the options that delete databases, for a user who has not named all of them.

    ``own`` names all databases of ``site``. If some are ``named``, the advice is to use the level ``databases``.
    Otherwise it lists the databases and says how to delete one, and at a higher ``level`` also how to delete all.
    People paste the advice, so it never has options that delete more than they have asked for.
    """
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
