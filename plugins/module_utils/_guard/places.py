# Private to this collection.
"""Name the ports, files and variables in a member's container, and read what runs in that container.

The programs in the container and the collection agree on these names.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

from .election.election import MEMBERS

PORT = 5432
POOL_PORT = 6432
API_PORT = 8008
GUARD_PORT = 8009
TEMPORARY = Path("/tmp")  # noqa: S108 - in a container, and gone with it
PROCESSES = Path("/proc")
VOLUME = Path("/home/postgres/pgdata")
# Patroni and PostgreSQL only know DATA, a symbolic link to FILES. It exists while the data is whole: see wrappers.py.
DATA = VOLUME / "pgroot/data"
FILES = VOLUME / "pgroot/files"
VOTE = VOLUME / "vote.json"  # outside of the data, which is copied from other members
# While USED_RESERVE exists, PostgreSQL starts read-only, so that the freed space is not used up again at once.
RESERVE = VOLUME / "reserve"
USED_RESERVE = VOLUME / "reserve-used"
PROGRAMS = Path("/opt/kubeblocks/guard")
SETTINGS = Path("/opt/kubeblocks/settings")
# Mounted Secrets, which can change while the Pod runs.
TLS = Path("/opt/kubeblocks/tls")
ETCD_TLS = Path("/opt/kubeblocks/etcd")
CA = TLS / "ca.pem"
CERTIFICATE = TLS / "cert.pem"
KEY = TLS / "key.pem"
ETCD_CA = ETCD_TLS / "ca.pem"
ETCD_CLIENT = ETCD_TLS / "client.pem"
VERIFIED = {"PGSSLMODE": "verify-full", "PGSSLROOTCERT": str(CA)}  # variables of libpq
CONFIGURATION = PROGRAMS / "patroni.json"
# These three can change while the Pod runs. The last is for PgBouncer.
BOOTSTRAP = SETTINGS / "bootstrap.json"
RESERVE_BYTES = SETTINGS / "reserve-bytes"
POOL_SIZE = SETTINGS / "pool-size"
SHARED_MEMORY = Path("/dev/shm")  # noqa: S108 - a volume of the Pod
STOP = SHARED_MEMORY / "stop"  # PostgreSQL does not start while it exists. It outlives the container, and not the Pod
# LEAVING exists while this member says that it will stop. A playbook touches DISMISSED before it deletes the Pod.
LEAVING = SHARED_MEMORY / "leaving"
DISMISSED = SHARED_MEMORY / "dismissed"
STOP_SECONDS = 60  # in which Patroni and PostgreSQL must stop
COPY_ERROR = TEMPORARY / "copy-error"  # why the last copy of the primary's data has failed
# These only exist in a database with backups. STORE_SETTINGS can change while the Pod runs.
RCLONE = Path("/opt/kubeblocks/tools/rclone")
STORE_SETTINGS = Path("/opt/kubeblocks/store/settings.json")
# This variable has the member's name, and is only set with backups. Patroni hides its own variables from PostgreSQL.
MEMBER_VARIABLE = "ARCHIVING_MEMBER"
ARCHIVE_STATUS = FILES / "pg_wal/archive_status"
# Notes for status, which a full volume cannot prevent: when a file was last archived, why the last attempts have
# failed, which file was last given up, and what the store had when it was last listed.
ARCHIVED, ARCHIVE_ERROR, BACKUP_ERROR, DROPPED, SURVEY = (
    SHARED_MEMORY / name for name in ("archived", "archive-error", "backup-error", "dropped", "survey")
)
# RESTORE_SOURCE exists until a restore is finished.
RESTORE_SOURCE = SETTINGS / "restore.json"
RESTORE_RESULT = VOLUME / "restored.json"
# The names of the process that waits in place of Patroni: for the end of STOP, and after Patroni has refused the data.
HELD = "held"
REFUSED = "refused"
PATRONI_FILE = TEMPORARY / "patroni.yml"
SERVICE_FILE = TEMPORARY / "pg_service.conf"  # the timeouts of Patroni's sessions
SERVICE = {"PGSERVICEFILE": str(SERVICE_FILE), "PGSERVICE": "patroni"}  # the variables that make libpq read it
GUARD_SOCKET = TEMPORARY / "guard.socket"
# Passwords for the primary that this member has voted for: of the WAL receiver, and of pg_basebackup and pg_rewind.
STREAM_PASSWORD = TEMPORARY / "stream.pgpass"
COPY_PASSWORD = TEMPORARY / "copy.pgpass"
# A symbolic link to the history file of the first timeline for which STREAM_PASSWORD is not meant. See end_stream.py.
NEXT_TIMELINE = TEMPORARY / "next-timeline"
REWINDER, POOLER, EXPORTER = "rewinder", "pooler", "exporter"  # the roles of pg_rewind, PgBouncer and the exporter
OUTSIDERS = ("postgres", POOLER, EXPORTER)  # the roles whose passwords no member gets
POOL_USERS = TEMPORARY / "users.txt"
POOL_SETTINGS = TEMPORARY / "pool.ini"
PEERS_VARIABLE = "PEERS"  # in a pooler, this variable has the DNS name of all poolers in its cluster
# How a primary that stops lets the poolers pause, and how long it waits for their transactions. See pooler.py.
HOLD_CHANNEL = "kubeblocks_hold"
HOLD_LOCK = 7742356437364736613
HOLD_SECONDS = 3
# A primary that stops ends the commits that wait for a replica, which makes their rows visible. A retry that has
# waited for such a row must end first, or it could find the row, and report success for it.
END_LOCK_WAITERS = "SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL) WHERE wait_event_type = 'Lock'"
INVALID_DATABASE = -2  # the value of datconnlimit from the moment in which DROP DATABASE cannot be undone
API_USER = "patroni"
PASSWORDS, OTHER = Path("/opt/kubeblocks/passwords"), ".other"  # a mounted Secret: see passwords.py
GUARDED = (REWINDER, "replicator")  # the roles whose passwords Patroni only gets from the guard
WRITE, READ = "write", "read"  # the routes of HAProxy, for which it checks each guard
CHECK_SECONDS = {WRITE: 1.5, READ: 5.0}  # for which a guard holds such a check if it has no news
DEFINITION_VARIABLE = "DEFINITION"  # in a member, this variable names the definition from which its Pod was made
FAILOVER_SECONDS = "kubeblocks_failover_seconds"  # a key in Patroni's dynamic configuration
DEFAULT_FAILOVER_SECONDS = 3
# For how many days backups are kept, and the ID of the place in a store for which that holds. They are parameters of
# the server, because a member that was away gets its parameters from Patroni before anybody runs failback.
KEEP_DAYS = "kubeblocks.backup_keep_days"
KEEP_PLACE = "kubeblocks.backup_place"


def list_siblings(pod: str) -> list[str]:
    """Return the names of all three members of this Pod's database, including the Pod itself.

    For ``db-postgresql-1``, they are ``db-postgresql-0``, ``db-postgresql-1`` and ``db-postgresql-2``. The names follow
    from that of the Pod, because Patroni's own list lacks the members that are away.
    """
    return [f"{pod.rpartition('-')[0]}-{ordinal}" for ordinal in range(MEMBERS)]


def get_database_name(pod: str) -> str:
    """Return the name of a member's database, such as ``db`` for the Pod ``db-postgresql-0``.

    That is also the name of the Service for clients.
    """
    return pod.rsplit("-", 2)[0]


def make_standby_names(pod: str) -> str:
    """Return the value of ``synchronous_standby_names`` for this Pod's database: any one of its three members.

    The value never changes, and names no other reader of the WAL.
    """
    return "ANY 1 ({})".format(", ".join(f'"{name}"' for name in list_siblings(pod)))


def get_name() -> str:
    """Return the name of the member in whose container this program runs, such as ``db-postgresql-0``."""
    return os.environ["PATRONI_NAME"]


def get_host(member: str) -> str:
    """Return ``MEMBER.NAMESPACE.svc``, the DNS name of a member's Service or of another one in this Pod's namespace."""
    return f"{member}.{os.environ['NAMESPACE']}.svc"


def list_etcd_hosts() -> dict[str, str]:
    """Map each ``HOST:PORT`` of the coordinator to the member of this PostgreSQL in the same cluster.

    The value is an empty string if that cluster has no member. The etcd member in this Pod's cluster is the first
    entry.
    """
    hosts = os.environ["PATRONI_ETCD3_HOSTS"].split(",")
    members = list_siblings(get_name())
    neighbours = dict.fromkeys(hosts, "") | dict(zip(hosts, members, strict=False))
    return dict(sorted(neighbours.items(), key=lambda pair: pair[1] != get_name()))


def read_pid_file() -> list[str]:
    """Return the lines of postmaster.pid, or none if that file does not exist."""
    try:
        return [line.strip() for line in (FILES / "postmaster.pid").read_text().splitlines()]
    except FileNotFoundError:
        return []


def read_process(pid: int | str, file: str) -> str:
    """Return the content of a file in ``/proc/PID``, such as ``comm``, or "" if the process has ended.

    The result is also "" if the file may not be read. Other errors are raised: a guard that has no file descriptors
    left must not conclude that a WAL receiver has ended.
    """
    try:
        return (PROCESSES / str(pid) / file).read_text(errors="replace")
    except (FileNotFoundError, ProcessLookupError, PermissionError):  # the last is for a process of another user
        return ""


def read_processes(file: str) -> dict[int, str]:
    """Map the ID of each process to the content of this file in its folder ``/proc/PID``. Raises OSError.

    A process is left out if its file is empty, gone, or may not be read. ``Path.glob`` is of no use here, because it
    raises ProcessLookupError if a process ends at the wrong moment.
    """
    pids = [int(folder.name) for folder in PROCESSES.iterdir() if folder.name.isdecimal()]
    return {pid: content for pid in pids if (content := read_process(pid, file))}


def read_run() -> tuple[str, str]:
    """Return a text that identifies this run of the PostgreSQL server, and the status of the server.

    The text has the process ID and the start time. The status is ``starting``, ``ready``, ``standby`` or ``stopping``.
    Both are empty if the server does not run. postmaster.pid alone does not show that, because a server that crashes
    leaves that file behind.
    """
    lines = read_pid_file()
    if len(lines) > 2 and read_process(lines[0], "comm") == "postgres\n":
        return f"{lines[0]} {lines[2]}", "".join(lines[7:8])
    return "", ""


def find_processes(kind: str) -> dict[int, str]:
    """Map the ID of each PostgreSQL process of this kind, such as ``startup`` or ``walreceiver``, to its title.

    A session of a user with such a name is left out: its title has an address in brackets.
    """
    titles = {pid: line.strip("\0 ") for pid, line in read_processes("cmdline").items()}
    return {pid: title for pid, title in titles.items() if re.fullmatch(rf"postgres: \S+ {kind}\b[\w ./]*", title)}


def find_startup_segment() -> str:
    """Return the name of the segment that the server replays or waits for. Empty if it does neither."""
    return "".join(re.findall("[0-9A-F]{24}", " ".join(find_processes("startup").values()))[:1])
