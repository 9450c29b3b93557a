"""Test the metrics and rules in a Prometheus that only sees one cluster, and the HTML page of ``status``."""

import json
import time
from pathlib import Path

import pytest
import yaml

from helpers import prometheus
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import (
    NAMESPACE,
    apply_postgresql,
    await_writes,
)
from helpers.postgresql_changes import change, make_resources
from helpers.prometheus import WATCHED, ask, list_alerts
from helpers.uninstall import list_everything
from helpers.waiting import wait_for, wait_until
from helpers.watched_lab import FIRING, await_calm, dead, show_page
from lab.settings import Lab

ONLY_METRICS = ("--tags", "metrics")


def test_all_programs_are_scraped(lab: Lab) -> None:
    up = wait_for(lambda: ask(lab, "up == 1 unless pg_up == 0"), lambda series: len(series) == 6, pause=5)
    jobs = sorted((labels["kubeblocks_database"], labels["job"].rpartition("-")[2]) for labels, _value in up)
    others = [("postgresql/db", name) for name in ("exporter", "guard", "haproxy", "haproxy", "patroni")]
    assert jobs == [("etcd/etcd", "etcd"), *others]
    assert ask(lab, 'pg_database_size_bytes{datname="postgres"} > 0')
    assert not ask(lab, "pg_scrape_collector_success == 0")
    await_calm(lab)


def test_policies_select_the_pods_with_costly_metrics(lab: Lab) -> None:
    """Check that the NetworkPolicies for costly metrics select the right Pods and ports.

    The network of this lab does not obey NetworkPolicies, so their effect is not tested here.
    """
    for namespace, name, pod in (("etcd", "etcd-etcd", "etcd-etcd-0"), (NAMESPACE, "db-exporter", "db-exporter-")):
        spec = get_object(lab, "networking.k8s.io/v1/networkpolicies", f"{name}-metrics", namespace, WATCHED)["spec"]
        labels = ",".join(map("=".join, spec["podSelector"]["matchLabels"].items()))
        (selected,) = kubectl(lab, WATCHED, "get", "pods", "-n", namespace, "-l", labels, "-o", "name").split()
        assert pod in selected and ask(lab, f'up{{instance=~".*:{spec["ingress"][0]["ports"][0]["port"]}"}} == 1')


def test_exporter_that_does_not_run_is_missed(lab: Lab) -> None:
    kubectl(lab, WATCHED, "delete", "deployment", "-n", NAMESPACE, "db-exporter")
    wait_until(lambda: ask(lab, 'ALERTS{alertname="DatabaseMetricsAreMissing", pod="db-exporter"}'), pause=5)
    succeed(lab, "site", *ONLY_METRICS)
    await_calm(lab)


def test_operator_gets_the_same(lab: Lab, files: Path) -> None:
    selection = ("-n", "kb-system", "-l", "release=monitoring", "-o", "json")
    *monitors, rule = json.loads(kubectl(lab, "k8s-2", "get", "podmonitors,prometheusrules", *selection))["items"]
    assert rule["spec"] == yaml.safe_load((files / "rules.yml").read_text()) and len(monitors) == 5
    in_control = json.loads(kubectl(lab, "control", "get", "podmonitors,prometheusrules", *selection))["items"]
    assert [each["spec"] for each in in_control] == [rule["spec"]]
    for monitor in monitors:
        selector = monitor["spec"]["selector"]
        labels = [*map("=".join, selector["matchLabels"].items()), selector["matchExpressions"][0]["key"]]
        ports = kubectl(lab, "k8s-2", "get", "pods", "-A", "-l", ",".join(labels), "-o", "jsonpath={..ports[*].name}")
        assert monitor["spec"]["podMetricsEndpoints"][0]["port"] in ports.split()
    again = run(lab, SITE)
    assert again.code == 0 and not any(again.changed.values()), again
    refused = run(lab, SITE, *ONLY_METRICS, metrics_directory="")
    assert refused.code and "k8s-1, k8s-3: cannot give Prometheus the alerts" in refused.joined_output, refused


def test_page_when_all_is_well_and_when_a_cluster_is_dead(lab: Lab, tmp_path: Path) -> None:
    succeed(lab, "backup", kubeblocks_database="etcd", backup_folder=str(tmp_path / "backups"), backup_s3={})
    text, overview = show_page(lab, "well", tmp_path)
    assert "All is well" in text and "last base backup" in text and "less than a minute ago" in text, text
    assert [each["works"] for each in overview["links"]] == 3 * [True]
    with dead(lab, "k8s-3"):
        await_writes(lab, ["k8s-1", "k8s-2"])
        # A guard counts another one as heard for as long as it would wait before a failover.
        text, overview = wait_for(
            lambda: show_page(lab, "dead", tmp_path),
            lambda page: not any(each["works"] for each in page[1]["links"][1:]),
        )
    assert "kubeblocks.multicluster.failover" in text and "db-postgresql-2: unknown" in text, text
    assert (overview["verdict"], [each["works"] for each in overview["links"]]) == ("warning", [True, False, False])
    await_calm(lab)


def test_planned_work_wakes_nobody(lab: Lab) -> None:
    await_calm(lab)
    began = time.time()
    for name, context in (("etcd", "k8s-1"), ("db", "k8s-1"), ("db", "k8s-2")):
        succeed(lab, "switchover", kubeblocks_database=name, switchover_avoid=[context])
    assert len(change(lab, resources=make_resources("3Gi"))["restarted"]) == 3
    succeed(lab, "site", "--tags", "etcd", etcd_retention="2h")
    result = apply_postgresql(lab, new_passwords=["exporter"])
    assert result["changed"] and not result.get("failed"), result
    restarts = (
        "get",
        "pods",
        "-n",
        NAMESPACE,
        "-l",
        "kubeblocks.multicluster/exporter",
        "-o=jsonpath={..restartCount}",
    )
    wait_until(lambda: kubectl(lab, WATCHED, *restarts) != "0", "the exporter gets its password", pause=5)
    wait_until(lambda: ask(lab, "pg_up == 1"), "a scrape of the restarted exporter", pause=5)
    await_calm(lab)
    since = f"[{time.time() - began:.0f}s]"
    print(f"Effect of planned work: pending were {sorted(list_alerts(lab, f'max_over_time(ALERTS{since})'))}")
    assert list_alerts(lab, f"max_over_time({FIRING}{since})") == set()


@pytest.mark.parametrize(
    ("alert", "metric", "more", "selected"),
    [
        ("PostgreSQLBackupIsOld", "kubeblocks_postgresql_base_backup_age_seconds", 2 * 86400, ""),
        ("DatabaseVolumeIsFilling", "etcd_mvcc_db_total_size_in_bytes", 2**33, "etcd_server_quota_backend_bytes"),
    ],
)
def test_what_takes_days(lab: Lab, files: Path, alert: str, metric: str, more: int, selected: str) -> None:
    """Check with promtool that an alert fires and ends if its real fault would take days to cause.

    A scraped series has its real value, is then larger by ``more`` for 70 minutes, and then has its real value again.
    ``selected`` names another metric that the alert needs, which stays constant.
    """
    ((labels, value),) = wait_for(lambda: ask(lab, metric), bool, pause=5)  # a new Prometheus has not scraped yet
    series = [(labels, f"{value}x69 {value + more}x69 {value}x9")]
    series += [(each, f"{constant}x149") for each, constant in (ask(lab, selected) if selected else ())]
    count = f'count(ALERTS{{alertstate="firing", alertname="{alert}"}}) or vector(0)'
    checks = [
        {"expr": count, "eval_time": f"{minute}m", "exp_samples": [{"value": expected}]}
        for minute, expected in ((69, 0), (139, 1), (145, 0))
    ]
    inputs = [{"series": prometheus.format_series(each), "values": values} for each, values in series]
    prometheus.check_rules(files, {"interval": "1m", "input_series": inputs, "promql_expr_test": checks})


def test_alert_fires_in_the_last_quarter_of_a_certificate(lab: Lab, files: Path, tmp_path: Path) -> None:
    """Check with promtool that the alert about renewal fires when certificates have a quarter of their life left.

    The clock of promtool begins in 1970, so the dates are moved to its first hour.
    """
    rules = yaml.safe_load((files / "rules.yml").read_text())
    records = [each for each in rules["groups"][0]["rules"] if "record" in each]
    days = [(int(each["expr"].removeprefix("vector(").rstrip(")")) - time.time()) / 86400 for each in records]
    assert [each["labels"]["issued_for"] for each in records] == ["etcd/etcd", "postgresql/db"]
    assert all(546 < each < 548 for each in days)
    for each in records:
        each["expr"] = "vector(1800)"
    (tmp_path / "rules.yml").write_text(json.dumps(rules))
    firing = 'count(ALERTS{alertname="CertificateIsNotRenewed", alertstate="firing"}) or vector(0)'
    checks = [
        {"expr": firing, "eval_time": f"{minute}m", "exp_samples": [{"labels": "{}", "value": expected}]}
        for minute, expected in ((29, 0), (37, 2))
    ]
    prometheus.check_rules(tmp_path, {"interval": "1m", "promql_expr_test": checks})


@pytest.mark.parametrize(
    ("last_success", "firing_minutes"),
    [
        pytest.param("0x9 600x9 1200x9 1800x9 2400x9 3000x9 3600x9", (), id="each run succeeds"),
        pytest.param("0x9 600x49 3600x9", (47, 59), id="it fails for 50 minutes"),
        pytest.param("", (37, 47, 59, 62), id="it has never succeeded"),
    ],
)
def test_alert_fires_if_tokens_are_not_renewed(
    lab: Lab, files: Path, last_success: str, firing_minutes: tuple[int, ...]
) -> None:
    """Check with promtool when the alert fires for the series that kube-state-metrics has of the real CronJob.

    The clock of promtool begins in 1970, so the series get other values. ``last_success`` has one for each minute.
    """
    succeeded = "kube_cronjob_status_last_successful_time"
    real = wait_for(
        lambda: prometheus.read_cron_job_series(lab),
        lambda found: any(series.startswith(succeeded) for series in found),
        timeout=660,
        pause=20,
    )
    values = {"kube_cronjob_created": "0x69", succeeded: last_success}
    inputs = [{"series": each, "values": text} for each in real if (text := values.get(each.partition("{")[0]))]
    firing = 'count(ALERTS{alertname="OperatorTokenIsNotRenewed", alertstate="firing"}) or vector(0)'
    checks = [
        {"expr": firing, "eval_time": f"{minute}m", "exp_samples": [{"value": int(minute in firing_minutes)}]}
        for minute in (29, 37, 47, 59, 62)
    ]
    prometheus.check_rules(files, {"interval": "1m", "input_series": inputs, "promql_expr_test": checks})


def test_turning_it_off_deletes_all(lab: Lab) -> None:
    def list_parts() -> list[str]:
        return [each for each in list_everything(lab) if "exporter" in each]

    assert list_parts()
    succeed(lab, "site", *ONLY_METRICS, metrics_enabled=False)
    wait_for(list_parts, lambda found: not found)
    for context in ("control", "k8s-2"):
        assert kubectl(lab, context, "get", "podmonitors,prometheusrules", "-A", "-o", "name") == ""
