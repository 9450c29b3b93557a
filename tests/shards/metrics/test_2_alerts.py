"""Each alert by its real fault, in a Prometheus that only sees one cluster. And the page of the status meanwhile."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml
from selenium.webdriver.common.by import By

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.pod.places import VOLUME
from helpers import prometheus
from helpers.browser import opened, take_pictures
from helpers.certificates import apply_both, shorten_certificates
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object
from helpers.lab_backups import await_base, make_store, prepare_lab, write_inventory
from helpers.labs import shorten_restart_pauses
from helpers.playbooks import SITE, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    apply_postgresql,
    await_leader,
    await_writes,
    check_rows,
    move_leader,
    query,
    read_status,
    run_in_postgresql,
    start_writers,
)
from helpers.postgresql_changes import change, make_resources
from helpers.prometheus import WATCHED, ask, list_alerts
from helpers.s3_store import S3Store
from helpers.sized_volumes import FIXED, sized_volumes
from helpers.uninstall import list_everything
from helpers.waiting import wait_for, wait_until
from lab import faults
from lab.build.debian13 import EXPORTER
from lab.build.oci import build_image
from lab.build.postgresql import EXPORTER_IMAGE
from lab.cluster import machine
from lab.settings import Lab

FIRING, ONLY_METRICS = 'ALERTS{alertstate="firing"}', ("--tags", "metrics")
FILLER = f"{VOLUME}/filler"
pytestmark = pytest.mark.timeout(1800)


@pytest.fixture(scope="module")
def store(empty_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[S3Store]:
    made = make_store(empty_lab, tmp_path_factory.mktemp("store"))
    with made.serving():
        yield made


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("prometheus")


@pytest.fixture(scope="module")
def lab(empty_lab: Lab, store: S3Store, files: Path) -> Iterator[Lab]:
    shorten_restart_pauses(empty_lab)
    prepare_lab(empty_lab, store)
    backups = {"backup_s3": store.options, "postgresql_backup_key_file": str(store.key_file)}
    metrics = {"metrics_enabled": True, "metrics_directory": str(files), "metrics_labels": {"release": "monitoring"}}
    write_inventory(empty_lab, **backups, **metrics, postgresql_storage_class=FIXED)
    EXPORTER.install(print)
    for node in empty_lab.nodes[1:]:
        machine.import_images(node, build_image(EXPORTER_IMAGE, print))
    prometheus.install_crds(empty_lab, "k8s-2")
    with sized_volumes(empty_lab):
        succeed(empty_lab, "site")
        start_writers(empty_lab)
        await_base(store)
        prometheus.start(empty_lab, files)
        yield empty_lab


def read_passwords(lab: Lab) -> dict[str, str]:
    return decode_secret(get_object(lab, "secrets", "db-passwords", NAMESPACE))


def await_alerts(lab: Lab, names: set[str]) -> None:
    wait_for(lambda: list_alerts(lab), lambda found: found == names, pause=5)


def await_calm(lab: Lab) -> None:
    wait_for(lambda: read_status(lab), lambda report: not report["problems"] + report["failures"])
    await_alerts(lab, set())


def show_page(lab: Lab, name: str, folder: Path) -> tuple[str, dict[str, Any]]:
    """Its text, and the same as JSON."""
    page, data = folder / f"{name}.html", folder / f"{name}.json"
    result = run(lab, "playbooks/status.yml", report_html=str(page), report_json=str(data))
    overview = json.loads(data.read_text())
    assert bool(result.code) == (overview["verdict"] == "failure"), result
    passwords = filter(None, read_passwords(lab).values())
    assert not [each for each in passwords if each in page.read_text() + data.read_text()]
    with opened(page) as browser:
        take_pictures(browser, name)
        return browser.find_element(By.TAG_NAME, "body").text, overview


def test_all_programs_are_scraped(lab: Lab) -> None:
    up = wait_for(lambda: ask(lab, "up == 1 unless pg_up == 0"), lambda series: len(series) == 6, pause=5)
    jobs = sorted((labels["kubeblocks_database"], labels["job"].rpartition("-")[2]) for labels, _value in up)
    others = [("postgresql/db", name) for name in ("exporter", "guard", "haproxy", "haproxy", "patroni")]
    assert jobs == [("etcd/etcd", "etcd"), *others]
    assert ask(lab, 'pg_database_size_bytes{datname="postgres"} > 0')
    assert not ask(lab, "pg_scrape_collector_success == 0")
    await_calm(lab)


def test_operator_gets_the_same(lab: Lab, files: Path) -> None:
    selection = ("-n", "kb-system", "-l", "release=monitoring", "-o", "json")
    *monitors, rule = json.loads(kubectl(lab, "k8s-2", "get", "podmonitors,prometheusrules", *selection))["items"]
    assert rule["spec"] == yaml.safe_load((files / "rules.yml").read_text()) and len(monitors) == 5
    for monitor in monitors:
        selector = monitor["spec"]["selector"]
        labels = [*map("=".join, selector["matchLabels"].items()), selector["matchExpressions"][0]["key"]]
        ports = kubectl(lab, "k8s-2", "get", "pods", "-A", "-l", ",".join(labels), "-o", "jsonpath={..ports[*].name}")
        assert monitor["spec"]["podMetricsEndpoints"][0]["port"] in ports.split()
    again = run(lab, SITE)
    assert again.code == 0 and not any(again.changed.values()), again
    refused = run(lab, SITE, *ONLY_METRICS, metrics_directory="")
    assert refused.code and "k8s-1, k8s-3: cannot give Prometheus the alerts" in refused.joined_output, refused


@pytest.mark.parametrize(
    ("name", "statement", "words"),
    [
        ("postgres", "TABLE written", "permission denied"),
        ("postgres", "INSERT INTO written VALUES (1)", "permission denied"),
        ("postgres", "TABLE pg_shadow", "permission denied"),
        ("postgres", "SELECT pg_promote()", "permission denied"),
        ("template1", "SELECT", "pg_hba.conf rejects"),
    ],
)
def test_exporter_can_only_monitor(lab: Lab, name: str, statement: str, words: str) -> None:
    uri = f"postgresql://exporter:{read_passwords(lab)['exporter']}@db/{name}"
    assert words in run_in_postgresql(lab, WATCHED, "sh", "-c", 'psql "$0" -c "$1" 2>&1; true', uri, statement)


def test_page_when_all_is_well_and_when_a_cluster_is_dead(lab: Lab, tmp_path: Path) -> None:
    succeed(lab, "backup", kubeblocks_database="etcd", backup_folder=str(tmp_path / "backups"))
    text, overview = show_page(lab, "well", tmp_path)
    assert "All is well" in text and "last base backup" in text and "less than a minute ago" in text, text
    assert [each["works"] for each in overview["links"]] == 3 * [True]
    with dead(lab, "k8s-3"):
        await_writes(lab, ["k8s-1", "k8s-2"])
        text, overview = show_page(lab, "dead", tmp_path)
    assert "kubeblocks.multicluster.failover" in text and "db-postgresql-2: unknown" in text, text
    assert (overview["verdict"], [each["works"] for each in overview["links"]]) == ("warning", [True, False, False])
    await_calm(lab)


def test_planned_work_wakes_nobody(lab: Lab) -> None:
    began = time.time()
    for name, context in (("etcd", "k8s-1"), ("db", "k8s-1"), ("db", "k8s-2")):
        succeed(lab, "switchover", kubeblocks_database=name, switchover_avoid=[context])
    assert len(change(lab, resources=make_resources("3Gi"))["restarted"]) == 3
    succeed(lab, "site", "--tags", "etcd", etcd_retention="2h")
    assert apply_postgresql(lab, new_passwords=["exporter"])["changed"]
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
    await_calm(lab)
    assert ask(lab, "pg_up == 1")
    since = f"[{time.time() - began:.0f}s]"
    print(f"Effect of planned work: pending were {sorted(list_alerts(lab, f'max_over_time(ALERTS{since})'))}")
    assert list_alerts(lab, f"max_over_time({FIRING}{since})") == set()


@contextmanager
def between(begin: Callable[[], object], end: Callable[[], object]) -> Iterator[None]:
    begin()
    yield
    end()


def dead(lab: Lab, context: str) -> Any:
    return between(
        lambda: faults.fail(lab, faults.Fault(context, "partition"), print), lambda: faults.heal(lab, context, print)
    )


def list_faults(lab: Lab, store: S3Store) -> list[tuple[set[str], Any]]:
    """Each with the alerts that it adds to those before it. The primary is in k8s-2."""

    def ask_primary(statement: str) -> None:
        query(lab, await_leader(lab), statement)

    def run_here(*command: str) -> Callable[[], object]:
        return lambda: run_in_postgresql(lab, WATCHED, *command)

    def pause_replay() -> None:
        query(lab, WATCHED, "SELECT pg_wal_replay_pause()")
        query(lab, "k8s-2", "SELECT pg_logical_emit_message(true, '', repeat('x', 20000000))")

    def lock_out() -> None:
        ask_primary("ALTER ROLE exporter NOLOGIN")

    def fill() -> None:
        size, free = (ask(lab, f"kubeblocks_postgresql_volume_{name}_bytes")[0][1] for name in ("size", "free"))
        run_in_postgresql(lab, WATCHED, "fallocate", "-l", f"{free - size / 7:.0f}", FILLER)

    return [
        ({"DatabaseCertificateExpires"}, between(lambda: shorten_certificates(lab, 20), lambda: apply_both(lab))),
        ({"DatabaseMetricsAreMissing"}, between(lock_out, lambda: ask_primary("ALTER ROLE exporter LOGIN"))),
        ({"PatroniIsPaused"}, between(run_here("patronictl", "pause"), run_here("patronictl", "resume"))),
        ({"PostgreSQLReplicaLags"}, between(pause_replay, run_here("psql", "-c", "SELECT pg_wal_replay_resume()"))),
        ({"PostgreSQLArchivingFails"}, store.hanging()),
        ({"DatabaseVolumeIsFilling"}, between(fill, run_here("rm", FILLER))),
        ({"PostgreSQLHasNoSpareMember", "EtcdLacksMember"}, dead(lab, "k8s-3")),
        ({"PostgreSQLCannotWrite", "EtcdHasNoQuorum"}, dead(lab, "k8s-2")),
    ]


def test_each_alert_fires_by_its_fault_and_ends_with_it(lab: Lab, store: S3Store, tmp_path: Path) -> None:
    move_leader(lab, "k8s-2")
    await_calm(lab)
    *warnings, (critical, last) = list_faults(lab, store)
    active = set[str]()
    with ExitStack() as stack:
        for names, fault in warnings:
            stack.callback(await_alerts, lab, active)
            stack.enter_context(fault)
            active = active | names
            await_alerts(lab, active)
        wait_for(lambda: list_alerts(lab, FIRING), lambda found: found == active, timeout=420, pause=10)
        with last:
            wait_for(lambda: list_alerts(lab, FIRING), lambda found: found >= critical, pause=5)
            text = show_page(lab, "wrong", tmp_path)[0]
            assert "Somebody has to act now" in text and "it cannot write" in text, text
        await_alerts(lab, active)
    await_writes(lab, MEMBERS)
    check_rows(lab)


@pytest.mark.parametrize(
    ("alert", "metric", "more", "selected"),
    [
        ("PostgreSQLBackupIsOld", "kubeblocks_postgresql_base_backup_age_seconds", 2 * 86400, ""),
        ("DatabaseVolumeIsFilling", "etcd_mvcc_db_total_size_in_bytes", 2**33, "etcd_server_quota_backend_bytes"),
    ],
)
def test_what_takes_days(lab: Lab, files: Path, alert: str, metric: str, more: int, selected: str) -> None:
    """A scraped series is as it was, then larger by ``more`` for 70 minutes, and then as it was again."""
    ((labels, value),) = ask(lab, metric)
    series = [(labels, f"{value}x69 {value + more}x69 {value}x9")]
    series += [(each, f"{constant}x149") for each, constant in (ask(lab, selected) if selected else ())]
    count = f'count(ALERTS{{alertstate="firing", alertname="{alert}"}}) or vector(0)'
    checks = [
        {"expr": count, "eval_time": f"{minute}m", "exp_samples": [{"value": expected}]}
        for minute, expected in ((69, 0), (139, 1), (145, 0))
    ]
    inputs = [{"series": prometheus.format_series(each), "values": values} for each, values in series]
    prometheus.check_rules(files, {"interval": "1m", "input_series": inputs, "promql_expr_test": checks})


def test_turning_it_off_deletes_all(lab: Lab) -> None:
    def list_parts() -> list[str]:
        return [each for each in list_everything(lab) if "exporter" in each]

    assert list_parts()
    succeed(lab, "site", *ONLY_METRICS, metrics_enabled=False)
    wait_for(list_parts, lambda found: not found)
    assert kubectl(lab, "k8s-2", "get", "podmonitors,prometheusrules", "-A", "-o", "name") == ""
