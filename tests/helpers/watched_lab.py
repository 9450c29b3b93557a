"""Set up a lab with a PostgreSQL that Prometheus watches, and show the page of its status."""

import json
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

from selenium.webdriver.common.by import By

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from helpers import prometheus
from helpers.browser import opened, take_pictures
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object
from helpers.lab_backups import await_base, prepare_lab, write_inventory
from helpers.labs import shorten_restart_pauses
from helpers.postgresql import (
    NAMESPACE,
    read_status,
    start_writers,
)
from helpers.prometheus import list_alerts
from helpers.s3_store import S3Store
from helpers.sized_volumes import FIXED, sized_volumes
from helpers.waiting import wait_for
from lab import faults
from lab.settings import Lab

FIRING = 'ALERTS{alertstate="firing"}'


@contextmanager
def watched(lab: Lab, store: S3Store, files: Path) -> Iterator[Lab]:
    """Install a PostgreSQL with backups, writers, volumes of a fixed size and Prometheus, and yield the lab.

    site writes its files for Prometheus to the folder ``files``. The store serves during the block, which begins after
    the first base backup.
    """
    shorten_restart_pauses(lab)
    prepare_lab(lab, store)
    backups = {"backup_s3": store.options, "postgresql_backup_key_file": str(store.key_file)}
    metrics = {"metrics_enabled": True, "metrics_directory": str(files), "metrics_labels": {"release": "monitoring"}}
    write_inventory(lab, **backups, **metrics, postgresql_storage_class=FIXED, postgresql_storage="3Gi")
    prometheus.import_exporter(lab)
    with sized_volumes(lab), store.serving():
        succeed(lab, "site")
        start_writers(lab)
        await_base(store)
        prometheus.start(lab, files)
        yield lab


def read_passwords(lab: Lab) -> dict[str, str]:
    """Return the passwords of the PostgreSQL, from its Secret in the control plane."""
    return decode_secret(get_object(lab, "secrets", "db-passwords", NAMESPACE))


def await_alerts(lab: Lab, names: set[str]) -> None:
    """Wait until exactly the alerts with these names are pending or firing."""
    wait_for(lambda: list_alerts(lab), lambda found: found == names, pause=5)


def await_calm(lab: Lab) -> None:
    """Wait until status reports no problem and no failure, and until no alert is pending or firing."""
    wait_for(lambda: read_status(lab), lambda report: not report["problems"] + report["failures"])
    await_alerts(lab, set())


def show_page(lab: Lab, name: str, folder: Path) -> tuple[str, dict[str, Any]]:
    """Run status with its HTML page, open the page in a browser, and save screenshots of it under this name.

    Returns the text of the page, and the same report as parsed JSON. Fails if either has a password, or if the exit
    code of status does not match the report.
    """
    page, data = folder / f"{name}.html", folder / f"{name}.json"
    result = run(lab, "playbooks/status.yml", report_html=str(page), report_json=str(data))
    overview = json.loads(data.read_text())
    assert bool(result.code) == (overview["verdict"] == "failure"), result
    passwords = filter(None, read_passwords(lab).values())
    assert not [each for each in passwords if each in page.read_text() + data.read_text()]
    with opened(page) as browser:
        take_pictures(browser, name)
        return browser.find_element(By.TAG_NAME, "body").text, overview


@contextmanager
def between(begin: Callable[[], object], end: Callable[[], object]) -> Iterator[None]:
    """Call ``begin`` before the block, and call ``end`` after the block, also if the block fails."""
    begin()
    try:
        yield
    finally:
        end()


def dead(lab: Lab, context: str) -> AbstractContextManager[None]:
    """Cut this cluster off until the block ends."""
    return between(
        lambda: faults.fail(lab, faults.Fault(context, "partition"), print), lambda: faults.heal(lab, context, print)
    )
