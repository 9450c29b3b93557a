# Private to this collection.
"""Check the options of backups and of a restore, and decide what ``status`` says about backups.

An argument ``backup`` is the module option of that name. The functions are pure.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from ..._findings import commands
from ..._findings.finding import Finding, Severity, advise
from ..._guard import places
from ..._guard.backup.archive import SEGMENT_BYTES, Source, describe_time, get_number
from ..._guard.backup.recovery import RestoredDatabase
from ..._guard.election.election import Position
from ..._guard.report import MemberReport
from ..._kube.quantities import parse_size
from ..._kubeblocks.rules.agreement import make_id
from ..._report import DAY, describe_duration, format_size, make_line
from ..._spec.postgresql import BackupSettings
from .parameters import Problem
from .roles import show
from .settings import ARCHIVE_COMMAND
from .setup import Setup

# Key in the user's Secret → its name in the settings of the store.
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "access_key_id", "AWS_SECRET_ACCESS_KEY": "secret_access_key"}
READ_ARCHIVING = f"""
SELECT (current_setting('archive_mode') = 'always' AND current_setting('archive_command') =
  '{ARCHIVE_COMMAND}' AND coalesce(current_setting('archive_library', true), '') = '')::text
"""
_KEY_LENGTH = 20
_LEAST_MEMORY = 2**29
_NAME = "[a-z0-9]([-a-z0-9.]*[a-z0-9])?"
_PART = r"\w[-\w.]*"  # of a path in the store
_LATE_SECONDS = 60  # for which a WAL file may wait to be archived
_OLD_SECONDS = 2 * DAY


def is_requested(backup: BackupSettings) -> bool:
    """Return whether the option ``backup`` asks for backups of a PostgreSQL.

    It does if it has a bucket, and also the name of a Secret or a key file. A bucket alone may be meant for etcd.
    """
    return bool(backup.s3 and (backup.s3.secret or backup.key_file))


def check_backup_options(name: str, backup: BackupSettings, key: str, setup: Setup) -> list[Finding]:
    """Return a refusal for each option with which the backups of the database ``name`` could not work.

    ``key`` is the encryption key, as it was read from its file.
    """
    problems = [*_find_store_problems(backup, key), *_find_setup_problems(setup)]
    return [Finding("postgresql.option", name, *texts) for texts in problems]


def _find_store_problems(backup: BackupSettings, key: str) -> Iterator[Problem]:
    """Yield the problems of the encryption key, the name of the Secret, the bucket and the schedule.

    ``key`` is the encryption key, which needs 20 printable characters or more. The schedule is the hour and the days to
    keep. Each problem is a tuple of what is wrong, its impact and its cure.
    """
    s3 = backup.bucket
    impact = "there would be no backups"
    if len(key) < _KEY_LENGTH or not key.isprintable():
        message = f"postgresql_backup_key_file is not a file with one line of {_KEY_LENGTH} characters or more"
        cure = "Get the key of its backups. For the first ones, make it with openssl rand -hex 24, and keep a copy"
        yield message, "backups are encrypted with it, and nobody can read them without it", cure
    if not re.fullmatch(f"({_NAME}/)?{_NAME}", s3.secret or ""):
        cure = f"Set it to a Secret in the control plane with {' and '.join(CREDENTIALS)}, as name or namespace/name"
        yield "backup_s3 has no valid secret", impact, cure
    if not re.fullmatch(f"{_PART}/({_PART}/)*({_PART})?", f"{s3.bucket}/{s3.prefix}", re.ASCII):
        cure = "Use letters, digits, dots and dashes, and single slashes between the folders of the prefix"
        yield f"backup_s3 has the bucket {s3.bucket!r} and the prefix {s3.prefix!r}", impact, cure
    if backup.hour not in range(24):
        yield f"postgresql_backup_hour is {backup.hour}", impact, "Use 0 to 23"
    if not 0 <= backup.keep_days < math.inf:
        yield f"backup_keep_days is {backup.keep_days:g}", "all backups could be deleted", "Use 0 to keep all"


def _find_setup_problems(setup: Setup) -> Iterator[Problem]:
    """Yield a problem for each parameter that would replace our archiving, and for too little memory.

    These parameters are ``archive_mode``, ``archive_command`` and ``archive_library``. A limit of memory must be 512
    MiB or more. Each problem is a tuple of what is wrong, its impact and its cure.
    """
    for name in (str(each).lower() for each in setup.parameters):
        if name in ("archive_mode", "archive_command", "archive_library"):
            cure = "Remove it. To use a tool of your own, set postgresql_backup_s3 to {}"
            yield f"postgresql_parameters has {name!r}", "the backups would lack their WAL", cure
    limits = setup.resources.get("limits")
    if isinstance(limits, Mapping) and 0 < parse_size(str(limits.get("memory", ""))) < _LEAST_MEMORY:
        message = f"the limit of memory is {limits['memory']}, but with backups a member needs"
        yield f"{message} {format_size(_LEAST_MEMORY)}", "it would be killed", "Raise it in postgresql_resources"


def get_folder(backup: BackupSettings, key: str) -> str:
    """Return the folder in the bucket for the database ``key``, which is ``namespace/name``.

    The folder is ``postgresql/namespace/name`` after the prefix. It has one archive for each database that has had this
    name.
    """
    return f"{backup.bucket.prefix}postgresql/{key}"


def make_store_settings(backup: BackupSettings, archive: str, secret: Mapping[str, str], key: str, ca: str) -> str:
    """Return the JSON with which _guard/backup/store.py reaches the store and encrypts the backups.

    Never print the result, because it has the credentials and the encryption ``key``. ``archive`` is the folder of the
    archive in the bucket, ``secret`` is the content of the user's Secret with the credentials, and ``ca`` is the CA
    certificate of the store, or empty.
    """
    settings: dict[str, Any] = {
        "bucket": backup.bucket.bucket,
        "endpoint_url": backup.bucket.endpoint_url or "",
        "region": backup.bucket.region or "",
        "addressing_style": backup.bucket.addressing_style or "",
    }
    settings |= {"hour": backup.hour, "place": make_id(_get_place(backup))}
    settings |= {name: secret[each].strip() for each, name in CREDENTIALS.items()}
    return json.dumps({**settings, "archive": archive, "key": key, "ca": ca}, sort_keys=True)


def check_same_key(key: str, present: str, requested: str) -> list[Finding]:
    """Return a refusal if one archive would get a second encryption key, because neither key could restore it.

    ``key`` is namespace/name of the database. ``present`` and ``requested`` are results of ``make_store_settings``.
    The store cannot show this while the archive is still empty. If ``present`` is missing or damaged, only the trial of
    the store decides.
    """
    after = json.loads(requested)
    try:
        before = json.loads(present)
        is_same_archive = before["bucket"] == after["bucket"] and before["archive"] == after["archive"]
        if not is_same_archive or before["key"] == after["key"]:
            return []
    except ValueError, LookupError, TypeError:
        return []
    message = "the key is another one than that with which its members encrypt their backups"
    cure = "Set postgresql_backup_key_file back. Another key needs another prefix"
    return [Finding("postgresql.store", key, message, "neither key could restore the archive", cure)]


def check_earlier_archives(key: str, archives: Sequence[str]) -> list[Finding]:
    """Return a risk if a new, empty database would get the name of a database that has backups.

    ``archives`` are the folders of the archives that the store has for the name ``key``. The id of the risk changes
    with them.
    """
    if not archives:
        return []
    return [
        Finding(
            f"postgresql.has_backups={make_id(json.dumps(sorted(archives)))[:8]}",
            key,
            "the bucket has backups of a database with this name",
            "its clients would find an empty one",
            f"To get the data back, run restore -e kubeblocks_database={key} -e restore_backup=latest. For an empty "
            "database, add this id to kubeblocks_accept_once",
        )
    ]


def _get_place(backup: BackupSettings) -> str:
    """Return the address of the backups as ``endpoint/bucket/prefix``, without a scheme or credentials."""
    s3 = backup.bucket
    endpoint = re.sub(r"^\w+://([^/]*@)?", "", s3.endpoint_url or "").rstrip("/")
    return "/".join(filter(None, [endpoint, s3.bucket, s3.prefix]))


def record_store(setup: Setup, backup: BackupSettings) -> Setup:
    """Return a copy of this setup with the place and the retention of the option ``backup``, and save nothing."""
    return replace(setup, backup_place=_get_place(backup), backup_keep_days=backup.keep_days)


def record_store_change(existing: Setup, requested: Setup) -> Setup:
    """Return the requested setup with what ``check_store_changes`` must later know of this change.

    If the backups are turned on or off, or get another place or retention, ``backup_changes`` is one higher than in
    ``existing``, and ``backup_former_days`` has the retention of each place that was left. Otherwise ``requested`` is
    returned unchanged.
    """
    if not describe_store_changes(existing, requested):
        return requested
    former_days = dict(existing.backup_former_days)
    if existing.backup_place:
        former_days[existing.backup_place] = existing.backup_keep_days
    former_days.pop(requested.backup_place, None)
    return replace(requested, backup_former_days=former_days, backup_changes=existing.backup_changes + 1)


def _describe_days(days: float) -> str:
    """Return a retention as words that can follow "for", such as ``7 days``, or ``ever`` for 0."""
    if not days:
        return "ever"
    return "1 day" if days == 1 else f"{days:g} days"


def describe_store_changes(existing: Setup, requested: Setup) -> list[str]:
    """Return a line for each way in which the backups of the ``requested`` setup differ from the ``existing`` ones.

    The lines say that backups are turned on or off, or get another retention or place. Other changes, such as new
    credentials, get no line. This is said in words because ``--diff`` hides the values of a Secret.
    """
    if not requested.backup_image:
        return ["turn its backups off"] if existing.backup_image else []
    before, after = (_describe_days(each.backup_keep_days) for each in (existing, requested))
    if not existing.backup_image:
        return [f"write backups to {requested.backup_place}, and keep them for {after}"]
    lines = [f"keep its backups for {after} instead of {before}"] if before != after else []
    if requested.backup_place != existing.backup_place:
        lines.append(f"write its backups to {requested.backup_place} instead of {existing.backup_place}")
    return lines


def check_store_changes(key: str, existing: Setup, requested: Setup) -> list[Finding]:
    """Return the risks of changes that end, delete or abandon backups.

    The risks are that backups are turned off, are kept for fewer days, or move to another place. There are none for a
    database that has never had backups. Each id holds for one change of the database ``key``, so one that stays in an
    inventory accepts nothing later.

    Such changes happen by mistake, through an older checkout or a variable that was meant for another database.
    """
    if not existing.backup_place or not (requested.backup_image or existing.backup_image):
        return []
    change_id = make_id(f"{existing.scope} {existing.backup_changes} {requested.backup_place}")[:8]
    if not requested.backup_image:
        message = "it has backups, and the inventory has none"
        cure = "Set backup_s3 with its secret again. To turn them off, add this id to kubeblocks_accept_once"
        return [Finding(f"postgresql.no_backups={key}:{change_id}", key, message, "they would end", cure)]
    findings = _check_retention(key, existing, requested, change_id)
    if requested.backup_place != existing.backup_place:
        message = f"its backups are in {existing.backup_place}, and the inventory has {requested.backup_place}"
        impact = "restore would no longer find the present ones, and they would never expire"
        cure = "Set backup_s3 back, or add this id to kubeblocks_accept_once"
        findings.append(Finding(f"postgresql.other_store={key}:{change_id}", key, message, impact, cure))
    return findings


def _check_retention(key: str, existing: Setup, requested: Setup, change_id: str) -> list[Finding]:
    """Return a list with one risk if backups would be kept for fewer days than before, or else an empty list.

    The requested days are compared with the present ones, and with those that the requested place has had before. 0
    keeps all. The present days count after a move too, because another address can lead to the same bucket. ``key`` is
    the ``namespace/name`` of the database, and ``change_id`` ends the id of the risk.
    """
    former = existing.backup_former_days.get(requested.backup_place, existing.backup_keep_days)
    before = max(existing.backup_keep_days, former, key=lambda days: days or math.inf)
    after = requested.backup_keep_days
    if (after or math.inf) >= (before or math.inf):
        return []
    message = f"it has kept its backups for {_describe_days(before)}, and the inventory says {_describe_days(after)}"
    impact = "the next base backup would delete the older ones"
    cure = "Set postgresql_backup_keep_days or backup_keep_days back, or add this id to kubeblocks_accept_once"
    return [Finding(f"postgresql.fewer_days={key}:{before:g}-{after:g}.{change_id}", key, message, impact, cure)]


def parse_target_time(text: str) -> float:
    """Return a time in the format ISO 8601 as seconds since the epoch.

    Raises ValueError if the text is no such time, or has no time zone.
    """
    time = datetime.fromisoformat(text.strip().replace(" UTC", "Z"))
    if time.tzinfo is None:
        raise ValueError(text)
    return time.timestamp()


def format_target_time(seconds: float) -> str:
    """Format seconds since the epoch as a time in UTC, such as ``2026-12-24T18:30:00Z``.

    A fraction of a second is kept, because a rounded time would ask for another restore.
    """
    return datetime.fromtimestamp(seconds, UTC).isoformat().replace("+00:00", "Z")


def describe_archives(archives: Mapping[str, Any]) -> list[tuple[str, str, str, str]]:
    """Return a table with a row for each span of time to which one of these archives can be restored.

    The first row is the header. The columns are the name of the archive, the first and the last time, and what follows
    the span. An archive without a span gets one row with the reason. ``archives`` is from the command ``describe`` of
    _guard/backup/backup_commands.py.
    """
    rows = []
    for folder, archive in archives.items():
        name = get_archive_name(folder)
        spans = archive.get("spans", [])
        if not spans:
            rows.append((name, "", "", make_line(archive.get("error", "no base backup"))))
        for span in spans:
            is_end = archive["is_whole"] and span is spans[-1]
            rows.append((name, describe_time(span[0]), describe_time(span[1]), "its end" if is_end else "a hole"))
    return [("BACKUP", "FROM", "TO", "THEN"), *sorted(rows, key=lambda row: row[1])]


def get_archive_name(folder: str) -> str:
    """Return the last part of the path ``folder``, which is the name of its archive as restore_backup takes it."""
    return make_line(folder.rpartition("/")[2])


def find_missing_wal(plan: Mapping[str, Any], segment: str) -> list[str]:
    """Return a list with one line if the archive still lacks WAL that a running origin may add, or an empty list.

    The origin is the database whose backups are restored. ``segment`` is the name of the last WAL file that is needed.
    ``plan`` is what the command ``plan`` of _guard/backup/backup_commands.py returns for this archive.
    """
    # A former primary may have archived higher numbers, with work that was never committed.
    if plan["archive"]["timeline"] < int(segment[:8], 16) or plan["archive"]["last"] < get_number(segment):
        return ["its latest WAL is not in the store"]
    # After a failover, the WAL of the new primary can reach the store before that of the old one.
    if "refusal" in plan and not plan["archive"]["is_whole"]:
        return [make_line(plan["refusal"])]
    return []


def limit_to_history(source: Source, timeline: int, forks: Sequence[Position]) -> Source | None:
    """Return this source without the WAL segments that a former primary may have written after it was replaced.

    A transaction that ends there does not show that the archive has all earlier commits, because the new primary has
    had its own. ``timeline`` is the latest one in the archive, and ``forks`` is the history of the present primary.
    Returns None if that history lacks this timeline.
    """
    fork = next((each for each in forks if each.timeline == timeline), None)
    if fork is None:
        return None
    last = fork.lsn // SEGMENT_BYTES - 1
    return source if source.last <= last else source._replace(last=last, is_to_last=False)


def describe_databases(result: Mapping[str, Any]) -> str:
    """Return a sentence that names the restored SQL databases in a result of _guard/backup/recovery.py.

    The two templates are left out. Returns an empty string if the result has no valid list of SQL databases.
    """
    try:
        databases = [RestoredDatabase(*row) for row in result["databases"]]
        names = [
            show(make_line(each.name)) + (" (without data: it was being dropped)" if each.is_half_dropped else "")
            for each in databases
            if each.name not in ("template0", "template1")
        ]
    except LookupError, TypeError, AttributeError:
        return ""
    return f"It has the databases {', '.join(names)}"


@dataclass(frozen=True)
class Archiving:
    """Describe the state of the backups as one member reports it."""

    # Seconds since the last base backup ("base"), archived WAL file ("wal"), restore test ("tested") and listing of the
    # store ("survey"), and seconds for which a WAL file has waited ("waiting"). Unknown ages are missing.
    ages: Mapping[str, float] = field(default_factory=dict)
    has_hole: bool = False
    has_dropped: bool = False  # The member has given up a WAL file without archiving it.
    is_replaced: bool = False  # The server runs with other parameters for archiving than ours.
    error: str = ""  # Why archiving has last failed.
    backup_error: str = ""  # Why the last base backup has failed.

    @property
    def problem(self) -> str:
        """Return why the member does not archive its WAL in time, or an empty string if it does.

        The reasons are other parameters for archiving than ours, and a WAL file that has waited for more than a minute
        or waits after an error.
        """
        if self.is_replaced:
            return "it runs with another archive_mode, archive_command or archive_library"
        waiting = self.ages.get("waiting", -1)
        if waiting > _LATE_SECONDS or (waiting >= 0 and self.error):
            return f"WAL has waited for {describe_duration(waiting)} ({self.error or 'the store is too slow'})"
        return ""


def parse_archiving(answer: MemberReport) -> Archiving | None:
    """Return the state of a member's backups from its report, or None if it has no backups or the state is invalid."""
    try:
        notes = json.loads(answer.archiving)
        known = {"base", "wal", "tested", "survey", "waiting"} & notes["ages"].keys()
        return Archiving(
            ages={name: max(0, int(notes["ages"][name])) % 2**40 for name in known},
            has_hole=bool(notes.get("has_hole")),
            has_dropped=places.DROPPED.name in notes,
            is_replaced=answer.answers.get("archives") == "false",
            error=make_line(notes.get(places.ARCHIVE_ERROR.name, "")),
            backup_error=make_line(notes.get(places.BACKUP_ERROR.name, "")),
        )
    except ValueError, LookupError, TypeError, AttributeError, OverflowError, RecursionError:
        return None


def describe_backups(members: Mapping[str, Archiving]) -> str:
    """Return one line with the ages of the last base backup, the last archived WAL and the last restore test.

    ``members`` has the state of each member by Pod. The age of the WAL is the lowest of all members, and the other two
    are from the member that has listed the store last. The line says so if an age is unknown. If ``members`` is empty,
    the line says that the database has no backups.
    """
    if not members:
        return "it has no backups. See postgresql_backup_key_file"
    latest = _get_latest(members)
    wal = [each.ages["wal"] for each in members.values() if "wal" in each.ages]
    ages = {
        "base backup": latest.ages.get("base"),
        "archived WAL": min(wal, default=None),
        "restore test": latest.ages.get("tested"),
    }
    return ", ".join(_describe_age(name, age) for name, age in ages.items())


def _get_latest(members: Mapping[str, Archiving]) -> Archiving:
    """Return the state of the member that has listed the store last."""
    return min(members.values(), key=lambda each: each.ages.get("survey", math.inf))


def check_backups(key: str, members: Mapping[str, Archiving]) -> list[Finding]:
    """Return the findings about the backups of the database ``key``, from the state of each healthy member by Pod.

    The findings are about members that do not archive or cannot take a backup, a hole in the archive, and the lack of a
    base backup of the last two days. There are none if ``members`` is empty. A member that cannot archive is only a
    failure if no other member can, because each of them archives all WAL.
    """
    if not members:
        return []
    findings = []
    latest = _get_latest(members)
    if all(each.problem for each in members.values()):
        findings.append(Finding("status.archiving", key, "archiving fails in all members"))
    if latest.has_hole or all(each.has_dropped for each in members.values()):
        cure = "A new base backup follows when the store works"
        findings.append(Finding("status.archive_hole", key, "the archive has a hole", remediation=cure))
    has_tried = any(each.backup_error for each in members.values())
    if latest.ages.get("base", math.inf if has_tried else 0) > _OLD_SECONDS:
        message = "it has no base backup of the last two days"
        findings.append(advise("status.base_backup", key, message, commands.back_up(key), Severity.FAIL))
    for pod, each in members.items():
        message = f"{pod} does not archive: {each.problem}"
        if each.is_replaced:
            findings.append(advise("status.archiving", key, message, commands.SITE, Severity.ACT))
        elif each.problem:
            findings.append(Finding("status.archiving", key, message, severity=Severity.ACT))
        if each.backup_error:
            message = f"{pod} cannot take a backup: {each.backup_error}"
            findings.append(Finding("status.base_backup", key, message, severity=Severity.ACT))
    return findings


def _describe_age(name: str, seconds: float | None) -> str:
    """Return a phrase such as ``last base backup 30 s ago``, or say that none is known.

    ``name`` is the event, such as ``base backup``, and ``seconds`` is its age. None gives ``no base backup is known``.
    """
    if seconds is None:
        return f"no {name} is known"
    return f"last {name} {f'{seconds:.0f} s' if seconds < 120 else describe_duration(seconds)} ago"
