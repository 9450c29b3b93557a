# Private to this collection.
"""Asks Patroni, the guard and PostgreSQL in the Pod of a member, through the API server of its own cluster."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.parallel import query_all
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberState, make_free_script, parse_sizes
from .pod import volume
from .pod.places import API_PORT, GUARDED, HELD, STOP, VOLUME, list_siblings
from .rules.accounts import READ_ROLES
from .rules.changes import READ_SETTINGS
from .rules.members import Report, make_state, parse_report
from .rules.objects import DEFINITION_VARIABLE
from .rules.parameters import SAFE_VALUES
from .rules.programs import HOLD_POOLERS, make_command
from .rules.settings import POSTGRESQL, make_guard_request

_READ_SECONDS, _WRITE_SECONDS = 4.0, 60.0
_API = f"http://127.0.0.1:{API_PORT}"
# All at once, because two of them wait for etcd. Only this shell prints, so that long lines are not mixed.
_REPORT_SCRIPT = rf"""
get() {{ curl -s --fail --noproxy '*' --max-time "$LIMIT" "{_API}/$1"; }}
exec 3< <(get patroni) 4< <(get cluster) 5< <(get config)
exec 6< <({shlex.join(make_guard_request("GET", "state"))} --max-time "$LIMIT")
read -r own <&3; read -r cluster <&4; read -r config <&5; read -r guard <&6
wait
printf '%s\n' "name $PATRONI_NAME" "patroni $own" "cluster $cluster" "config $config" "guard $guard"
echo "definition ${DEFINITION_VARIABLE}"
[ ! -e {STOP} ] || echo held
"""
# A server that is still starting only says in the title of a process which file of the WAL it needs.
_PROCESS_SCRIPT = rf"""
runs() {{ grep -qsx "$1" /proc/[0-9]*/comm; }}
if [ -e {STOP} ] && runs {HELD} && ! runs postgres; then echo stopped; fi
grep -ahsoE '^postgres: [^ ]+ startup [a-z ]+[0-9A-F]{{24}}' /proc/[0-9]*/cmdline | sed 's/.* /segment /'
"""
# A parameter that waits for a restart counts as an error in pg_file_settings.
_SERVER_QUERY = f"""
SELECT concat('server ', jsonb_build_object(
  'settings', (SELECT jsonb_object_agg(name, setting) FROM pg_settings
    WHERE name = ANY ('{{{",".join([*SAFE_VALUES, "synchronous_standby_names"])}}}')),
  'errors', (SELECT jsonb_agg(coalesce(name, error || ' in line ' || sourceline, error)) FROM pg_file_settings
    WHERE error IS NOT NULL AND coalesce(name, '') NOT IN (SELECT name FROM pg_settings WHERE pending_restart)),
  'lsn', CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0',
  'is_read_only', strpos(pg_read_file('postmaster.opts'), '--default_transaction_read_only=on') > 0,
  'has_lost_slot', EXISTS (SELECT FROM pg_replication_slots WHERE wal_status = 'lost' AND slot_type = 'physical')))
"""  # noqa: S608 - constants
_SIZE_QUERY = "SELECT 'size ' || sum(pg_database_size(oid)) FROM pg_database"
_SESSION = "export PGCONNECT_TIMEOUT=2 PGOPTIONS='--statement-timeout=2s --search-path=pg_catalog'"
# Statements come by standard input, because API servers log the command.
_SQL_SCRIPT = """
export PGCONNECT_TIMEOUT=5 PGOPTIONS='--statement-timeout=30s --search-path=pg_catalog'
head -n "$0" | psql -XAtq -v ON_ERROR_STOP=1 -v VERBOSITY=terse 2>&1
"""
_LOGIN_SCRIPT = f"""
export PGCONNECT_TIMEOUT=5 PGPASSWORD="${GUARDED["replicator"]}"
psql -Xw "host=$0 user=replicator replication=true" -c IDENTIFY_SYSTEM
"""
# The checkpoint would otherwise be made while the poolers wait.
_HOLD_SCRIPT = f"{{ timeout {_WRITE_SECONDS:g} psql -Xqc CHECKPOINT; {HOLD_POOLERS}; }} </dev/null >/dev/null 2>&1"
_REACH_SCRIPT = rf"""
reach() {{ curl -sk --noproxy '*' --max-time 2 -o /dev/null --url "$3" && echo "$1 $2 yes" || echo "$1 $2 no"; }}
for target in $APIS; do reach api "${{target%%,*}}" "${{target#*,}}/livez" & done
for peer in $PEERS; do reach peer "$peer" "http://$peer.$NAMESPACE.svc:{API_PORT}/liveness" & done
"""
# The password does not leave the Pod. The body comes by standard input, because API servers log the command.
_WRITE_SCRIPT = rf"""
read -r body
echo "user = $PATRONI_RESTAPI_USERNAME:$PATRONI_RESTAPI_PASSWORD" | curl --config - -s --noproxy '*' \
  --max-time {_WRITE_SECONDS:g} --write-out '\n%{{http_code}}' --request "$1" --data-raw "$body" "{_API}/$2"
"""


def read_member(client: Client, namespace: str, pod: str, timeout: float) -> MemberState | None:
    """None if it does not respond yet. Raises ApiError."""
    return parse_state(pod, _read(client, namespace, pod, _make_script(_SIZE_QUERY), timeout))


def describe_member(client: Client, namespace: str, pod: str, timeout: float) -> str:
    """For ``parse_state``, and with the parameters and the roles of its server. Never print it. Raises ApiError."""
    return _read(client, namespace, pod, _PROCESS_SCRIPT + _make_script(READ_SETTINGS, READ_ROLES), timeout)


def _make_script(*queries: str) -> str:
    psql = ["psql", "-XAt", *(f"--command={query}" for query in (_SERVER_QUERY, *queries))]
    return f"{_REPORT_SCRIPT}{make_free_script(str(VOLUME))}{_SESSION}\n{shlex.join(psql)} 2>/dev/null"


def parse_state(pod: str, output: str) -> MemberState | None:
    report = parse_report(pod, output)
    return {**make_state(report), **parse_sizes(output)} if report else None


def read_reports(clients: Mapping[str, Client], database: Database) -> dict[str, Report]:
    """By Pod, of the members that respond."""

    def query(pod: str) -> Report | None:
        client = clients[database.get_context(pod)]
        return parse_report(pod, _read(client, database.namespace, pod, _REPORT_SCRIPT, _READ_SECONDS))

    pods = [pod for pod in database.pods if database.get_context(pod) in clients]
    return {pod: report for pod, report in query_all(pods, query, 3 * _READ_SECONDS)[0].items() if report}


def _read(client: Client, namespace: str, pod: str, script: str, timeout: float) -> str:
    return client.execute(namespace, pod, POSTGRESQL, ["env", f"LIMIT={timeout:g}", "bash", "-c", script], 3 * timeout)[
        1
    ]


def make_probe(pod: str, apis: Mapping[str, str]) -> list[str]:
    targets = " ".join(f"{context},{server}" for context, server in apis.items())
    peers = " ".join(each for each in list_siblings(pod) if each != pod)
    return ["env", "LIMIT=2", f"APIS={targets}", f"PEERS={peers}", "bash", "-c", _REACH_SCRIPT + _REPORT_SCRIPT]


def send(
    client: Client, namespace: str, pod: str, request: str, body: Mapping[str, Any], *, holds_poolers: bool = False
) -> None:
    """``request``: method and path, such as ``PATCH config``. ``holds_poolers``: for a primary that stops. Patroni does
    that too, but the proxies may end sessions before it. Raises ApiError."""
    command = ["bash", "-c", f"{_HOLD_SCRIPT if holds_poolers else ''}{_WRITE_SCRIPT}", "bash", *request.split()]
    output = client.execute(namespace, pod, POSTGRESQL, command, 2 * _WRITE_SECONDS + 10, f"{json.dumps(body)}\n")[1]
    text, _newline, status = output.rpartition("\n")
    if status not in ("200", "202"):
        target, reason = f"Patroni in Pod {namespace}/{pod}", " ".join(text.split())[:200] or "it does not respond"
        raise ApiError(client.context, f"send {request} to", target, reason, hint="Check the log of this Pod.")


def tell_guard(client: Client, namespace: str, pod: str, path: str) -> None:
    """``path``: see pod/guard.py. Raises ApiError."""
    command = [*make_guard_request("POST", path), "--max-time", f"{_WRITE_SECONDS:g}"]
    if client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS + 10)[0]:
        target, reason = f"the guard in Pod {namespace}/{pod}", "it refuses, or does not respond"
        raise ApiError(client.context, f"send {path} to", target, reason, hint="Check the log of this Pod.")


def run_sql(client: Client, namespace: str, pod: str, statements: Sequence[str]) -> str:
    """As the superuser. Never print what it returns. Raises ApiError."""
    text = "".join(f"{statement};\n" for statement in statements)
    return _run(client, namespace, pod, "run SQL", ["bash", "-c", _SQL_SCRIPT, str(text.count("\n"))], text)


def hold(client: Client, namespace: str, pod: str) -> None:
    """Let its server stop, and not start again before ``release`` or a new Pod. Raises ApiError."""
    _run(client, namespace, pod, "stop PostgreSQL", ["bash", "-c", f": >{STOP} && kill -USR1 1"])


def release(client: Client, namespace: str, pod: str) -> None:
    _run(client, namespace, pod, "start PostgreSQL", ["rm", "-f", str(STOP)])


def change_volume(client: Client, namespace: str, pod: str, command: str) -> None:
    """``command``: see pod/volume.py. Raises ApiError."""
    _run(client, namespace, pod, command.replace("-", " "), make_command(volume, command))


def may_copy(client: Client, namespace: str, pod: str, primary: str) -> bool:
    """Whether the primary accepts a connection for replication from this member."""
    command = ["bash", "-c", _LOGIN_SCRIPT, f"{primary}.{namespace}.svc"]
    return client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS)[0] == 0


def _run(client: Client, namespace: str, pod: str, verb: str, command: Sequence[str], stdin: str = "") -> str:
    code, output = client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS, stdin)
    if code:
        reason = " ".join(output.split())[:200] or f"exit code {code}"
        raise ApiError(client.context, f"{verb} in", f"Pod {namespace}/{pod}", reason, hint="Check its log.")
    return output
