"""Cause alerts by their real faults, in a Prometheus that only sees one cluster."""

from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import VOLUME
from helpers.certificates import apply_both, shorten_certificates
from helpers.failover import get_object
from helpers.mesh import drop_packets
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    await_leader,
    await_writes,
    check_rows,
    move_leader,
    query,
    run_in_postgresql,
)
from helpers.prometheus import WATCHED, ask, list_alerts
from helpers.s3_store import S3Store
from helpers.waiting import wait_for, wait_until
from helpers.watched_lab import FIRING, await_alerts, await_calm, between, dead, show_page
from lab import system
from lab.cluster import machine
from lab.settings import Lab


def list_faults(lab: Lab, store: S3Store) -> list[tuple[set[str], AbstractContextManager[None]]]:
    """Return the faults in the order in which they must begin, each with the alerts that it adds.

    Each entry is a set of the names of alerts, and a context manager during which the fault exists. The primary must be
    in k8s-2.
    """

    def ask_primary(statement: str) -> None:
        query(lab, await_leader(lab), statement)

    def run_here(*command: str) -> Callable[[], object]:
        """Return a function that repeats this command in the watched member until the command succeeds.

        The command is repeated because a cluster may just be returning.
        """
        patient = ("sh", "-c", 'until "$@"; do sleep 2; done', "retry", *command)
        return lambda: run_in_postgresql(lab, WATCHED, *patient)

    def stall_replay() -> None:
        """Freeze the replay of WAL in the watched member, as a disk that hangs would, and write 20 MB of WAL.

        The process is frozen because Patroni ends a pause that is requested with SQL.
        """
        run_in_postgresql(lab, WATCHED, "sh", "-c", f"kill -STOP {replay}")
        query(lab, "k8s-2", "SELECT pg_logical_emit_message(true, '', repeat('x', 20000000))")

    def lock_out() -> None:
        ask_primary("ALTER ROLE exporter NOLOGIN")
        wait_until(lambda: query(lab, WATCHED, "SELECT rolcanlogin FROM pg_roles WHERE rolname = 'exporter'") == "f")
        query(lab, WATCHED, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'exporter'")

    def fill() -> None:
        """Fill the volume of the watched member until less than a fifth of it is free.

        The file is written from the node, because this volume is in memory, which would count against the limit of the
        container.
        """
        size, free = (ask(lab, f"kubeblocks_postgresql_volume_{name}_bytes")[0][1] for name in ("size", "free"))
        (node,) = (each for each in lab.nodes if each.name == WATCHED)
        (folder,) = Path(f"/proc/{machine.supervisor(node).get_pid()}/root{node.volumes}").glob("sized-*")
        system.run(["fallocate", "-l", f"{free - size / 5.5:.0f}", str(folder / "filler")], what="fill a volume")

    # If the leader cannot write to etcd yet, patronictl prints "Failed", but its exit code is 0.
    resume = run_here("sh", "-c", "patronictl resume 2>&1 | grep -E 'Success|is not paused'")
    replay = query(lab, WATCHED, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'startup'")
    address = get_object(lab, "pods", MEMBERS[WATCHED], NAMESPACE, WATCHED)["status"]["podIP"]
    return [
        ({"DatabaseCertificateExpires"}, between(lambda: shorten_certificates(lab, 20), lambda: renew(lab))),
        ({"DatabaseMetricsAreMissing"}, between(lock_out, lambda: ask_primary("ALTER ROLE exporter LOGIN"))),
        ({"PostgreSQLReplicaLags"}, between(stall_replay, run_here("sh", "-c", f"kill -CONT {replay}; true"))),
        ({"PostgreSQLArchivingFails"}, store.hanging()),
        ({"DatabaseVolumeIsFilling"}, between(fill, run_here("rm", "-f", f"{VOLUME}/filler"))),
        ({"PatroniIsPaused"}, between(run_here("patronictl", "pause"), resume)),
        ({"PatroniCannotReachEtcd"}, drop_packets(lab, WATCHED, f"any -s {address} -p tcp --dport 2379")),
        ({"PostgreSQLHasNoSpareMember", "EtcdLacksMember"}, dead(lab, "k8s-3")),
        ({"PostgreSQLCannotWrite", "EtcdHasNoQuorum"}, dead(lab, "k8s-2")),
    ]


def renew(lab: Lab) -> None:
    """Wait until the alert about expiring certificates is the only one, and then renew the certificates."""
    await_alerts(lab, {"DatabaseCertificateExpires"})
    apply_both(lab)


def check_waiting_commits(lab: Lab) -> None:
    """Check that the alerts about waiting commits fire while the WAL receivers of both replicas hang.

    This fault stops writes, so it cannot be added to the other faults. At the end, no alert may be left.
    """
    receiver = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walreceiver'"
    with ExitStack() as stack:
        for context in ("k8s-1", "k8s-3"):
            pid = query(lab, context, receiver)
            run_in_postgresql(lab, context, "kill", "-STOP", pid)
            stack.callback(run_in_postgresql, lab, context, "kill", "-CONT", pid)
        expected = {"PostgreSQLCommitsWaitForReplicas", "PostgreSQLCannotWrite"}
        wait_for(lambda: list_alerts(lab, FIRING), lambda found: found == expected, pause=5)
    await_calm(lab)


def test_each_alert_fires_by_its_fault_and_ends_with_it(lab: Lab, store: S3Store, tmp_path: Path) -> None:
    """Check that each fault makes its alerts fire, and that no alert is left when the faults have ended.

    The faults add up, so that all alerts wait for the same five minutes. The faults end in the opposite order.
    """
    move_leader(lab, "k8s-2")
    await_calm(lab)
    check_waiting_commits(lab)
    *warnings, (critical, last) = list_faults(lab, store)
    active = set[str]()
    with ExitStack() as stack:
        for names, fault in warnings:
            stack.enter_context(fault)
            active |= names
            await_alerts(lab, active)
        wait_for(lambda: list_alerts(lab, FIRING), lambda found: found == active, timeout=420, pause=10)
        stack.enter_context(last)
        wait_for(lambda: list_alerts(lab, FIRING), lambda found: found >= critical, pause=5)
        text = show_page(lab, "wrong", tmp_path)[0]
        assert "Somebody has to act now" in text and "it cannot write" in text, text
    await_alerts(lab, set())
    await_writes(lab, MEMBERS)
    check_rows(lab)
