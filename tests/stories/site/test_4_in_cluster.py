"""Test preflight's checks from inside the clusters: by temporary Pods, by running members, and in check mode."""

import json
from collections.abc import Callable
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.probe_pod import ProbePod, _make_job
from helpers.labs import inject_faults
from helpers.load_balancers import DATA_PLANES, list_zombies
from helpers.playbooks import SITE, AuditLog, call_module, kubectl, make_contexts, make_preflight_options, run_playbook
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.build.oci import REGISTRY
from lab.settings import Lab

EXISTING = [{"namespace": "etcd", "name": "etcd"}]
NEW = [{"namespace": "etcd", "name": "another"}]  # has no running members, so Pods are created
FROM_INSIDE = {
    "in_cluster": "always",
    "probe_image": f"{REGISTRY}/apecloud/kubeblocks-tools:1.0.2",
    "round_trip_image": f"{REGISTRY}/apecloud/bash-busybox:1.37.0-musl-curl",
}


def run_preflight(lab: Lab, *, check: bool = False, **changed: Any) -> dict[str, Any]:
    """Run preflight_info with its checks from inside the clusters, and return its report.

    ``changed`` overrides options, and ``check`` turns on check mode. ``changed`` can also have ``servers``, which maps
    contexts to the addresses at which the operator would reach their API servers.
    """
    contexts = make_contexts(lab, servers=changed.pop("servers", None))
    options = make_preflight_options(contexts, **{"databases": EXISTING, **FROM_INSIDE, **changed})
    result = call_module("preflight_info", options, check=check)
    report: dict[str, Any] = result["preflight_report"]
    return report


def summarize(report: dict[str, Any], *, infos: bool = False) -> set[tuple[str, str, str]]:
    """Return the id, the context and the severity of each finding in a report of preflight.

    Findings with the severity ``info`` are left out unless ``infos`` is true.
    """
    return {
        (finding["id"], finding["subject"], finding["severity"])
        for finding in report["findings"]
        if infos or finding["severity"] != "info"
    }


def get_vantages(report: dict[str, Any]) -> dict[str, str]:
    """Return the method by which preflight has checked from each vantage, such as ``probe`` or ``member``."""
    return {name: vantage["method"] for name, vantage in report["vantages"].items()}


def await_report(lab: Lab, condition: Callable[[dict[str, Any]], bool], **changed: Any) -> dict[str, Any]:
    """Repeat preflight until its report meets the condition, and return that report.

    On a busy machine, a Pod may respond too late. ``changed`` is passed to ``run_preflight``.
    """
    return wait_for(lambda: run_preflight(lab, **changed), condition)


def await_probe_deletion(lab: Lab) -> None:
    """Wait until no cluster has a Job or a Pod of a probe."""
    probes = ("get", "jobs,pods", "-A", "--selector=kubeblocks.multicluster/probe", "-o", "name")
    wait_until(lambda: all(kubectl(lab, node.name, *probes) == "" for node in lab.nodes))


def test_temporary_pods_are_used_and_deleted(lab: Lab) -> None:
    def is_complete(report: dict[str, Any]) -> bool:
        trips = {context: report["vantages"][context].get("round_trips", {}) for context in DATA_PLANES}
        has_all_targets = all(set(trips[context]) == set(DATA_PLANES) - {context} for context in DATA_PLANES)
        has_all_times = all(len(times) == 5 for targets in trips.values() for times in targets.values())
        return has_all_targets and has_all_times and not summarize(report)

    report = await_report(lab, is_complete, databases=NEW)
    assert get_vantages(report) == dict.fromkeys(["control", *DATA_PLANES], "probe")
    assert report["vantages"]["control"]["reached"] == dict.fromkeys(DATA_PLANES, "")
    assert ("round_trip.measured", "data planes", "info") in summarize(report, infos=True)
    await_probe_deletion(lab)


def test_running_members_are_used_instead_of_pods(lab: Lab) -> None:
    before, audits = list_zombies(lab), list[AuditLog]()

    def has_no_findings() -> bool:
        audits[:] = [AuditLog(lab)]
        report = run_preflight(lab)
        assert get_vantages(report) == {"control": "probe", **dict.fromkeys(DATA_PLANES, "member")}
        return summarize(report) == set()

    wait_until(has_no_findings)
    writes = audits[0].writes()
    assert {context: writes[context] for context in DATA_PLANES} == {context: [] for context in DATA_PLANES}
    assert [line.split("?")[0].rsplit("/", 1)[0] for line in writes["control"]] == [
        "create /apis/batch/v1/namespaces/kb-system",
        "delete /apis/batch/v1/namespaces/kb-system/jobs",
    ]
    wait_until(lambda: list_zombies(lab) <= before)


def test_check_mode_gives_the_same_report_without_pods(lab: Lab) -> None:
    for databases, has_members in ((EXISTING, True), (NEW, False)):
        audit = AuditLog(lab)
        checked = await_report(lab, has_no_problems, check=True, databases=databases)
        assert audit.writes() == {node.name: [] for node in lab.nodes}
        real = await_report(lab, has_no_problems, databases=databases)
        assert get_vantages(checked) == {
            "control": "not_checked",
            **dict.fromkeys(DATA_PLANES, "member" if has_members else "not_checked"),
        }
        findings = summarize(real, infos=True)
        expected = {finding for finding in findings if has_members or finding[0] != "round_trip.measured"}
        assert summarize(checked, infos=True) == expected
        assert checked["verdict"] == real["verdict"] == "pass"
        assert select_constant_facts(checked) == select_constant_facts(real)


def has_no_problems(report: dict[str, Any]) -> bool:
    """Return whether a report of preflight has neither a failure nor a warning."""
    return not summarize(report)


def select_constant_facts(report: dict[str, Any]) -> dict[str, Any]:
    """Return the facts of each context in a report of preflight, without the times, which differ in each run."""
    variable = {"authority_left", "credential_left", "clock_offset", "tokens"}
    return {
        context: {key: value for key, value in facts.items() if key not in variable}
        for context, facts in report["contexts"].items()
    }


def test_data_plane_that_only_the_host_reaches(lab: Lab) -> None:
    """Check that preflight fails for a data plane that the Ansible host reaches, but the operator would not.

    The Ansible host uses the address in its kubeconfig. The operator uses another address, which is wrong here.
    """
    report = await_report(
        lab,
        lambda report: summarize(report) == {("reach.control_plane", "k8s-2", "fail")},
        servers={"k8s-2": f"https://{lab.node('k8s-2').address}:6444"},
    )
    assert "refused" in report["vantages"]["control"]["reached"]["k8s-2"]
    assert ("round_trip.unknown", "data planes", "info") in summarize(report, infos=True)
    report = await_report(
        lab,
        lambda report: summarize(report) == {("reach.control_plane", "k8s-3", "fail")},
        servers={"k8s-3": lab.node("k8s-1").server},
    )
    assert "certificate" in report["vantages"]["control"]["reached"]["k8s-3"]


def test_image_that_cannot_be_pulled(lab: Lab) -> None:
    images = {"round_trip_image": f"{REGISTRY}/none:1", "probe_image": f"{REGISTRY}/none:2"}
    expected = {("image.cannot_pull", context, "fail") for context in ("control", *DATA_PLANES)}
    await_report(lab, lambda report: summarize(report) == expected, databases=NEW, **images)
    await_probe_deletion(lab)


def test_pod_without_a_shell(lab: Lab) -> None:
    expected = {("probe.failed", "control", "warn")}
    await_report(lab, lambda report: summarize(report) == expected, probe_image=f"{REGISTRY}/lab/pause:1")
    await_probe_deletion(lab)


def test_slow_connection_is_reported(lab: Lab) -> None:
    """Check that preflight reports a slow round trip between data planes.

    The severity is not compared, because it depends on the measured time, and so on the machine.
    """

    def is_slow(report: dict[str, Any]) -> bool:
        slow = [finding for finding in report["findings"] if finding["id"] == "round_trip.slow"]
        findings = {(finding_id, context) for finding_id, context, _severity in summarize(report)}
        return findings == {("round_trip.slow", "data planes")} and "k8s-2" in slow[0]["message"]

    with inject_faults(lab, faults.Fault("k8s-2", "slow")):
        await_report(lab, is_slow)


def test_site_creates_pods_only_if_the_operators_kubeconfig_changes(lab: Lab) -> None:
    audit = AuditLog(lab)
    unchanged = run_playbook(lab, SITE)
    assert unchanged.code == 0, unchanged.output
    assert not [line for lines in audit.writes().values() for line in lines if "/jobs" in line]
    closed_port = json.dumps({"kubeblocks_server": f"https://{lab.node('k8s-1').address}:6444"})
    audit = AuditLog(lab)
    refused = run_playbook(lab, SITE, "-e", closed_port)
    assert refused.code != 0
    assert "[reach.control_plane]" in refused.output
    assert [line for line in audit.writes()["control"] if "/jobs" not in line] == []


def test_jobs_of_a_killed_run_are_deleted() -> None:
    """Check that the Job of a probe has a deadline and a TTL, so that the cluster deletes it after a killed run."""
    spec = _make_job(ProbePod("default", "x", ["true"], {}), "x", 40)["spec"]
    assert 0 < spec["activeDeadlineSeconds"] <= 60
    assert 0 < spec["ttlSecondsAfterFinished"] <= 60
    assert spec["backoffLimit"] == 0
