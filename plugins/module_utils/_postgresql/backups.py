# Private to this collection.
"""Prepare and try the store for the members of a PostgreSQL, take a base backup, and test its restore.

Only Pods talk to the store. The Ansible host never does.
"""

from __future__ import annotations

import base64
import io
import json
import tarfile
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .._contexts import Contexts
from .._findings.finding import Finding
from .._guard import places
from .._guard.backup import backup_commands
from .._guard.backup.archive import describe_time
from .._kube.client import Client
from .._kube.cluster_info import require_cluster_uid
from .._kube.compare import contains
from .._kube.errors import ModuleError
from .._kube.objects import collection_path, decode_secret, object_path
from .._kube.parallel import query_all
from .._kube.probe_pod import PROBE_CONTAINER, ProbeError, ProbePod, running_pod
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._module import Module
from .._report import make_line, remember_secrets
from .._spec.operations import BackupSpec
from .._spec.postgresql import BackupSettings, PostgresqlSpec
from .._spec.shared import DatabaseSpec
from .patroni import read_reports
from .rules.backups import CREDENTIALS, check_earlier_archives, get_folder, make_store_settings
from .rules.objects import POD_SECURITY, TOOLS_VOLUME, make_rclone_container, make_store_secret, make_temporary_volume
from .rules.programs import make_command, read_programs
from .rules.settings import POSTGRESQL, get_programs
from .rules.setup import Setup, get_setup
from .trial import make_probe_settings

_SECONDS = 600.0  # for a command that only lists the store
_ROOT = places.PROGRAMS.parent
_UNPACK = ["sh", "-c", f"head -n 1 | base64 -d | tar -xzC {_ROOT}"]


class CommandError(Exception):
    """Report that a command of _guard/backup/backup_commands.py has failed, with only the reason as the text."""


@dataclass(frozen=True)
class Commands:
    """Run the commands of _guard/backup/backup_commands.py in one container."""

    client: Client
    container: tuple[str, str, str]  # The namespace, the Pod and the name of the container.

    def run(self, command: Callable[..., Any], *arguments: Any, seconds: float = _SECONDS) -> dict[str, Any]:
        """Run a function of the guard's backup_commands.py in the container, and return its dictionary.

        ``command`` is that function itself, such as ``backup_commands.take``, of which only the name is sent. The
        arguments are sent as JSON, and ``seconds`` is the timeout. Raises CommandError if the command fails, and
        ApiError if it cannot be run.
        """
        words = make_command(backup_commands, command.__name__)
        output = self.client.execute(*self.container, words, seconds, f"{json.dumps(arguments)}\n")[1]
        try:
            answer = dict(json.loads(output.strip().rpartition("\n")[2]))
        except ValueError, TypeError, RecursionError:
            answer = {"error": output[-200:].strip() or "its process was killed"}
        if "error" in answer:
            raise CommandError(make_line(str(answer["error"])).rstrip("."))
        return answer


def _pack(settings: str) -> str:
    """Return our programs and the JSON ``settings`` of the store as a gzipped tar file in one line of base64.

    The command _UNPACK reads that line in a temporary Pod. Never print it, because the settings have the keys.
    """
    files = {places.PROGRAMS / name: text for name, text in read_programs().items()}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        for path, text in {**files, places.STORE_SETTINGS: settings}.items():
            entry = tarfile.TarInfo(str(path.relative_to(_ROOT)))
            entry.size = len(text.encode())
            archive.addfile(entry, io.BytesIO(text.encode()))
    return f"{base64.b64encode(packed.getvalue()).decode()}\n"


def _make_pod(namespace: str, setup: Setup, seconds: float, *, has_volume: bool) -> ProbePod:
    """Describe a temporary Pod with PostgreSQL and rclone that sleeps for ``seconds``, with a volume if asked for."""
    folders = {str(_ROOT): {"name": "programs", "emptyDir": {}}, str(places.RCLONE.parent): TOOLS_VOLUME}
    if has_volume:
        folders[str(places.VOLUME)] = make_temporary_volume("data", setup)
    variables = {"PYTHONPATH": str(_ROOT), "PATH": f"{get_programs(setup.version)}:/usr/local/bin:/usr/bin:/bin"}
    settings = make_probe_settings(setup) | {
        "initContainers": [make_rclone_container(setup)],
        "securityContext": {**POD_SECURITY, "fsGroup": POD_SECURITY["runAsGroup"]},
    }
    return ProbePod(namespace, setup.image, ["sleep", f"{seconds:.0f}"], variables, settings, "1Gi", folders)


@contextmanager
def open_pod(
    module: Module[DatabaseSpec],
    client: Client,
    setup: Setup,
    settings: str,
    *,
    seconds: float = 0,
    has_volume: bool = False,
) -> Iterator[Commands]:
    """Run a temporary Pod that can use the store, and yield the ``Commands`` for it until the block ends.

    The Pod gets the store's ``settings`` through its standard input, so that no Kubernetes object has the keys.
    ``seconds`` extends its lifetime for a long command. With ``has_volume``, it has a volume like that of a member.
    Raises ApiError, and ModuleError if the Pod does not start.
    """
    namespace = module.spec.namespace
    patience = module.spec.wait_timeout
    if client.get(f"{collection_path('v1', 'Namespace')}/{namespace}") is None:  # in check mode, before site
        namespace = "default"
    seconds += patience + 3 * _SECONDS
    try:
        with running_pod(client, _make_pod(namespace, setup, seconds, has_volume=has_volume), seconds, patience) as pod:
            code, output = client.execute(namespace, pod, PROBE_CONTAINER, _UNPACK, 60, _pack(settings))
            if code:
                raise ProbeError("no_answer", make_line(output))
            yield Commands(client, (namespace, pod, PROBE_CONTAINER))
    except ProbeError as problem:
        raise ModuleError(
            f"{client.context}: cannot start a Pod with {setup.image} and {setup.backup_image}: {problem}. Check "
            f"postgresql_backup_image, and the events in {namespace}."
        ) from problem


def read_key(backup: BackupSettings) -> str:
    """Return the encryption key from the key file of the option ``backup``, or "" if that cannot be read.

    Never print the key.
    """
    try:
        key = Path(backup.key_file or "").read_text().strip()
    except OSError, ValueError:
        return ""
    remember_secrets([key])
    return key


def read_store_settings(module: Module[PostgresqlSpec], database: Database, setup: Setup) -> tuple[str, list[Finding]]:
    """Return the settings of the store for the members, and the findings that keep them from being made.

    The settings are JSON that is made from the module's options, the files that they name and the user's Secret in the
    control plane. Never print them. They are empty if there are findings, or if the setup has no backups. The findings
    are about a CA certificate that cannot be read, and a Secret that is missing or lacks the credentials. Neither the
    key file nor the store is checked here. Raises ApiError.
    """
    if not setup.backup_image:
        return "", []
    backup = module.spec.backup
    control = module.client()
    namespace, _slash, name = (backup.bucket.secret or "").rpartition("/")
    key = f"{namespace or database.namespace}/{name}"
    secret = decode_secret(control.get(f"{collection_path('v1', 'Secret', namespace or database.namespace)}/{name}"))
    remember_secrets([secret.get("AWS_SECRET_ACCESS_KEY", "").strip()])
    try:
        ca = Path(backup.bucket.ca_cert).read_text() if backup.bucket.ca_cert else ""
    except (OSError, ValueError) as problem:
        return "", [_make_finding(database.key, f"cannot read ca_cert of backup_s3: {problem}", "Correct it")]
    if not all(secret.get(each, "").strip() for each in CREDENTIALS):
        message = f"it has no Secret {key} with {' and '.join(CREDENTIALS)}"
        return "", [_make_finding(control.context, message, "Create it, or correct secret in backup_s3")]
    archive = f"{get_folder(backup, database.key)}/{setup.scope}"
    return make_store_settings(backup, archive, secret, read_key(backup), ca), []


def read_present_settings(client: Client, database: Database) -> str:
    """Return the settings of the store from the Secret in this cluster, or an empty string without that Secret.

    Never print the settings. Raises ApiError.
    """
    secret = decode_secret(client.get(object_path(make_store_secret(database, ""))))
    return secret.get(places.STORE_SETTINGS.name, "")


def _make_finding(context: str, message: str, cure: str) -> Finding:
    """Return the refusal which says that the members cannot use the store, with this message and cure.

    Its id is ``postgresql.store``. ``context`` is its subject, which can also be the ``namespace/name`` of a database.
    """
    return Finding("postgresql.store", context, message, "the members cannot use the store", cure)


def check_store(
    module: Module[PostgresqlSpec],
    clients: Mapping[str, Client],
    database: Database,
    setup: Setup,
    settings: str,
    *,
    is_empty: bool,
) -> list[Finding]:
    """Try the store from a temporary Pod in each cluster whose member does not have these settings yet.

    Each Pod writes, reads and deletes a small object. Returns a refusal for each cluster in which that fails.
    ``is_empty`` says that the database is about to be created without data, and then earlier archives of its name are a
    risk. Raises ApiError, and ModuleError if a Pod cannot make the attempt.
    """
    secret = make_store_secret(database, settings)
    folder = get_folder(module.spec.backup, database.key)
    own = [name for name in database.placement if name in clients]
    untried = [name for name in own if not contains(clients[name].get(object_path(secret)), secret)]

    def try_from(context: str) -> list[Finding]:
        with open_pod(module, clients[context], setup, settings) as pod:
            try:
                pod.run(backup_commands.try_store)
                is_asked = is_empty and context == untried[0]
                found = pod.run(backup_commands.list_archives, folder)["archives"] if is_asked else []
            except CommandError as problem:
                cure = "Check backup_s3, its Secret and postgresql_backup_key_file. Another key needs another prefix"
                return [_make_finding(context, f"a trial of the store says: {problem}", cure)]
        return check_earlier_archives(database.key, found)

    answers, errors = query_all(untried, try_from, module.spec.wait_timeout + 2 * _SECONDS)
    for error in errors.values():
        raise ModuleError(f"{database.key}: cannot try its store, and nothing of it was written: {error}")
    return [finding for context in untried for finding in answers[context]]


def describe_last_commit(seconds: object) -> str:
    """Return a phrase that gives the time of the last commit of a restored database.

    ``seconds`` is that time since the epoch, as _guard/backup/recovery.py returns it. Without a valid time, the phrase
    says that the last commit is in the base backup.
    """
    if not isinstance(seconds, float) or not 0 < seconds < 2**36:
        return "its last commit is in the base backup"
    return f"its last commit is of {describe_time(seconds)}"


def back_up(
    module: Module[BackupSpec], cluster: Mapping[str, Any], marked: Collection[str], uids: Mapping[str, str]
) -> dict[str, Any]:
    """Let a healthy member write a base backup to the store, and test its restore if the options ask for that.

    A replica is preferred, and the clusters in ``marked`` are left out. ``uids`` has the identity that each context
    must still have. Backups that have expired are deleted. Check mode only displays which member would be used. Returns
    the result of the module database_backup, with ``changed`` and ``summary``. Raises ApiError, and ModuleError if the
    database has no store or no healthy member, or if the backup or its test fails.
    """
    database = parse_database(cluster, POSTGRESQL)
    setup = get_setup(cluster)
    contexts = Contexts(module.spec)
    if not setup.backup_image:
        raise ModuleError(
            f"{database.key}: cannot back it up: it has no store. Set backup_s3 with a secret and "
            "postgresql_backup_key_file, and run site."
        )
    clients = {name: contexts.client(name) for name in database.placement if name in contexts and name not in marked}
    reports = sorted(read_reports(clients, database).values(), key=lambda each: (each.is_primary, each.pod))
    working = [(clients[database.get_context(each.pod)], each.pod) for each in reports if each.is_healthy]
    if not working:
        raise ModuleError(f"{database.key}: cannot back it up: no member has the latest commits. Run status.")
    for client, _pod in working:
        if client.context in uids:
            require_cluster_uid(client, uids[client.context], "take a backup")
    members = [Commands(client, (database.namespace, pod, POSTGRESQL)) for client, pod in working]
    summary = f"would take a base backup of {working[0][1]}" if module.check_mode else _take(module, members, cluster)
    module.display(f"{database.key}: {summary}")
    return {"changed": True, "summary": summary}


def _take(module: Module[BackupSpec], members: list[Commands], cluster: Mapping[str, Any]) -> str:
    """Take a base backup in the first member, test it in the cluster of the second if asked, and return a summary.

    ``members`` run the commands in the healthy members, in the order of preference. The summary names the backup, and
    counts the expired ones. The test only runs with the option ``restore_test``. Raises ModuleError if the backup or
    its test fails, or if there is no second member for the test. The backup stays in the store if only the test fails.
    """
    key = parse_database(cluster, POSTGRESQL).key
    first = members[0]
    try:
        taken = first.run(backup_commands.take, seconds=module.spec.timeout)
    except CommandError as problem:
        raise ModuleError(f"{key}: cannot take a backup in {first.container[1]}: {problem}. Run status.") from problem
    summary = make_line(f"{taken.get('name')} is complete, and {taken.get('expired')} have expired")
    if not module.spec.restore_test:
        return summary
    if len(members) == 1:
        raise ModuleError(f"{key}: {summary}, but no other cluster can prove it. Run status.")
    try:
        last_commit = _prove(module, members[1].client, cluster)
        first.run(backup_commands.survey)  # so that status shows the time of this test
    except CommandError as problem:
        raise ModuleError(
            f"{key}: {summary}, but its restore test has failed: {problem}. Do not rely on it."
        ) from problem
    return f"{summary}. It was restored and checked in {members[1].client.context}, and {last_commit}"


def _prove(module: Module[BackupSpec], client: Client, cluster: Mapping[str, Any]) -> str:
    """Restore and check the archive in a temporary Pod, and return a phrase about its last commit.

    The Pod runs in the cluster of ``client``, has a volume like a member's, and is announced on the display. Raises
    CommandError if the test fails or the cluster lacks the settings of the store, ModuleError if the Pod does not
    start, and ApiError.
    """
    database = parse_database(cluster, POSTGRESQL)
    setup = get_setup(cluster)
    seconds = module.spec.timeout
    settings = read_present_settings(client, database)
    if not settings:
        raise CommandError(f"{client.context} lacks the Secret with the settings of the store, which site writes")
    module.display(f"{database.key}: restore it in a temporary Pod in {client.context}")
    with open_pod(module, client, setup, settings, seconds=seconds, has_volume=True) as pod:
        return describe_last_commit(pod.run(backup_commands.prove, setup.version, seconds=seconds).get("last_commit"))
