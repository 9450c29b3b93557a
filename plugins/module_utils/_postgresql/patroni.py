# Private to this collection.
"""Asks Patroni, the guard and PostgreSQL in the Pod of a member, through the API server of its own cluster."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.parallel import query_all
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberState, make_free_script, parse_sizes
from .pod.places import API_PORT, VOLUME, list_siblings
from .rules.members import Report, make_state, parse_report
from .rules.settings import POSTGRESQL, SAFE_VALUES, make_guard_request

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
"""
# A parameter that waits for a restart counts as an error in pg_file_settings.
_SERVER_QUERY = f"""
SELECT concat('server ', jsonb_build_object(
  'settings', (SELECT jsonb_object_agg(name, setting) FROM pg_settings
    WHERE name = ANY ('{{{",".join([*SAFE_VALUES, "synchronous_standby_names"])}}}')),
  'errors', (SELECT jsonb_agg(coalesce(name, error || ' in line ' || sourceline, error)) FROM pg_file_settings
    WHERE error IS NOT NULL AND coalesce(name, '') NOT IN (SELECT name FROM pg_settings WHERE pending_restart))))
"""  # noqa: S608 - constants
_SIZE_QUERY = "SELECT 'size ' || sum(pg_database_size(oid)) FROM pg_database"
_SERVER_SCRIPT = f"""
export PGCONNECT_TIMEOUT=2 PGOPTIONS='--statement-timeout=2s --search-path=pg_catalog'
{shlex.join(["psql", "-XAt", "-c", _SERVER_QUERY, "-c", _SIZE_QUERY])} 2>/dev/null
"""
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
    output = _read(client, namespace, pod, _REPORT_SCRIPT + make_free_script(str(VOLUME)) + _SERVER_SCRIPT, timeout)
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


def send(client: Client, namespace: str, pod: str, request: str, body: Mapping[str, Any]) -> None:
    """``request``: method and path, such as ``PATCH config``. Raises ApiError."""
    command = ["bash", "-c", _WRITE_SCRIPT, "bash", *request.split()]
    output = client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS + 10, f"{json.dumps(body)}\n")[1]
    text, _newline, status = output.rpartition("\n")
    if status != "200":
        target, reason = f"Patroni in Pod {namespace}/{pod}", " ".join(text.split())[:200] or "it does not respond"
        raise ApiError(client.context, f"send {request} to", target, reason, hint="Check the log of this Pod.")


def tell_guard(client: Client, namespace: str, pod: str, path: str) -> None:
    """``path``: see pod/guard.py. Raises ApiError."""
    command = [*make_guard_request("POST", path), "--max-time", f"{_WRITE_SECONDS:g}"]
    if client.execute(namespace, pod, POSTGRESQL, command, _WRITE_SECONDS + 10)[0]:
        target, reason = f"the guard in Pod {namespace}/{pod}", "it refuses, or does not respond"
        raise ApiError(client.context, f"send {path} to", target, reason, hint="Check the log of this Pod.")
