"""Manage the PostgreSQL of a lab, and writers in each cluster that log every acknowledged row."""

import json
import re
import time
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

import yaml

from helpers import written_rows
from helpers.etcd_clients import exec_etcdctl
from helpers.etcd_repairs import run_in_member
from helpers.playbooks import ROOT, call_module, kubectl, make_contexts
from helpers.uninstall import list_everything
from helpers.waiting import wait_for, wait_until
from lab.build.postgresql import IMAGES, RCLONE_IMAGE
from lab.build.store import Log
from lab.settings import Lab

NAMESPACE, LOCAL, POOL = written_rows.NAMESPACE, written_rows.LOCAL, written_rows.POOL
DATABASE = {"namespace": NAMESPACE, "name": "db"}
VARIABLES: dict[str, Any] = {"postgresql_name": "db", "postgresql_storage": "1Gi"}
MEMBERS = {f"k8s-{number + 1}": f"db-postgresql-{number}" for number in range(3)}


def run_in_postgresql(lab: Lab, context: str, *command: str) -> str:
    """Run a command in the PostgreSQL member of this cluster, and return its output, or fail if it fails."""
    return kubectl(lab, context, "exec", "-n", NAMESPACE, MEMBERS[context], "--", *command)


def query(lab: Lab, context: str, statement: str) -> str:
    """Run SQL with psql in the member of this cluster, and return the rows as unaligned text without headers."""
    return run_in_postgresql(lab, context, "psql", "-XAtc", statement).strip()


def call_for(
    lab: Lab,
    module: str,
    database: Mapping[str, str] = DATABASE,
    *,
    check: bool = False,
    log: Log = print,
    **options: Any,
) -> dict[str, Any]:
    """Run a module in this process for one database of the lab, and return its result, also if it fails.

    The module gets the lab's contexts, the namespace and name in ``database``, and ``options``.
    """
    access = {"context": "control", "kubeconfig": str(lab.kubeconfig), "contexts": make_contexts(lab)}
    return call_module(module, {**access, **database, **options}, check=check, log=log)


def add_postgresql(lab: Lab, **variables: Any) -> None:
    """Put the PostgreSQL ``db`` into the lab's inventory, with load balancers for its clients.

    ``variables`` override these defaults. What earlier calls and ``set_options`` have written is replaced.
    """
    balancers = {
        "load_balancer_addresses": "{{ lab_pool | default([]) }}",
        "postgresql_client_exposure": "load_balancer",
    }
    (lab.inventory / "group_vars/all/postgresql.yml").write_text(json.dumps(VARIABLES | balancers | variables))


def set_options(lab: Lab, **options: Any) -> None:
    """Change options of the PostgreSQL in the lab's inventory, without running anything.

    The options are named as in the module, without the prefix ``postgresql_``.
    """
    path = lab.inventory / "group_vars/all/postgresql.yml"
    path.write_text(
        json.dumps(json.loads(path.read_text()) | {f"postgresql_{name}": each for name, each in options.items()})
    )


def read_options(lab: Lab) -> dict[str, Any]:
    """Return the options of the PostgreSQL in the lab's inventory, without the prefix ``postgresql_``."""
    variables = json.loads((lab.inventory / "group_vars/all/postgresql.yml").read_text())
    prefix = "postgresql_"
    return {name.removeprefix(prefix): value for name, value in variables.items() if name.startswith(prefix)}


def apply_postgresql(lab: Lab, **changed: Any) -> dict[str, Any]:
    """Apply the PostgreSQL of the lab's inventory as site does, and return the result of postgresql_cluster.

    The module runs in this process, which saves the time that Ansible takes. ``changed`` overrides its options. The
    result is also returned if the module fails.
    """
    defaults = yaml.safe_load((ROOT / "roles/postgresql/defaults/main.yml").read_text())
    variables = json.loads((lab.inventory / "group_vars/all/postgresql.yml").read_text())
    options = {"etcd": "etcd/etcd"} | {
        name: defaults[f"postgresql_{name}"] for name in ("resources", "proxy_resources")
    }
    options |= read_options(lab)
    if key_file := options.pop("backup_key_file", ""):
        options["backup"] = {"s3": variables["backup_s3"], "key_file": key_file, "image": RCLONE_IMAGE.reference}
    images = {"image": IMAGES[0].reference, "proxy_image": IMAGES[1].reference}
    return call_for(lab, "postgresql_cluster", **{**images, **options, **changed})


def read_status(lab: Lab, database: Mapping[str, str] = DATABASE) -> dict[str, Any]:
    """Return the ``status_report`` of the module status_info for this database and ``etcd/etcd``."""
    return dict(
        call_module("status_info", {"contexts": make_contexts(lab), **database, "others": ["etcd/etcd"]})[
            "status_report"
        ]
    )


def signal_member(lab: Lab, context: str, signal: str) -> None:
    """Send a signal, such as ``STOP``, to the guard, Patroni and PostgreSQL of the member in this cluster.

    The signal goes to all processes of the container except its first.
    """
    run_in_postgresql(lab, context, "bash", "-c", f"kill -s {signal} -- -1")


def delete_volume(lab: Lab, context: str, *words: str) -> None:
    """Delete the claim and the Pod of the PostgreSQL member in this cluster.

    ``words`` are further objects to delete, or options of kubectl.
    """
    kubectl(lab, context, "delete", "-n", NAMESPACE, f"pvc/data-{MEMBERS[context]}", f"pod/{MEMBERS[context]}", *words)


def enable_authentication(lab: Lab) -> None:
    """Turn on authentication in the lab's etcd, with the user ``root``.

    The name and the password of that user are put into the Secret ``etcd/root`` in the control plane.
    """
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
    """Wait until no object of the PostgreSQL is left in these clusters, and check that etcd has no remains.

    The namespace of the PostgreSQL must be empty, and no other object may have its name. By default, all clusters are
    searched. The etcd must have authentication, no keys below ``/``, and no user or role but ``root``.
    """
    pattern = re.compile(r"postgresql/(?!default$|kube-root-ca)|patroni|-postgresql")
    wait_for(lambda: [each for each in list_everything(lab, contexts) if pattern.search(each)], lambda left: not left)
    commands = (("get", "/", "--prefix"), ("user", "list"), ("role", "list"))
    outputs = [exec_etcdctl(lab, "k8s-1", "etcd-etcd-0", "--user=root:of-root", *words) for words in commands]
    assert {*" ".join(outputs).split()} == {"root"}


def await_leader(lab: Lab, database: Mapping[str, str] = DATABASE) -> str:
    """Wait until all members of a database work, and return the context of its leader."""
    options = {"contexts": make_contexts(lab), **database}
    members = wait_for(lambda: call_module("database_members_info", options), lambda result: result["healthy"])[
        "members"
    ]
    (context,) = (each["context"] for each in members if each["member_id"] == each["leader_id"])
    return str(context)


def move_leader(lab: Lab, context: str, database: Mapping[str, str] = DATABASE, **options: Any) -> None:
    """Move the leader of a database to this cluster with the module database_leader.

    Waits until all members work, before and after the move. Fails if the leader is not in this cluster then.
    """
    await_leader(lab, database)
    moved = call_for(lab, "database_leader", database, avoid=[*MEMBERS.keys() - {context}], **options)
    assert moved.get("leader_context") == context, moved
    await_leader(lab, database)


def start_writers(lab: Lab, pause: float = 0.5) -> None:
    """Create the writers' table, start a writer in each data plane, and wait until all of them write.

    ``pause`` is the seconds between two rows of each writer. A short pause takes processor time from the clusters.
    Earlier writers are deleted, with their logs of acknowledged rows.
    """
    stop_writers(lab)
    query(lab, await_leader(lab), written_rows.CREATE_TABLE)
    for context, pod in MEMBERS.items():
        kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(written_rows.make_writer(pod, pause)))
    for context in MEMBERS:
        kubectl(lab, context, "wait", "-n", NAMESPACE, "pod/writer", "--for=condition=Ready", "--timeout=240s")
    await_writes(lab, MEMBERS)


def stop_writers(lab: Lab) -> None:
    """Delete the writer's Pod in each data plane, and with it the log of its acknowledged rows."""
    for context in MEMBERS:
        kubectl(lab, context, "delete", "-n", NAMESPACE, "pod/writer", "--ignore-not-found")


def read_rows(lab: Lab, contexts: Iterable[str] = MEMBERS, last: int = -1) -> list[written_rows.Row]:
    """Return the acknowledged rows that the writers in these clusters have logged.

    ``last`` is the number of lines to read at the end of each log, or -1 for all lines.
    """
    logs = {context: kubectl(lab, context, "logs", "-n", NAMESPACE, "writer", f"--tail={last}") for context in contexts}
    return [row for context, log in logs.items() for row in written_rows.parse_rows(context, log)]


def await_writes(lab: Lab, contexts: Collection[str]) -> None:
    """Wait until the ports 5432 and 6432 acknowledge a new row in each of these clusters."""
    since = time.time()
    wait_until(lambda: written_rows.have_written(read_rows(lab, contexts, 30), contexts, since))


def list_keys(lab: Lab, context: str = "k8s-1") -> str:
    """Return the keys in the writers' table, one in each line, as the writer in this cluster reads them.

    The query goes through the proxy to the primary. The other members need not work.
    """
    command = ("psql", f"postgresql://postgres@{LOCAL}/postgres", "-XAtc", written_rows.LIST_KEYS)
    return kubectl(lab, context, "exec", "-n", NAMESPACE, "writer", "--", *command)


def find_lost_rows(lab: Lab, rows: Sequence[written_rows.Row], context: str = "k8s-1") -> set[str]:
    """Return the keys of these rows that the primary lacks, as read through the proxy in this cluster."""
    return written_rows.find_missing_rows(rows, list_keys(lab, context))


def check_rows(lab: Lab) -> None:
    """Check that the primary has every acknowledged row, and that there were never two primaries.

    Waits until all members work. The writer of each data plane must have logged rows.
    """
    rows = read_rows(lab)
    assert {row.context for row in rows} == {*MEMBERS}
    written_rows.check_written(rows, query(lab, await_leader(lab), written_rows.LIST_KEYS))
