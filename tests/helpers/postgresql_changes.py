"""Change a PostgreSQL in a lab, and measure what its clients notice of the changes."""

import re
import subprocess
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import astuple, dataclass
from typing import Any

from helpers.etcd_repairs import MESH, succeed
from helpers.failover import get_object, retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.labs import inject_faults, list_databases, shorten_restart_pauses
from helpers.playbooks import ROOT, SITE, get_control_plane_uid, make_command, make_environment
from helpers.postgresql import (
    LOCAL,
    MEMBERS,
    NAMESPACE,
    POOL,
    add_postgresql,
    apply_postgresql,
    await_writes,
    check_rows,
    read_rows,
    run_in_postgresql,
    set_options,
    start_writers,
    stop_writers,
)
from helpers.sized_volumes import sized_volumes
from helpers.uninstall import delete_databases
from helpers.waiting import wait_until
from helpers.written_rows import count_failures, find_longest_gap
from lab.build.oci import build_image
from lab.build.postgresql import OLDER_IMAGE, OLDER_SERVER
from lab.cluster import machine
from lab.faults import Fault, fail
from lab.settings import Lab


@contextmanager
def installed(lab: Lab, pause: float = 0.5, **options: Any) -> Iterator[Lab]:
    """Install a PostgreSQL with these options and start its writers, in a lab that is prepared for changes.

    The lab gets the image with PostgreSQL 18.4, short pauses between restarts, and sized volumes during the block. A
    PostgreSQL that the lab already has is deleted, while the operator and etcd stay. ``pause`` is the seconds between
    two rows of each writer. Yields the lab.
    """
    OLDER_SERVER.install(print)
    for node in lab.nodes[1:]:
        machine.import_images(node, build_image(OLDER_IMAGE, print))
    shorten_restart_pauses(lab)
    add_postgresql(lab, load_balancer_addresses=[], postgresql_client_exposure="none", etcd_heartbeat_interval=100)
    set_options(lab, **options)
    with sized_volumes(lab):
        if "postgresql/db" in list_databases(lab):
            stop_writers(lab)
            delete_databases(lab, "postgresql/db")
        succeed(lab, "site")
        start_writers(lab, pause)
        yield lab


def make_resources(memory: str) -> dict[str, Any]:
    """Return the resources of a member with this memory limit, such as ``1Gi``, and with small requests."""
    return {"requests": {"cpu": 0.1, "memory": "256Mi"}, "limits": {"cpu": "2", "memory": memory}}


@dataclass
class Effect:
    """Describe what the writers have noticed of a change or a fault."""

    gap: float = 0  # the longest time without an acknowledged row, in seconds
    direct: int = 0  # failed attempts on port 5432
    pooled: int = 0  # failed attempts on port 6432


def measure_effect(lab: Lab, contexts: Collection[str], since: float) -> Effect:
    """Wait until the clients in these clusters write, and return what they have noticed since this time."""
    await_writes(lab, contexts)
    rows = read_rows(lab, contexts)
    gap = max(find_longest_gap(rows, since, address) for address in (LOCAL, POOL))
    return Effect(gap, count_failures(rows, since, LOCAL), count_failures(rows, since, POOL))


@contextmanager
def watching(lab: Lab, contexts: Collection[str] = MEMBERS) -> Iterator[Effect]:
    """Measure what the writers in these clusters notice of the block.

    The yielded ``Effect`` is filled in when the block has ended. Fails if an acknowledged row is lost, or if applying
    the PostgreSQL once more fails or changes something.
    """
    effect, since = Effect(), time.time()
    yield effect
    await_writes(lab, MEMBERS)
    effect.gap, effect.direct, effect.pooled = astuple(measure_effect(lab, contexts, since))
    print(effect)
    check_rows(lab)
    again = apply_postgresql(lab)
    assert not again.get("failed") and not again["changed"], again


def change(lab: Lab, accept: Collection[str] = (), **options: Any) -> dict[str, Any]:
    """Change options of the PostgreSQL in the inventory, apply them, and return the result of the module.

    Fails unless the module succeeds and reports a change.
    """
    set_options(lab, **options)
    result = apply_postgresql(lab, accept=[*accept])
    assert not result.get("failed") and result["changed"], result
    return result


def kill_site(lab: Lab, *patterns: str, accept: Collection[str] = (), tag: str = "postgresql") -> None:
    """Run site with this tag, and kill it when it has printed a line for each pattern, in this order.

    Raises AssertionError if site ends before that.
    """
    command = make_command(lab, SITE, "--tags", tag, "-e", f"kubeblocks_accept_once={','.join(accept)}")
    remaining, lines = list(patterns), []
    environment = make_environment(PYTHONUNBUFFERED="1")
    with subprocess.Popen(command, cwd=ROOT, env=environment, stdout=subprocess.PIPE, text=True) as site:
        for line in site.stdout or ():
            lines.append(line)
            remaining = remaining[1:] if re.search(remaining[0], line) else remaining
            if not remaining:
                site.kill()
                return
    raise AssertionError(f"site has ended before {remaining}: {''.join(lines)}")


def lose_cluster_during_site(lab: Lab, lost: str, *patterns: str, accept: Collection[str] = ()) -> str:
    """Lose a cluster while the PostgreSQL is being applied, and return the error with which the module stops.

    The cluster ``lost`` is cut off when the module has printed a line for each pattern. Then failover marks the
    cluster, the fault is healed, and failback removes the mark.
    """
    with ExitStack() as faults:
        pending = list(patterns)

        def follow(line: str) -> None:
            print(line)
            if pending and re.search(pending[0], line):
                pending.pop(0)
                if not pending:
                    faults.enter_context(inject_faults(lab, Fault(lost, "partition")))

        stopped = apply_postgresql(lab, log=follow, accept=[*accept])
        assert stopped.get("failed") and not pending, stopped
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", **MESH))
        assert marked.code == 0, marked.output
        await_writes(lab, MEMBERS.keys() - {lost})
    await_writes(lab, MEMBERS)
    wait_until(lambda: "streaming" in run_in_postgresql(lab, lost, "curl", "-sk", "https://localhost:8008/patroni"))
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    return str(stopped["msg"])


def replace_control_plane(lab: Lab, accept: Collection[str] = (), prepare: Callable[[], object] = bool) -> None:
    """Replace the control plane by an empty cluster, and run the playbook replace_control_plane.

    ``prepare`` is called before the playbook, to get the new cluster ready. Fails unless the playbook succeeds.
    """
    lost = get_control_plane_uid(lab)
    fail(lab, Fault("control", "rebuild"), print)
    prepare()
    succeed(lab, "replace_control_plane", control_plane_lost=lost, kubeblocks_accept_once=accept)


def read_uids(lab: Lab, kind: str = "pods") -> dict[str, str]:
    """Return the UIDs of the members' ``pods`` or ``persistentvolumeclaims``, by context."""
    prefix = "" if kind == "pods" else "data-"
    return {
        name: get_object(lab, kind, prefix + pod, NAMESPACE, name)["metadata"]["uid"] for name, pod in MEMBERS.items()
    }


def read_sizes(lab: Lab) -> set[float]:
    """Return the distinct sizes of the members' volumes in GiB, as ``df`` shows them in the Pods."""
    outputs = [run_in_postgresql(lab, context, "df", "-Pk", "/home/postgres/pgdata") for context in MEMBERS]
    return {int(output.splitlines()[-1].split()[1]) / 2**20 for output in outputs}
