"""Test the playbooks ``repair`` and ``switchover`` on an etcd, with the real operator and addon."""

import json

from helpers.etcd_repairs import MESH, REPAIR, is_crashing, run, run_in_member
from helpers.failover import (
    get_leader,
    get_marks,
    have_marks,
    is_healthy,
    retry_until_output,
    retry_until_unmarked,
    retry_while_uncertain,
    run_with_short_window,
)
from helpers.load_balancers import ETCD
from helpers.playbooks import SITE, kubectl
from helpers.waiting import wait_until
from lab import faults
from lab.settings import Lab

SWITCHOVER = "playbooks/switchover.yml"
BROKEN, POD = "k8s-2", "etcd-etcd-1"


def test_switchover(lab: Lab) -> None:
    before = get_leader(lab)
    moved = run(lab, SWITCHOVER, switchover_avoid=[before["context"]])
    assert moved.code == 0, moved.output
    assert get_leader(lab)["context"] != before["context"]
    repeated = run(lab, SWITCHOVER, switchover_avoid=[before["context"]])
    assert set(repeated.changed.values()) == {0}, repeated.output
    named = run(lab, SWITCHOVER, switchover_member=POD)
    assert named.code == 0 and get_leader(lab)["pod"] == POD, named.output


def test_nothing_to_repair(lab: Lab) -> None:
    result = run(lab, REPAIR)
    assert result.code == 0, result.output
    assert set(result.changed.values()) == {0}


def test_changed_settings(lab: Lab) -> None:
    """Check that ``site`` gives changed settings to all members, and that the next run changes nothing.

    The operator copies the configuration to the data planes only when it creates the members.
    """
    changed = run(lab, SITE, etcd_quota="1Gi", etcd_retention="30m")
    assert changed.code == 0, changed.output
    for pod, context in (("etcd-etcd-0", "k8s-1"), (POD, BROKEN), ("etcd-etcd-2", "k8s-3")):
        lines = run_in_member(lab, context, pod, "cat", "/var/run/etcd/etcd.conf").splitlines()
        assert {"quota-backend-bytes: 1073741824", 'auto-compaction-retention: "30m"'} <= {*lines}
    repeated = run(lab, SITE, etcd_quota="1Gi")
    assert set(repeated.changed.values()) == {0}, repeated.output


def test_alarm_is_a_problem_until_it_is_repaired(lab: Lab) -> None:
    """Check that ``status`` and ``site`` fail while the alarm NOSPACE is active, and that ``repair`` ends it.

    This is the state after the quota was raised: there is room, but etcd still refuses writes.
    """
    body = json.dumps({"action": "ACTIVATE", "alarm": "NOSPACE", "memberID": get_leader(lab)["member_id"]})
    request = f"POST /v3/maintenance/alarm HTTP/1.0\r\nContent-Length: {len(body)}\r\n\r\n{body}"
    script = 'exec 3<>/dev/tcp/127.0.0.1/2381; printf %s "$0" >&3; cat <&3'
    assert "NOSPACE" in run_in_member(lab, BROKEN, POD, "bash", "-c", script, request)
    status, site, repaired = (run(lab, playbook) for playbook in ("playbooks/status.yml", SITE, REPAIR))
    assert site.code != 0 and status.code != 0, "they are green"
    assert all("alarm NOSPACE is active" in each.joined_output for each in (status, site)), status.output + site.output
    assert repaired.code == 0, repaired.output
    run_in_member(lab, BROKEN, POD, "etcdctl", "put", "again", "it")


def mark_for_maintenance(lab: Lab) -> None:
    """Move the leader to k8s-2, mark that cluster for maintenance, and check that the leader has left it."""
    assert run(lab, SWITCHOVER, switchover_member=POD).code == 0
    marked = retry_while_uncertain(
        lambda: run_with_short_window(lab, "failover", failover_names=[BROKEN], failover_purpose="maintenance", **MESH)
    )
    assert marked.code == 0 and have_marks(lab, BROKEN), marked.output
    assert f"the leader moved from {POD} ({BROKEN})" in marked.output
    assert get_leader(lab)["context"] != BROKEN


def test_lost_disk_in_a_marked_cluster(lab: Lab) -> None:
    """Check that ``failback`` asks for a repair of a member that has lost its disk in a marked cluster."""
    mark_for_maintenance(lab)
    # The data is moved and not deleted, because etcd would otherwise end before it can be killed.
    run_in_member(lab, BROKEN, POD, "mv", "/var/run/etcd/default.etcd", "/var/run/etcd/lost", container="kbagent")
    run_in_member(lab, BROKEN, POD, "bash", "-c", "kill 1")
    wait_until(lambda: is_crashing(lab, BROKEN, POD))
    left_out = run(lab, REPAIR)
    assert left_out.code == 0 and set(left_out.changed.values()) == {0}, left_out.output
    advice = f"Run repair with repair_marked: [{BROKEN}]"
    retry_until_output(lambda: run_with_short_window(lab, "failback", **MESH), advice)
    repaired = run(lab, REPAIR, repair_marked=[BROKEN])
    assert repaired.code == 0, repaired.output
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    assert have_marks(lab) and get_marks(lab) == {} and is_healthy(lab, ETCD)


def test_replaced_cluster(lab: Lab) -> None:
    """Check that a member is repaired in a new, empty cluster that replaces one that is gone for good."""
    run_in_member(lab, "k8s-1", "etcd-etcd-0", "etcdctl", "put", "before", "it")
    faults.fail(lab, faults.Fault(BROKEN, "rebuild"), print)
    refused = run(lab, SITE)
    assert refused.code != 0 and "[identity.changed]" in refused.output, refused.output
    name = ("configmap", "-n", "kb-system", "kubeblocks-multicluster-contexts")
    contexts = json.loads(json.loads(kubectl(lab, "control", "get", *name, "-o", "json"))["data"]["contexts"])
    del contexts[BROKEN]
    patch = json.dumps({"data": {"contexts": json.dumps(contexts)}})
    kubectl(lab, "control", "patch", *name, "--type=merge", "-p", patch)
    installed = run(lab, SITE, "--tags", "data_plane,control_plane")
    assert installed.code == 0, installed.output
    prepared = run(lab, SITE, kubeblocks_wait_timeout=60)
    assert prepared.code != 0 and "does not work after" in prepared.output, prepared.output
    repaired = run(lab, REPAIR)
    assert repaired.code == 0, repaired.output
    site = run(lab, SITE)
    assert site.code == 0 and is_healthy(lab, ETCD), site.output
    assert run_in_member(lab, BROKEN, POD, "etcdctl", "get", "before", "--consistency=s") == "before\nit\n"
