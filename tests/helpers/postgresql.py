"""A PostgreSQL in a lab, and clients in each cluster that record every acknowledged row."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import pairwise, product
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from helpers.etcd_repairs import run_in_member
from helpers.playbooks import ROOT, call_module, kubectl, make_contexts
from helpers.uninstall import list_everything
from helpers.waiting import wait_for, wait_until
from lab.build.postgresql import IMAGES
from lab.settings import Lab

NAMESPACE = "postgresql"
DATABASE = {"namespace": NAMESPACE, "name": "db"}
VARIABLES: dict[str, Any] = {"postgresql_name": "db", "postgresql_storage": "1Gi"}
MEMBERS = {f"k8s-{number + 1}": f"db-postgresql-{number}" for number in range(3)}
LOCAL, POOL = "db.postgresql.svc:5432", "db.postgresql.svc:6432"


class Row(NamedTuple):
    """``began`` and ``ended``: seconds since the epoch. All clusters of a lab have the same clock."""

    context: str
    address: str
    key: str
    began: float
    ended: float
    timeline: str
    server: str


def run_in_postgresql(lab: Lab, context: str, *command: str) -> str:
    return kubectl(lab, context, "exec", "-n", NAMESPACE, MEMBERS[context], "--", *command)


def query(lab: Lab, context: str, statement: str) -> str:
    return run_in_postgresql(lab, context, "psql", "-XAtc", statement).strip()


def call_for(lab: Lab, module: str, database: Mapping[str, str] = DATABASE, **options: Any) -> dict[str, Any]:
    access = {"context": "control", "kubeconfig": str(lab.kubeconfig), "contexts": make_contexts(lab)}
    return call_module(module, {**access, **database, **options})


def add_postgresql(lab: Lab, **variables: Any) -> None:
    """To the lab's inventory, with load balancers for its clients."""
    balancers = {
        "load_balancer_addresses": "{{ lab_pool | default([]) }}",
        "postgresql_client_exposure": "load_balancer",
    }
    (lab.inventory / "group_vars/all/postgresql.yml").write_text(json.dumps(VARIABLES | balancers | variables))


def apply_postgresql(lab: Lab, **changed: Any) -> dict[str, Any]:
    """What site does with that inventory, without the time that Ansible takes."""
    resources = yaml.safe_load((ROOT / "roles/postgresql/defaults/main.yml").read_text())["postgresql_resources"]
    options = {"etcd": "etcd/etcd", "storage": "1Gi", "resources": resources, "client_exposure": "load_balancer"}
    images = {"image": IMAGES[0].reference, "proxy_image": IMAGES[1].reference}
    return call_for(lab, "postgresql_cluster", **options | images | changed)


def read_status(lab: Lab, database: Mapping[str, str] = DATABASE) -> dict[str, Any]:
    return dict(
        call_module("status_info", {"contexts": make_contexts(lab), **database, "others": ["etcd/etcd"]})[
            "status_report"
        ]
    )


def signal_member(lab: Lab, context: str, signal: str) -> None:
    """To Patroni and PostgreSQL: all processes of this container but its first."""
    run_in_postgresql(lab, context, "bash", "-c", f"kill -s {signal} -- -1")


def enable_authentication(lab: Lab) -> None:
    """In etcd. The Secret root in the control plane has its user."""
    script = "etcdctl user add root:of-root && etcdctl user grant-role root root && etcdctl auth enable"
    run_in_member(lab, "k8s-1", "etcd-etcd-0", "bash", "-c", script)
    kubectl(
        lab,
        "control",
        "create",
        "secret",
        "generic",
        "-n",
        "etcd",
        "root",
        "--from-literal=username=root",
        "--from-literal=password=of-root",
    )


def await_no_postgresql(lab: Lab, contexts: Collection[str] = ()) -> None:
    """Its namespace is empty, and nothing else has its name, nor in etcd."""
    pattern = re.compile(r"postgresql/(?!default$|kube-root-ca)|patroni|-postgresql")
    wait_for(lambda: [each for each in list_everything(lab, contexts) if pattern.search(each)], lambda left: not left)
    script = "export ETCDCTL_USER=root:of-root; etcdctl get / --prefix && etcdctl user list && etcdctl role list"
    assert {*run_in_member(lab, "k8s-1", "etcd-etcd-0", "bash", "-c", script).split()} == {"root"}


def await_leader(lab: Lab, database: Mapping[str, str] = DATABASE) -> str:
    """Its context, when all members work."""
    options = {"contexts": make_contexts(lab), **database}
    members = wait_for(lambda: call_module("database_members_info", options), lambda result: result["healthy"])[
        "members"
    ]
    (context,) = (each["context"] for each in members if each["member_id"] == each["leader_id"])
    return str(context)


def move_leader(lab: Lab, context: str, database: Mapping[str, str] = DATABASE, **options: Any) -> None:
    await_leader(lab, database)
    moved = call_for(lab, "database_leader", database, avoid=[*MEMBERS.keys() - {context}], **options)
    assert moved.get("leader_context") == context, moved
    await_leader(lab, database)


def start_writers(lab: Lab) -> None:
    """Each also writes directly to the member in its cluster, so that no proxy can hide a second primary."""
    query(lab, await_leader(lab), "CREATE TABLE IF NOT EXISTS written (key text PRIMARY KEY)")
    script = Path(__file__).with_name("postgresql_writer.py").read_text()
    password = {"name": "PGPASSWORD", "valueFrom": {"secretKeyRef": {"name": "db-passwords", "key": "postgres"}}}
    for context, pod in MEMBERS.items():
        command = ["python3", "-uc", script, LOCAL, POOL, f"{pod}:5432"]
        container = {"name": "writer", "image": IMAGES[0].reference, "command": command, "env": [password]}
        spec = {"containers": [container], "restartPolicy": "Never", "terminationGracePeriodSeconds": 0}
        body = {"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": NAMESPACE, "name": "writer"}, "spec": spec}
        kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(body))
    for context in MEMBERS:
        kubectl(lab, context, "wait", "-n", NAMESPACE, "pod/writer", "--for=condition=Ready", "--timeout=240s")
    await_writes(lab, MEMBERS)


def stop_writers(lab: Lab) -> None:
    for context in MEMBERS:
        kubectl(lab, context, "delete", "-n", NAMESPACE, "pod/writer", "--ignore-not-found")


def read_rows(lab: Lab, contexts: Iterable[str] = MEMBERS, last: int = -1) -> list[Row]:
    logs = {context: kubectl(lab, context, "logs", "-n", NAMESPACE, "writer", f"--tail={last}") for context in contexts}
    return [Row(context, *json.loads(line)) for context, log in logs.items() for line in log.splitlines()]


def await_writes(lab: Lab, contexts: Collection[str]) -> None:
    """Until both addresses of each of these clusters acknowledge a new row."""
    since, expected = time.time(), {*product(contexts, (LOCAL, POOL))}
    wait_until(lambda: expected <= {row[:2] for row in read_rows(lab, contexts, 30) if row.began > since})


def find_lost_rows(lab: Lab, rows: Sequence[Row]) -> set[str]:
    return {row.key for row in rows} - {*query(lab, await_leader(lab), "SELECT key FROM written").split()}


def check_rows(lab: Lab) -> None:
    """No acknowledged row is lost, and no primary has accepted one after its successor had."""
    rows = read_rows(lab)
    assert {row.context for row in rows} == {*MEMBERS}
    assert len(find_lost_rows(lab, rows)) == 0
    primaries = sorted({(row.timeline, row.server) for row in rows})
    assert len(dict(primaries)) == len(primaries), primaries
    for earlier, later in pairwise(dict(primaries)):
        last = max(row.began for row in rows if row.timeline == earlier)
        assert last < min(row.ended for row in rows if row.timeline == later), primaries
