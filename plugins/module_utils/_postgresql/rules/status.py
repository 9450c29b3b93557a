# Private to this collection.
"""Make the findings about the members of a PostgreSQL that ``status`` shows, from their reports.

An argument ``key`` is the ``namespace/name`` of the database. The functions are pure.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import permutations
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity, advise
from ..._guard.election.election import PRIMARY, Progress
from ..._guard.election.health import STALL_SECONDS
from ..._guard.places import GUARD_PORT
from ..._kubeblocks.rules.members import MemberSample
from ..._report import shorten_list
from .members import Report, clean_text, get_reports
from .settings import get_slots, list_declared_slots, list_foreign_settings, make_settings_id

PENDING_RESTART = "status.pending_restart"


def find_alarms(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a finding for each primary that completes no commit, and for a leader that is no primary.

    Such a primary hangs, has no replica that confirms its commits, or has waited for one for 10 seconds. Members that
    have not answered are skipped, so an empty list does not show that writes work.
    """
    reports = [*get_reports(samples).values()]
    alarms = [alarm for report in reports if (alarm := _find_alarm(key, report))]
    return alarms or _find_stopped_leader(key, reports)


def _find_stopped_leader(key: str, reports: Sequence[Report]) -> list[Finding]:
    """Return a finding if a replica streams, but the member with the leader key says that it is not the primary.

    A server that is shutting down goes on sending WAL, so a replica that streams does not show that writes work.
    """
    if any(report.is_primary for report in reports) or not any(report.is_streaming for report in reports):
        return []
    for report in reports:
        if report.leader == report.pod and report.guard and report.guard.role != PRIMARY:
            message = f"{report.pod} has the leader key, but its server does not run as the primary"
            return [Finding("status.alarm", key, message, remediation="If that lasts, check the log of its Pod")]
    return []


def _find_alarm(key: str, report: Report) -> Finding | None:
    """Return a finding that says why this member completes no commit although it is the primary, or None."""
    progress = report.guard.progress if report.guard else Progress()
    if progress.stalled >= STALL_SECONDS:
        message = f"{report.pod} hangs, or its WAL has not reached its disk for {progress.stalled:.0f} s"
        return Finding("status.alarm", key, message, remediation="Check its volume")
    if {"synchronous_commit", "synchronous_standby_names"} & {*(report.unsafe or ())}:
        return None  # with these parameters, commits may not wait for a replica
    if report.is_primary and not report.confirming:
        message = "writes wait for a replica, because none confirms them"
        cure = "Run failover if a cluster is dead"
        return Finding("status.alarm", key, message, remediation=cure, command=commands.FAILOVER)
    if progress.waiting >= STALL_SECONDS:
        message = f"writes have waited {progress.waiting:.0f} s for a replica"
        return Finding("status.alarm", key, message, remediation="Check the links and the disks of both")
    return None


def find_unsafe(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a failure for each member that runs with parameters with which commits can be lost.

    A member whose server has not answered is skipped.
    """
    findings = []
    for pod, report in get_reports(samples).items():
        if report.unsafe:
            message = f"commits can be lost, because {pod} runs with another {' and '.join(report.unsafe)}"
            cure = "Take back any ALTER SYSTEM or ALTER ROLE for it, and run site"
            findings.append(Finding("status.unsafe", key, message, remediation=cure, command=commands.SITE))
    return findings


def find_dangers(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a failure for each reason why the members could lose commits, or could not elect a new primary.

    The reasons are unsafe parameters, and healthy replicas whose guards do not reach each other. Members that have not
    answered are skipped.
    """
    findings = find_unsafe(key, samples)
    # The primary is replaced by two members that reach each other.
    replicas = [report for report in get_reports(samples).values() if report.is_healthy and not report.is_primary]
    for one, other in permutations(replicas, 2):
        if one.guard and other.pod not in one.guard.heard:
            message = f"no failover is possible, because the guard of {one.pod} does not reach {other.pod}"
            findings.append(Finding("status.guards_apart", key, message, remediation=f"Check its port {GUARD_PORT}"))
    return findings


def find_read_only(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a failure if the primary is read-only, because it was started with the reserve of its volume used."""
    if not any(report.is_read_only and report.is_primary for report in get_reports(samples).values()):
        return []
    message = "it is read-only, because its volumes were full"
    repair = commands.repair(key)
    cure = f"Raise postgresql_storage and run site, or run {repair}"
    return [Finding("status.read_only", key, message, remediation=cure, command=repair)]


def find_foreign_settings(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a failure if Patroni has settings that ``site`` would never give it.

    Such settings can run programs, let strangers in, or end all failovers.
    """
    names: set[str] = set()
    for report in get_reports(samples).values():
        names.update(map(clean_text, list_foreign_settings(report.settings)))
    if not names:
        return []
    message = f"Patroni has settings that site would not give it: {shorten_list(sorted(names))}"
    cure = "Find out who set them, and run site"
    return [Finding("status.foreign_settings", key, message, remediation=cure, command=commands.SITE)]


def find_foreign_slots(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a note if the members have replication slots that are not in the inventory.

    These are slots that Patroni keeps, and logical slots. ``site`` leaves them alone, because somebody may need them.
    One finding names all such slots. Members that do not answer or do not reach the coordinator are skipped.
    """
    names: set[str] = set()
    for report in get_reports(samples).values():
        logical = {name for name, (database, _plugin) in report.slots.items() if database}
        if report.settings:
            kept = {*get_slots(report.settings), *logical}
            names.update(map(clean_text, kept - {*list_declared_slots(report.settings)}))
    if not names:
        return []
    listed = shorten_list(sorted(names))
    message = f"it has replication slots that are not in the inventory, and hold back WAL: {listed}"
    cure = "Add them to postgresql_slots, so that they survive a failover, or with state absent if nobody needs them"
    return [Finding("status.foreign_slots", key, message, remediation=cure, severity=Severity.INFO)]


def find_missing_slots(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a finding for each member that lacks a replication slot of the inventory, or the WAL of that slot.

    The slots of the inventory are those that are marked as declared in Patroni's configuration. A member is skipped if
    its server has not answered, or if it does not reach the coordinator.
    """
    findings = []
    for pod, report in get_reports(samples).items():
        missing = [clean_text(name) for name in list_declared_slots(report.settings) if name not in report.slots]
        if missing and report.has_server_answered:
            message = f"{pod} lacks the slot {shorten_list(missing)}, or its WAL, so a reader would miss changes there"
            findings.append(Finding("status.missing_slots", key, message, severity=Severity.ACT))
    return findings


def find_member_warnings(key: str, samples: Sequence[MemberSample]) -> list[Finding]:
    """Return a warning for each problem of the members that does not stop writes yet.

    The problems are a pending restart, errors in the configuration, parameters that could not be checked, failing
    archiving, pages with a wrong checksum, a replica that would be read-only as the primary, and a paused Patroni.
    Members that have not answered are skipped.
    """
    reports = get_reports(samples)
    findings = [finding for report in reports.values() for finding in _warn_of_member(key, report)]
    if not find_read_only(key, samples):
        for pod, report in reports.items():
            if report.is_read_only:
                message = f"{pod} would be a read-only primary, because its volume was full"
                findings.append(advise("status.read_only", key, message, commands.repair(key)))
    if any(report.settings.get("pause") for report in reports.values()):
        message = "Patroni is paused, so nobody replaces a lost primary"
        cure = "Run patronictl resume in a member, and repeat that if it prints Failed"
        findings.append(Finding("status.paused", key, message, remediation=cure, severity=Severity.WARN))
    return findings


def _warn_of_member(key: str, report: Report) -> Iterator[Finding]:
    """Yield the warnings that follow from the report of one member alone."""
    pod = report.pod
    warn = partial(Finding, subject=key, severity=Severity.WARN)
    if report.pending:
        yield advise(PENDING_RESTART, key, f"{pod} needs a restart for {', '.join(report.pending)}", commands.SITE)
    if report.errors:
        errors = ", ".join(report.errors)
        message = f"{pod} cannot read its configuration ({errors}), so it may ignore changes and not start again"
        cure = "Correct postgresql_parameters, and run site"
        yield warn("status.configuration", message=message, remediation=cure, command=commands.SITE)
    if report.is_healthy and not report.has_server_answered:
        message = f"{pod} did not say in time with which parameters it runs, so they were not checked"
        yield warn("status.unchecked_parameters", message=message)
    if report.cannot_archive:
        message = f"archive_command fails or lags in {pod}, so the WAL fills its volume"
        yield warn("status.archiving", message=message, remediation="Check its log, and postgresql_parameters")
    if report.has_bad_pages:
        cure = f"Check its log, and run {commands.replace_volume(key, pod)}"
        if report.is_primary:
            cure = f"Check its log, move the primary to another member, and run {commands.replace_volume(key, pod)}"
        yield warn("status.bad_pages", message=f"{pod} has found pages with a wrong checksum", remediation=cure)


def find_other_parameters(key: str, samples: Sequence[MemberSample], desired: Mapping[str, Any]) -> list[Finding]:
    """Return a warning if Patroni has other parameters, or another failover time, than the Cluster.

    ``desired`` is Patroni's dynamic configuration according to the setup in the Cluster. Members that do not answer or
    do not reach the coordinator are skipped.
    """
    observed = {make_settings_id(report.settings) for report in get_reports(samples).values() if report.settings}
    if observed <= {make_settings_id(desired)}:
        return []
    message = "Patroni has other parameters than the Cluster"
    cure = "Run site --diff, which resets them"
    return [Finding("status.other_parameters", key, message, "", cure, Severity.WARN, commands.SITE)]


def find_outdated(key: str, samples: Sequence[MemberSample], definition: str) -> list[Finding]:
    """Return a warning if members still have Pods of another ComponentDefinition than the Cluster's ``definition``.

    One finding names all such members. Members that have not answered are skipped.
    """
    pods = [pod for pod, report in get_reports(samples).items() if report.definition != definition]
    if not pods:
        return []
    message = f"a change is not finished, and {', '.join(pods)} still need new Pods"
    return [advise("status.unfinished_change", key, message, commands.SITE)]
