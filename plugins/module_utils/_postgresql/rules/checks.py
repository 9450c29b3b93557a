# Private to this collection.
"""Find the reasons for which a PostgreSQL is not created or not changed.

Each check returns a list of findings, which is empty if all is well. The functions are pure.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import Any

from ..._findings.finding import Finding
from ..._guard.election.election import MEMBERS
from ..._guard.patroni.patches import FITS
from ..._kube.quantities import is_quantity, is_size, parse_quantity, parse_size
from ..._kubeblocks.rules.cluster_object import parse_database
from ..._kubeblocks.rules.database import Database
from ..._kubeblocks.rules.quorum import QuorumState, get_failure_domain
from ..._report import format_size, make_line
from .members import Report
from .parameters import NEEDED_BY, Problem, find_misfits, find_refused, get_memory, is_less
from .setup import Setup

TESTED_PATRONI = ("4.1.0",)
# Before Patroni 4.0.7, an etcd member that was cut off could demote a healthy primary. Patroni 4.2 has another design.
_OLDEST_PATRONI = (4, 0, 7)
_UNKNOWN_PATRONI = (4, 2)
# From these versions on, etcd wants a token for more calls. Patroni sends it from 4.1.1 on.
_STRICT_ETCD = {(3, 5): 28, (3, 6): 9}
_PATRONI_FOR_STRICT_ETCD = (4, 1, 1)
_NAME = re.compile(r"[a-z]([-a-z0-9]{0,28}[a-z0-9])?")
_RESOURCE = re.compile(r"cpu|memory|ephemeral-storage|hugepages-.+|.+/.+")
_MOST_DRAIN_SECONDS = 3600
# With more seconds, Patroni's leader key would expire first. With fewer, a few lost packets would cause a failover.
_FAILOVER_SECONDS = range(2, 16)
_LEAST_MEMORY = 2**28
_LEAST_PROXY_MEMORY = 2**26
_MOVE = (
    "Set it back. Or create a second PostgreSQL, and copy the data with pg_dump. If it has never worked since it was "
    "created, uninstall this database, and run site again"
)


def check_quantities(name: str, setup: Setup) -> list[Finding]:
    """Return a refusal for each invalid volume size or resource in a setup.

    ``name`` is that of the database, and is the subject of the refusals. This check comes first, because the parameters
    are computed from these quantities.
    """
    problems = _find_resource_problems(setup.resources, "postgresql_resources", _LEAST_MEMORY)
    problems += _find_resource_problems(setup.proxy_resources, "postgresql_proxy_resources", _LEAST_PROXY_MEMORY)
    if not is_size(setup.storage):
        problems.append((f"postgresql_storage is {setup.storage!r}", "that is not a size", "Write it like 10Gi"))
    return [Finding("postgresql.option", name, *texts) for texts in problems]


def check_options(name: str, setup: Setup) -> list[Finding]:
    """Return a refusal for each invalid name, parameter, volume size, pool size or timeout of a PostgreSQL.

    ``name`` is that of the database, and may have up to 30 small letters, digits and dashes. A volume needs 1Gi or
    more. The quantities in the setup must be valid, as ``check_quantities`` ensures.
    """
    problems = [*find_refused(setup.parameters)]
    volume = parse_size(setup.storage)
    if not _NAME.fullmatch(name):
        cure = "Use at most 30 small letters, digits and dashes, with a letter first"
        problems.append((f"postgresql_name is {name!r}", "it becomes a part of the names of Services", cure))
    if volume < 2**30:
        problems.append((f"postgresql_storage is {setup.storage!r}", "the WAL would fill it", "Use 1Gi or more"))
    else:
        problems += find_misfits(setup.all_parameters, volume, get_memory(setup.resources))
    if setup.pool_size < 0:
        problems.append((f"postgresql_pool_size is {setup.pool_size}", "it is negative", "Use 0 for the default"))
    if setup.failover_seconds not in _FAILOVER_SECONDS:
        cure = f"Use {_FAILOVER_SECONDS[0]} to {_FAILOVER_SECONDS[-1]}"
        impact = "a failover would come too early, or no later than without it"
        problems.append((f"postgresql_failover_seconds is {setup.failover_seconds}", impact, cure))
    if not 0 <= setup.drain_seconds <= _MOST_DRAIN_SECONDS:
        impact = "a drain could not wait for that long"
        cure = f"Choose 0 to {_MOST_DRAIN_SECONDS} seconds, such as 600"
        problems.append((f"postgresql_drain_seconds is {setup.drain_seconds}", impact, cure))
    return [Finding("postgresql.option", name, *texts) for texts in problems]


def _find_resource_problems(resources: Mapping[str, Any], variable: str, least_memory: int) -> list[Problem]:
    """Return the mistakes in requests and limits that would keep a new Pod from starting.

    Each mistake is a tuple of what is wrong, its impact and its cure. Kubernetes would only refuse such mistakes when
    the old Pod is gone. ``variable`` is the name for the messages, and ``least_memory`` is the lowest limit in bytes.
    """
    impact = "a new Pod would not start"
    cure = f"Correct {variable}"
    if resources.keys() - {"requests", "limits"} or not all(isinstance(each, dict) for each in resources.values()):
        return [(f"{variable} has something else than requests and limits", impact, cure)]
    requests, limits = (
        {name: parse_quantity(value) for name, value in resources.get(kind, {}).items() if is_quantity(value)}
        for kind in ("requests", "limits")
    )
    given = [item for section in resources.values() for item in section.items()]
    invalid = [name for name, value in given if not is_quantity(value) or parse_quantity(value) <= 0]
    problems = [f"{name} in {variable} is no quantity, such as 500m or 2Gi" for name in invalid]
    unknown = [name for name in requests | limits if not _RESOURCE.fullmatch(str(name))]
    problems += [f"{name} in {variable} is no resource, such as cpu or memory" for name in unknown]
    problems += [
        f"{name} is requested with {resources['requests'][name]}, but its limit is {resources['limits'][name]}"
        for name, value in requests.items()
        if value > (limits.get(name) or value)
    ]
    if 0 < limits.get("memory", 0) < least_memory:
        problems.append(
            f"the limit of memory is {resources['limits']['memory']}, but it needs {format_size(least_memory)}"
        )
    return [(problem, impact, cure) for problem in problems]


def check_change(database: Database, existing: Setup, requested: Setup, placement: Sequence[str]) -> list[Finding]:
    """Return refusals if a database would get another major version, StorageClass or placement, or less storage.

    ``placement`` is the requested placement. If it is empty, the present placement stays.
    """
    values = {
        "version": (existing.version, requested.version, "another major version cannot read the data"),
        "storage_class": (existing.storage_class, requested.storage_class, "the volumes cannot move"),
        "placement": (list(database.placement), list(placement or database.placement), "the members cannot move"),
    }
    if parse_size(requested.storage) < parse_size(existing.storage):
        values["storage"] = (existing.storage, requested.storage, "a volume cannot become smaller")
    return [
        Finding(
            "postgresql.changed",
            database.key,
            f"postgresql_{name} is {json.dumps(new)}, but it has {json.dumps(old)}",
            impact,
            _MOVE,
        )
        for name, (old, new, impact) in values.items()
        if old != new
    ]


def check_home(key: str, home: str, placement: Sequence[str]) -> list[Finding]:
    """Return a refusal if the home of the primary is not in the placement of the database ``key``.

    An empty ``home`` means that there is none, which is accepted.
    """
    message = f"postgresql_primary is {home}"
    impact = "it has no member there"
    cure = f"Use one of {', '.join(placement)}"
    return [Finding("postgresql.option", key, message, impact, cure)] if home and home not in placement else []


def check_in_use(values: Mapping[str, str], reports: Mapping[str, Report]) -> list[Finding]:
    """Return a refusal for each parameter that is too low for a member's prepared transactions or slots.

    Such a member would not start again. ``values`` are the new parameters as the trial has shown them, and ``reports``
    is by Pod. A member whose server has not answered gets no refusal here, and is left to ``check_unknown_use``. A
    ``wal_level`` below ``logical`` is refused for a member with logical slots.
    """
    return [
        Finding(
            "postgresql.in_use",
            pod,
            f"{name} would be {values[name]}, but the number of its {NEEDED_BY[name]} is {count}",
            "it would not start again",
            "Remove these first, or keep the parameter",
        )
        for pod, report in reports.items()
        for name, count in report.in_use.items()
        if name in values and count and (values[name] in ("minimal", "replica") or is_less(values[name], str(count)))
    ]


def check_unknown_use(before: Mapping[str, str], values: Mapping[str, str], unanswered: Sequence[str]) -> list[Finding]:
    """Return refusals if a limit for slots or prepared transactions is lowered while a member does not answer.

    ``before`` and ``values`` are the present and the new parameters, as their trials have shown them. ``unanswered``
    are the members that do not say how many slots and prepared transactions they have. There is one refusal for each
    such member and lowered parameter. A ``wal_level`` that is no longer ``logical`` counts as lowered.
    """
    lowered = [
        name
        for name in NEEDED_BY.keys() & before.keys() & values.keys()
        if is_less(values[name], before[name]) or before[name] == "logical" != values[name]
    ]
    return [
        Finding(
            "postgresql.in_use",
            pod,
            f"{name} would be {values[name]}, and it does not say how many {NEEDED_BY[name]} it has",
            "it might not start again",
            "Run again when it responds, or keep the parameter",
        )
        for pod, name in product(unanswered, sorted(lowered))
    ]


def check_marks(database: Database, marked: Sequence[str]) -> list[Finding]:
    """Return a list with one refusal if ``marked`` has any context, and otherwise an empty list.

    The refusal says that the members cannot get new Pods or volumes while a cluster is marked. Call this only for a
    change that needs them.
    """
    impact = "its members need new Pods or volumes, and one more member away would stop writes"
    cure = "Run failback first. Until then, use the earlier inventory and the earlier version of this collection"
    message = f"{', '.join(marked)} is marked as unavailable"
    return [Finding("postgresql.marked", database.key, message, impact, cure)] if marked else []


def check_new_volumes(database: Database, pods: Sequence[str], size: str) -> list[Finding]:
    """Return a risk if members must lose their volumes and copy all data to reach a larger size.

    ``pods`` are the members whose volumes cannot grow. The id of the risk has the size, so that an acceptance does not
    hold for the next enlargement.
    """
    message = f"the StorageClass of {', '.join(pods)} does not let a volume grow to {size}"
    impact = "one after the other, they would lose their volumes, and copy all data into new ones"
    cure = "Add this id to kubeblocks_accept_once, or set allowVolumeExpansion if your storage can do that"
    risk = Finding(f"postgresql.new_volumes={database.key}:{size}", database.key, message, impact, cure)
    return [risk] if pods else []


def check_domains(placement: Sequence[str], domains: Mapping[str, str]) -> list[Finding]:
    """Return a refusal unless the placement has three data planes in three different failure domains.

    ``domains`` maps contexts to their failure domains.
    """
    count = len({get_failure_domain(context, domains) for context in placement})
    if count == len(placement) == MEMBERS:
        return []
    return [
        Finding(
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
    """Return refusals if the coordinator does not exist, has no TLS, is badly placed or could lose its quorum.

    ``key``, ``cluster`` and ``state`` are the ``namespace/name``, the Cluster and the quorum of that etcd. The last two
    are None if it does not exist. ``placement`` is that of the PostgreSQL.
    """
    if cluster is None or state is None:
        texts = ("this etcd does not exist", "Patroni elects the primary in it", "Run site without --tags")
        return [Finding("postgresql.etcd", key, *texts)]
    return check_etcd_layout(parse_database(cluster, "etcd"), state, placement, is_secure=has_tls(cluster))


def has_tls(etcd: Mapping[str, Any]) -> bool:
    """Return whether the Cluster of an etcd has TLS turned on."""
    return any(each.get("tls") for each in etcd["spec"]["componentSpecs"] if each["name"] == "etcd")


def check_etcd_layout(
    etcd: Database, state: QuorumState, placement: Sequence[str], *, is_secure: bool
) -> list[Finding]:
    """Return a refusal for each reason why this etcd cannot be the coordinator of a PostgreSQL.

    The etcd must keep its quorum when a failure domain is lost, have a member in each data plane of the PostgreSQL's
    ``placement``, and have TLS, which ``is_secure`` says.
    """
    problems = []
    if min([state.spare, *state.spare_after_next.values()]) < 0:
        cure = "Repair it, see status, or use an etcd over three failure domains"
        problems.append((state.message, "without its quorum nobody replaces a lost primary", cure))
    if others := [context for context in placement if not etcd.members_in(context)]:
        cure = "Set postgresql_placement to clusters of this etcd"
        problems.append((f"it has no member in {', '.join(others)}", "Patroni would not reach it from there", cure))
    if not is_secure:
        problems.append(("it has no TLS", "every Pod could control PostgreSQL", "Use one with etcd_tls"))
    return [Finding("postgresql.etcd", etcd.key, *texts) for texts in problems]


def _parse_version(text: str) -> tuple[int, ...]:
    """Return the first three numbers in a version, such as ``(3, 5, 21)`` for ``v3.5.21``, or fewer if it has fewer."""
    return tuple(int(part) for part in re.findall(r"\d{1,9}", text)[:3])


def get_etcd_version(cluster: Mapping[str, Any] | None) -> str:
    """Return the ``serviceVersion`` in the Cluster of an etcd, or an empty string without a Cluster or a version."""
    components = cluster["spec"]["componentSpecs"] if cluster else []
    return next((str(each.get("serviceVersion", "")) for each in components if each["name"] == "etcd"), "")


def check_etcd_version(setup: Setup, version: str) -> list[Finding]:
    """Return a refusal if the Patroni of this setup is not known to work with this version of etcd.

    Only etcd 3.5 and 3.6 are accepted, and from 3.5.28 and 3.6.9 on only with Patroni 4.1.1 or newer. There is no
    finding if either version is unknown.
    """
    etcd = _parse_version(version)
    patroni = _parse_version(setup.patroni)
    if len(etcd) < 3 or not patroni:
        return []
    first_strict = _STRICT_ETCD.get((etcd[0], etcd[1]))
    if first_strict is not None and (etcd[2] < first_strict or patroni >= _PATRONI_FOR_STRICT_ETCD):
        return []
    cure = "First set postgresql_image to one with Patroni 4.1.1 or newer" if first_strict else "Use etcd 3.5 or 3.6"
    message = f"Patroni {setup.patroni} is not known to work with etcd {version}"
    return [Finding("postgresql.etcd", setup.etcd, message, "without etcd there is no failover", cure)]


@dataclass(frozen=True)
class Trial:
    """Hold what the trial in _guard/trial.py has found out about an image and the parameters."""

    lacks: Sequence[str] = ()  # What the image lacks, such as a program, an extension or a locale.
    patroni: str = ""  # The version of Patroni in the image.
    errors: Sequence[str] = ()  # The objections of PostgreSQL to the parameters.
    values: Mapping[str, str] = field(default_factory=dict)  # The parameters as PostgreSQL shows them.


def parse_trial(output: str) -> Trial:
    """Return the result of a trial from the JSON in the last line of its output.

    At most ten things that the image lacks and ten errors are kept. If the output is invalid, the result says that the
    image lacks a usable python3.
    """
    try:
        answer = json.loads(output.strip().splitlines()[-1])
        lacks, errors = ([_clean(line) for line in answer.get(name, [])[:10]] for name in ("lacks", "errors"))
        values = {str(name): str(value) for name, value in answer.get("values", {}).items()}
        return Trial(lacks, _clean(answer.get("patroni", "")), errors, values)
    except ValueError, LookupError, TypeError, AttributeError, RecursionError:
        return Trial([f"a python3 that can run the trial ({_clean(output[-200:])})"])


def _clean(text: str) -> str:
    """Return a text from the trial as one line without a full stop, so that it fits into a message."""
    return make_line(text).rstrip(".")


def check_trial(image: str, trial: Trial, output_of_patches: str) -> list[Finding]:
    """Return the findings of a trial about the image and the parameters.

    An image is refused if it lacks something, or has a Patroni that is unsupported or that our patches do not fit.
    Otherwise, errors in the parameters are refused, and a version of Patroni that we have not tested is a risk.
    ``output_of_patches`` is what _guard/patroni/patches.py has printed in the image.
    """
    lacking = list(trial.lacks)
    version = _parse_version(trial.patroni)
    if not lacking and not _OLDEST_PATRONI <= version < _UNKNOWN_PATRONI:
        lacking.append(f"a Patroni from 4.0.7 to 4.1, and has {trial.patroni}")
    elif not lacking and FITS not in output_of_patches:
        lacking.append("a Patroni that the patches of this collection fit")
    if lacking:
        impact = "the members would not start, or not fail over safely"
        cure = "Set postgresql_image or postgresql_version, or correct the name of an extension or a locale"
        return [Finding("postgresql.image", image, f"it lacks {', '.join(lacking)}", impact, cure)]
    findings = list[Finding]()
    if trial.errors:
        message = f"a trial says: {'; '.join(trial.errors)}"
        impact = "the members would ignore this, or not start again"
        findings.append(Finding("postgresql.option", "postgresql_parameters", message, impact, "Correct it"))
    if trial.patroni not in TESTED_PATRONI:
        message = f"it has Patroni {trial.patroni}, and we have only tested {', '.join(TESTED_PATRONI)}"
        cure = "Use an image with that version. Or rehearse a failover with a test database, and accept this id"
        findings.append(
            Finding(f"postgresql.patroni={trial.patroni}", image, message, "it may fail over differently", cure)
        )
    return findings


def explain_older_image(findings: Sequence[Finding], image: str) -> list[Finding]:
    """Return the refusals of parameters from a trial with the old image, reworded to say why that image counts.

    ``findings`` are from a trial of the new parameters with ``image``, which is about to be replaced. Findings about
    that image itself are dropped.
    """
    impact = f"members that still have {image} would get this too"
    cure = "Correct it. If only the new image can use it, change the image first, and this in a second run"
    return [
        Finding("postgresql.option", "postgresql_parameters", each.message, impact, cure)
        for each in findings
        if each.id == "postgresql.option"
    ]
