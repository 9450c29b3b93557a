# Private to this collection.
"""Why a PostgreSQL is not created or changed. Pure functions."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any

from ..._kubeblocks.rules.cluster_object import parse_database, parse_size
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.quorum import QuorumState, get_failure_domain
from ..._report import FatalFinding, Finding
from ..pod.election import MEMBERS
from ..pod.patches import FITS
from .objects import Setup
from .programs import read_programs
from .settings import find_unsafe_parameters, get_programs

# Before 4.0.7, an etcd member that was cut off could demote a healthy primary.
_OLDEST_PATRONI = (4, 0, 7)
_NAME = re.compile(r"[a-z]([-a-z0-9]{0,28}[a-z0-9])?")
# Above, Patroni's leader key ends first. Below, a few lost packets would be a failover.
_FAILOVER_SECONDS = range(2, 16)
_FIXED = ("version", "image", "storage", "storage_class", "resources")


def check_options(name: str, setup: Setup) -> list[Finding]:
    problems = [
        (f"postgresql_parameters has {each}", "commits could be lost, or Patroni sets it itself", "Remove it")
        for each in find_unsafe_parameters(setup.parameters)
    ]
    if not _NAME.fullmatch(name):
        cure = "Use at most 30 small letters, digits and dashes, with a letter first"
        problems.append((f"postgresql_name is {name!r}", "it becomes a part of the names of Services", cure))
    if parse_size(setup.storage) < 2**30:
        problems.append((f"postgresql_storage is {setup.storage!r}", "the WAL would fill it", "Use 1Gi or more"))
    if setup.failover_seconds not in _FAILOVER_SECONDS:
        cure = f"Use {_FAILOVER_SECONDS[0]} to {_FAILOVER_SECONDS[-1]}"
        impact = "a failover would come too early, or no later than without it"
        problems.append((f"postgresql_failover_seconds is {setup.failover_seconds}", impact, cure))
    return [FatalFinding("postgresql.option", name, *texts) for texts in problems]


def check_change(database: Database, existing: Setup, requested: Setup, placement: Sequence[str]) -> list[Finding]:
    """``placement``: the requested one, which may be empty."""
    values = {name: (getattr(existing, name), getattr(requested, name)) for name in _FIXED}
    values["placement"] = (list(database.placement), list(placement or database.placement))
    return [
        FatalFinding(
            "postgresql.changed",
            database.key,
            f"postgresql_{name} is {json.dumps(new)}, but it was created with {json.dumps(old)}",
            "this collection cannot change that yet",
            "Set it to the old value",
        )
        for name, (old, new) in values.items()
        if old != new
    ]


def check_domains(placement: Sequence[str], domains: Mapping[str, str]) -> list[Finding]:
    count = len({get_failure_domain(context, domains) for context in placement})
    if count == len(placement) == MEMBERS:
        return []
    return [
        FatalFinding(
            "postgresql.domains",
            "placement",
            f"PostgreSQL would be in {', '.join(placement)}, which are {count} failure domains",
            "each of its three members needs one of its own, or one failure could stop writes and lose commits",
            "Set postgresql_placement to three data planes that do not fail together",
        )
    ]


def check_etcd(
    key: str, cluster: Mapping[str, Any] | None, state: QuorumState | None, placement: Sequence[str]
) -> list[Finding]:
    """``key``, ``cluster`` and ``state``: of the etcd, None if it does not exist. ``placement``: of the PostgreSQL."""
    if cluster is None or state is None:
        problems = [("this etcd does not exist", "Patroni elects the primary in it", "Run site without --tags")]
    else:
        problems = _find_etcd_problems(cluster, state, placement)
    return [FatalFinding("postgresql.etcd", key, *texts) for texts in problems]


def _find_etcd_problems(
    cluster: Mapping[str, Any], state: QuorumState, placement: Sequence[str]
) -> list[tuple[str, str, str]]:
    etcd, problems = parse_database(cluster, "etcd"), []
    if min([state.spare, *state.spare_after_next.values()]) < 0:
        cure = "Repair it, see status, or use an etcd over three failure domains"
        problems.append((state.message, "without its quorum nobody replaces a lost primary", cure))
    if others := [context for context in placement if not etcd.members_in(context)]:
        cure = "Set postgresql_placement to clusters of this etcd"
        problems.append((f"it has no member in {', '.join(others)}", "Patroni would not reach it from there", cure))
    if etcd.has_unique_services:
        cure = "Connect the clusters with a mesh, and use an etcd with etcd_peer_exposure: mesh"
        problems.append(("its members use load balancers", "those of PostgreSQL only work in a mesh", cure))
    if any(each.get("tls") for each in cluster["spec"]["componentSpecs"] if each["name"] == etcd.component):
        problems.append(("it has TLS", "Patroni would get no certificate", "Use an etcd without TLS"))
    return problems


def make_image_command(version: int) -> list[str]:
    """For a Pod, whose last message is for ``check_image``."""
    of_server = " ".join(f"{get_programs(version)}/{name}" for name in ("postgres", "pg_waldump"))
    script = (
        f"for each in bash curl python3 /usr/sbin/pgbouncer {of_server}; do "
        'test -x "`command -v $each`" || echo "lacks $each"; done; '
        'grep -q "^postgres:[^:]*:101:" /etc/passwd || echo "lacks a user postgres with the ID 101"; '
        'python3 -c "import psycopg2" || echo "lacks psycopg2"; '
        'patroni --version; python3 -c "$0"'
    )
    return ["sh", "-c", f"{{ {script}; }} >/dev/termination-log; true", read_programs()["patches.py"]]


def check_image(image: str, output: str) -> list[Finding]:
    lacking = re.findall(r"^lacks ([\w /]+)$", output, re.MULTILINE)
    version = re.search(r"^patroni (\d+)\.(\d+)\.(\d+)", output, re.MULTILINE)
    if not version or tuple(map(int, version.groups())) < _OLDEST_PATRONI:
        lacking.append(f"Patroni {'.'.join(map(str, _OLDEST_PATRONI))} or newer")
    elif FITS not in output:
        lacking.append("a Patroni that the patches of this collection fit")
    impact, cure = "the members would not start, or not fail over safely", "Set postgresql_image or postgresql_version"
    return [FatalFinding("postgresql.image", image, f"it lacks {', '.join(lacking)}", impact, cure)] if lacking else []
