# Private to this collection.
"""Check the databases that use an etcd as their coordinator, such as a PostgreSQL.

The functions are pure.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ..._findings.finding import Finding
from ..._kubeblocks.rules.engine import EngineRules
from ..._kubeblocks.rules.placement import check_placement_change, check_placement_names
from ..._spec.checks import PlannedDatabase
from .context_facts import ContextFacts

_MEMBERS = 3


def check_dependent(
    database: PlannedDatabase,
    engine: EngineRules,
    control: ContextFacts,
    default: Sequence[str],
    domains: Mapping[str, str],
) -> list[Finding]:
    """Check the placement of a database that has a coordinator, and return the findings.

    An existing database must keep its placement, and a new one needs a possible and safe placement. ``database`` is an
    entry of the option ``databases``. ``default`` is the placement of its coordinator, whose first three data planes
    are used if none are requested. ``domains`` maps every data plane to its failure domain.
    """
    if existing := control.get("clusters", {}).get(f"{database.namespace}/{database.name}"):
        return check_placement_change(existing["placement"], database.placement or existing["placement"], engine.name)
    placement = database.placement or default[:_MEMBERS]
    impossible = check_placement_names(placement, list(domains), control.get("marked", []), engine.name)
    return impossible or engine.check_placement(_MEMBERS, placement, list(domains), domains)


def check_coordinator(database: PlannedDatabase, declared: Collection[str], control: ContextFacts) -> list[Finding]:
    """Return a finding if the coordinator of a new database is neither in the inventory nor in the control plane.

    ``declared`` has the databases of this run, as ``namespace/name``. The list is empty if the database already has a
    Cluster, or if the Clusters of the control plane could not be read.
    """
    key = f"{database.namespace}/{database.name}"
    if (
        "placements" not in control
        or key in control["placements"]
        or database.etcd in {*declared, *control["placements"]}
    ):
        return []
    message = f"its etcd {database.etcd} is neither in the inventory nor in the control plane"
    return [Finding("postgresql.etcd", key, message, "it could elect no primary", "Correct its etcd, or add that")]
