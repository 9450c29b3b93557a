"""Check how site and repair give a PostgreSQL new volumes, while clients in each data plane write."""

import json
import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keeper_pod import OPERATOR_SECONDS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.volumes import Volumes
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import repair
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import hold
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.repair import NEW_VOLUME
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object
from helpers.kubeblocks import make_client
from helpers.playbooks import kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    apply_postgresql,
    await_leader,
    await_writes,
    call_for,
    check_rows,
    query,
    read_status,
    run_in_postgresql,
    set_options,
    stop_writers,
)
from helpers.postgresql_changes import (
    change,
    installed,
    kill_site,
    make_resources,
    read_sizes,
    read_uids,
    watching,
)
from helpers.sized_volumes import RETAINED
from helpers.uninstall import delete_databases
from helpers.waiting import wait_for, wait_until
from lab.settings import Lab

FINALIZERS = ["kubeblocks.multicluster/volume-replacement"]


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Iterator[Lab]:
    """Yield a lab with writers and a PostgreSQL whose volumes are retained when their claims are deleted.

    These volumes are in memory and count towards the memory limit of their Pods, so that limit is high.
    """
    options: dict[str, Any] = {"resources": make_resources("5Gi"), "parameters": {"shared_buffers": "128MB"}}
    with installed(empty_lab, storage_class=RETAINED, **options) as new_lab:
        yield new_lab


def accept(size: str) -> list[str]:
    """Return a list with the id of the risk that allows new volumes of this size, such as ``2Gi``."""
    return [f"postgresql.new_volumes=postgresql/db:{size}"]


def test_no_volume_is_given_up_without_a_new_one(lab: Lab) -> None:
    claims = read_uids(lab, "persistentvolumeclaims")
    assert f"[{accept('2Gi')[0]}]" in apply_postgresql(lab, storage="2Gi", accept=accept("3Gi"))["msg"]
    kubectl(lab, "k8s-3", "create", "quota", "-n", NAMESPACE, "small", "--hard=requests.storage=2Gi")
    refused = apply_postgresql(lab, storage="2Gi", accept=accept("2Gi"), wait_timeout=30)
    kubectl(lab, "k8s-3", "delete", "quota", "-n", NAMESPACE, "small")
    assert "k8s-3: cannot get a volume of 2Gi" in refused["msg"], refused
    assert read_uids(lab, "persistentvolumeclaims") == claims and not apply_postgresql(lab)["changed"]


def test_larger_volumes_with_a_killed_run(lab: Lab) -> None:
    set_options(lab, storage="2Gi")
    with watching(lab) as effect:
        kill_site(lab, "give a new volume", "db-postgresql", accept=accept("2Gi"))
        change(lab, accept("2Gi"))
    assert effect.pooled == 0 and read_sizes(lab) == {2}
    check_retained_volumes(lab)


def check_retained_volumes(lab: Lab) -> None:
    """Check that the old volume of each member is retained, and no volume that site has only created as a test."""
    for context, pod in MEMBERS.items():
        volumes = make_client(lab, context).list("/api/v1/persistentvolumes")
        released = [volume["spec"] for volume in volumes if volume["status"]["phase"] == "Released"]
        assert [spec["claimRef"]["name"] for spec in released if spec["storageClassName"] == RETAINED] == [
            f"data-{pod}"
        ]


def test_member_runs_again_if_a_killed_run_has_only_deleted_its_claim(lab: Lab) -> None:
    """Check that repair starts a member again that a killed run has stopped, and whose claim that run has deleted.

    Without that member, the loss of the primary would leave nobody to elect another primary.
    """
    context = min(MEMBERS.keys() - {await_leader(lab)})
    claims, pod = read_uids(lab, "persistentvolumeclaims"), MEMBERS[context]
    hold(make_client(lab, context), NAMESPACE, pod)
    kubectl(lab, context, "delete", "-n", NAMESPACE, f"pvc/data-{pod}", "--wait=false")
    wait_until(lambda: "stopped by a playbook" in str(read_status(lab)["summary"]))
    for check in (True, False):
        repaired = call_for(lab, "database_repair", check=check)
        assert repaired["steps"] == [f"start {pod}, which an earlier run has stopped"], repaired
    await_leader(lab)
    assert read_uids(lab, "persistentvolumeclaims") == claims
    with watching(lab):
        assert call_for(lab, "database_repair", new_volumes=[pod])["changed"]
    assert {*dict(read_uids(lab, "persistentvolumeclaims").items() - claims.items())} == {context}


def test_member_runs_again_if_a_killed_run_has_only_ended_its_pod(lab: Lab) -> None:
    """Check that a Pod with the finalizer of a killed run gets no successor, until repair has removed the finalizer."""
    context = min(MEMBERS.keys() - {await_leader(lab)})
    claims = read_uids(lab, "persistentvolumeclaims")
    pods = read_uids(lab)
    pod = MEMBERS[context]
    leave_ended_pod(lab, context)
    time.sleep(2 * OPERATOR_SECONDS)
    assert read_uids(lab) == pods
    summary = str(read_status(lab)["summary"])
    assert f"{pod}: stopped by a playbook. Run repair" in summary and "repair_new_volumes" not in summary
    for check in (True, False):
        repaired = call_for(lab, "database_repair", check=check)
        assert repaired["steps"] == [f"remove the finalizer that an earlier run has left on {pod}"], repaired
    assert read_uids(lab, "persistentvolumeclaims") == claims and read_status(lab)["failures"] == []


def test_member_gets_its_volume_if_a_killed_run_has_left_the_finalizer(lab: Lab) -> None:
    """Check that repair finishes the work of a run that was killed just after it had deleted the claim."""
    context = min(MEMBERS.keys() - {await_leader(lab)})
    claims = read_uids(lab, "persistentvolumeclaims")
    with watching(lab):
        leave_ended_pod(lab, context)
        kubectl(lab, context, "delete", "-n", NAMESPACE, f"pvc/data-{MEMBERS[context]}", "--wait=false")
        repaired = call_for(lab, "database_repair", new_volumes=[MEMBERS[context]])
        assert repaired["changed"] and not repaired.get("failed"), repaired
    assert {*dict(read_uids(lab, "persistentvolumeclaims").items() - claims.items())} == {context}


def leave_ended_pod(lab: Lab, context: str) -> None:
    """Leave the Pod of a member as a run does that is killed just before it deletes the member's claim."""
    pod = MEMBERS[context]
    hold(make_client(lab, context), NAMESPACE, pod)
    patch = json.dumps({"metadata": {"finalizers": FINALIZERS}})
    kubectl(lab, context, "patch", "-n", NAMESPACE, f"pod/{pod}", "-p", patch)
    kubectl(lab, context, "delete", "-n", NAMESPACE, f"pod/{pod}", "--wait=false")
    wait_until(lambda: get_object(lab, "pods", pod, NAMESPACE, context)["metadata"]["deletionGracePeriodSeconds"] == 0)


def test_volume_is_kept_if_the_third_member_fails_while_the_pod_ends(lab: Lab) -> None:
    """Check that the others are checked again when the Pod has ended, and that the member returns with its data."""
    primary = await_leader(lab)
    replaced, third = sorted(MEMBERS.keys() - {primary})
    claims = read_uids(lab, "persistentvolumeclaims")
    pods = read_uids(lab)

    def stop_third() -> None:
        hold(make_client(lab, third), NAMESPACE, MEMBERS[third])
        wait_until(lambda: query(lab, primary, "SELECT count(*) FROM pg_stat_replication") == "0")
        wait_until(lambda: f"{MEMBERS[third]}: stopped by a playbook. Run repair" in str(read_status(lab)["summary"]))

    refused = replace_volume(lab, replaced, stop_third)
    assert "It may have the only copy of a commit" in refused["msg"], refused
    await_writes(lab, MEMBERS)  # with the replaced member, because the third is still stopped
    assert read_uids(lab, "persistentvolumeclaims") == claims and read_uids(lab)[replaced] != pods[replaced]
    assert call_for(lab, "database_repair")["changed"]
    check_rows(lab)


def test_volume_is_kept_if_somebody_removes_the_finalizer(lab: Lab) -> None:
    """Check that no claim is deleted under the successor of the ended Pod, with the command from the documentation."""
    context = min(MEMBERS.keys() - {await_leader(lab)})
    claims = read_uids(lab, "persistentvolumeclaims")
    patch = json.dumps({"metadata": {"$deleteFromPrimitiveList/finalizers": FINALIZERS}})
    remove = partial(kubectl, lab, context, "patch", "-n", NAMESPACE, "pod", MEMBERS[context], "-p", patch)
    with watching(lab):
        refused = replace_volume(lab, context, remove)
        await_leader(lab)
    assert "will not delete its data, because somebody else has deleted its Pod" in refused["msg"], refused
    assert read_uids(lab, "persistentvolumeclaims") == claims


def replace_volume(lab: Lab, context: str, interfere: Callable[[], object]) -> dict[str, Any]:
    """Make repair give a member a new volume although the member works, and return the result of the module.

    ``interfere`` is called as soon as the Pod of the member has ended.
    """
    ended = Volumes.ended

    @contextmanager
    def end_and_interfere(self: Volumes, pod: str, uid: str) -> Iterator[None]:
        with ended(self, pod, uid):
            interfere()
            yield

    def choose_cure(pod: str, *_arguments: object, **_options: object) -> tuple[str, str]:
        return (NEW_VOLUME, "a test asks for it") if pod == MEMBERS[context] else ("", "")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Volumes, "ended", end_and_interfere)
        patch.setattr(repair, "choose_cure", choose_cure)
        return call_for(lab, "database_repair", new_volumes=[MEMBERS[context]])


def test_broken_volume(lab: Lab) -> None:
    context = max(MEMBERS.keys() - {await_leader(lab)})
    claims, pods = read_uids(lab, "persistentvolumeclaims"), [MEMBERS[context]]
    assert not call_for(lab, "database_repair", new_volumes=pods)["changed"]
    run_in_postgresql(lab, context, "sh", "-c", "chmod 0 /home/postgres/pgdata/pgroot; kill 1")
    command = "Run repair -e kubeblocks_database=postgresql/db"
    wait_for(lambda: read_status(lab), lambda report: command in str(report["summary"]))
    risk = f"postgresql.own_wal={MEMBERS[context]}.unknown"
    assert f"accept [{risk}]" in call_for(lab, "database_repair", new_volumes=pods)["msg"]
    assert read_uids(lab, "persistentvolumeclaims") == claims
    with watching(lab) as effect:
        succeed(
            lab, "repair", kubeblocks_database="db", repair_new_volumes=MEMBERS[context], kubeblocks_accept_once=risk
        )
    assert {*dict(read_uids(lab, "persistentvolumeclaims").items() - claims.items())} == {context}
    assert effect.pooled == 0 and not call_for(lab, "database_repair", new_volumes=pods)["changed"]


def test_three_full_volumes_and_back(lab: Lab) -> None:
    primary = await_leader(lab)
    query(lab, primary, "CREATE TABLE big (filling text)")
    fill = "INSERT INTO big SELECT repeat('x', 1000) FROM generate_series(1, 25000)"
    while not re.search(r" (8[5-9]|9\d)%", run_in_postgresql(lab, primary, "df", "-P", "/home/postgres/pgdata")):
        query(lab, primary, fill)
    assert re.search(r"is [89]\d % full. Raise postgresql_storage", run(lab, "playbooks/status.yml").output)
    with suppress(AssertionError):
        for _step in range(40):
            query(lab, primary, fill)
    for context in MEMBERS:  # use up the last free space, as the next commits would
        run_in_postgresql(lab, context, "sh", "-c", "cat /dev/zero >/home/postgres/pgdata/filling 2>&1; kill 1")
    assert "is read-only, because its volumes are full" in succeed(lab, "repair", kubeblocks_database="db")
    assert "it is read-only" in str(read_status(lab)["failures"])
    change(lab, accept("3Gi"), storage="3Gi")
    await_writes(lab, MEMBERS)
    check_rows(lab)
    assert read_sizes(lab) == {3} and read_status(lab)["failures"] == []


def test_database_with_the_finalizer_of_a_killed_run_can_be_deleted(lab: Lab) -> None:
    leave_ended_pod(lab, min(MEMBERS.keys() - {await_leader(lab)}))
    stop_writers(lab)
    delete_databases(lab, "postgresql/db")
    for context, pod in MEMBERS.items():
        assert make_client(lab, context).get(f"/api/v1/namespaces/{NAMESPACE}/pods/{pod}") is None
