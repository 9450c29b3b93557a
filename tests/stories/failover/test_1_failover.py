"""Follow one dead cluster from ``failover`` to ``failback``, with the real operator and real etcds."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from helpers.dead_cluster import (
    DEAD,
    OTHER,
    PARTITION,
    fail_back,
    is_status_correct,
)
from helpers.etcd_clients import Writer
from helpers.failover import (
    PLAIN,
    await_canary_update,
    can_read,
    get_marks,
    get_release_marks,
    have_marks,
    retry_while_uncertain,
    run_with_short_window,
    upgrade_manually,
)
from helpers.labs import inject_faults, without_program
from helpers.load_balancers import (
    await_endpoints,
    client_targets,
)
from helpers.playbooks import (
    AuditLog,
    kubectl,
)
from helpers.waiting import wait_until
from lab.settings import Lab

pytestmark = pytest.mark.unhealed


@contextmanager
def write_continuously(lab: Lab, prefix: str) -> Iterator[Writer]:
    """Write keys with this prefix during the block through a member that stays available, and yield the Writer.

    Fails if no more writes are acknowledged after the block, or if an acknowledged write is lost.
    """
    targets = client_targets(await_endpoints(lab, lambda result: "etcd-etcd-0" in client_targets(result)))
    with Writer(targets["etcd-etcd-0"], prefix, pause=0.25, lab=lab) as writer:
        wait_until(lambda: len(writer.acknowledged) > 10)
        yield writer
        before = len(writer.acknowledged)
        wait_until(lambda: len(writer.acknowledged) > before + 10)
    assert writer.find_lost(targets["etcd-etcd-0"]) == []


@pytest.fixture(scope="module", autouse=True)
def break_and_fail_back(lab: Lab) -> Iterator[None]:
    """Cut k8s-2 off during all tests of this file, and then reconnect it and run ``failback``.

    A client writes all the time, and must lose no write. A second ``failback`` must change nothing.
    """
    with write_continuously(lab, "mark/"):
        with inject_faults(lab, PARTITION):
            yield
        fail_back(lab)
        repeated = run_with_short_window(lab, "failback", failover_names=[DEAD])
        assert repeated.changed == {"control": 0}, repeated.output


def test_check_mode_writes_nothing(lab: Lab) -> None:
    audit = AuditLog(lab)
    checked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", "--check"))
    assert checked.code == 0, checked.output
    assert "etcd/etcd with k8s-2 marked: 2 of 3 members vote" in checked.output
    assert audit.writes() == {node.name: [] for node in lab.nodes}
    assert have_marks(lab)


@pytest.fixture(scope="module")
def marked(lab: Lab) -> None:
    """Mark the dead cluster with ``failover``, while the chart, the probe image and DNS are unavailable.

    The DNS server that is stopped is that of the control plane.
    """
    unavailable: dict[str, Any] = {
        "kubeblocks_chart_ref": "/nowhere",
        "kubeblocks_probe_image": "lab.invalid/nowhere:1",
    }
    with without_program(lab, "control", "dns"):
        result = retry_while_uncertain(
            lambda: run_with_short_window(lab, "failover", failover_reason="fire", **unavailable)
        )
    assert result.code == 0, result.output


@pytest.mark.usefixtures("marked")
def test_failover_without_chart_image_and_dns(lab: Lab) -> None:
    assert have_marks(lab, DEAD) and get_release_marks(lab) == [DEAD]
    wait_until(lambda: is_status_correct(lab, 1))
    assert await_canary_update(lab)


@pytest.mark.usefixtures("marked")
def test_lost_pod_in_another_cluster_is_replaced(lab: Lab) -> None:
    """Check that the operator replaces a deleted Pod in a healthy cluster while another cluster is marked.

    The number of this member is higher than that of the member in the marked cluster. By default, KubeBlocks would
    first wait for the member with the lower number.
    """
    kubectl(lab, OTHER, "delete", "pod", "-n", PLAIN["namespace"], "plain-etcd-2")
    wait_until(lambda: can_read(lab, OTHER, "plain-etcd-2", PLAIN["namespace"]))


@pytest.mark.usefixtures("marked")
def test_record_of_the_mark(lab: Lab) -> None:
    entry = get_marks(lab)[DEAD]
    assert (entry["state"], entry["verdict"], entry["engine"], entry["why"]) == ("marked", "DEAD", "helm", "fire")
    assert {key: database["pods"] for key, database in entry["databases"].items()} == {
        "etcd/etcd": ["etcd-etcd-1"],
        "plain/plain": ["plain-etcd-1"],
    }
    assert [stand_in["service"] for stand_in in entry["stand_ins"]] == ["etcd/etcd-etcd-1"]
    assert len(entry["evidence"]) == 64 and entry["by"] and entry["previous"] == []


@pytest.mark.usefixtures("marked")
def test_endpoints_omit_dead_context(lab: Lab) -> None:
    await_endpoints(lab, lambda result: {each["context"] for each in result["endpoints"]} == {"k8s-1", OTHER})


@pytest.mark.usefixtures("marked")
def test_second_failover_changes_nothing(lab: Lab) -> None:
    repeated = run_with_short_window(lab, "failover", failover_names=[DEAD])
    assert repeated.changed == {"control": 0}, repeated.output


@pytest.mark.usefixtures("marked")
def test_failback_is_refused_while_dead(lab: Lab) -> None:
    refused = run_with_short_window(lab, "failback")
    assert refused.code != 0 and "[failback.not_alive]" in refused.output and have_marks(lab, DEAD)


@pytest.mark.usefixtures("marked")
def test_site_keeps_the_mark(lab: Lab) -> None:
    site = run_with_short_window(lab, "site")
    assert site.code == 0 and set(site.changed.values()) == {0}, site.output
    assert "mark.active" in site.output
    assert have_marks(lab, DEAD)


@pytest.mark.usefixtures("marked")
def test_site_restores_a_dropped_mark(lab: Lab) -> None:
    upgrade_manually(lab, "")
    assert have_marks(lab)
    for playbook in ("status", "preflight"):
        result = run_with_short_window(lab, playbook)
        assert result.code == 0 and "mark.dropped" in result.output, result.output
    site = run_with_short_window(lab, "site")
    assert site.code == 0, site.output
    assert have_marks(lab, DEAD)
