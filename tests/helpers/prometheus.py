"""Run a real Prometheus in one cluster of a lab, with the files that site has written."""

import json
import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from helpers.local_etcd import find_free_ports
from helpers.playbooks import kubectl
from helpers.waiting import wait_for
from lab.build.debian import busybox
from lab.build.debian13 import EXPORTER, PROMETHEUS, PROMTOOL
from lab.build.oci import NOBODY, Image, build_image
from lab.build.postgresql import EXPORTER_IMAGE
from lab.build.programs import STATE_METRICS, build, go
from lab.cluster import machine
from lab.settings import Lab
from lab.system import run

WATCHED, _NAMESPACE = "k8s-1", "monitoring"
_IMAGE = Image("lab/prometheus:1", lambda: busybox() | PROMETHEUS.list_files("bin/prometheus"), NOBODY)
_OPERATOR = "github.com/prometheus-operator/prometheus-operator@v0.85.0"
# This is the configuration that the page on monitoring gives.
_CONFIGURATION = {"rule_files": ["rules.yml"], "scrape_config_files": ["scrape.yml"]}


def import_exporter(lab: Lab) -> None:
    """Build the image of the exporter, and import it into the data planes."""
    EXPORTER.install(print)
    for node in lab.nodes[1:]:
        machine.import_images(node, build_image(EXPORTER_IMAGE, print))


def install_crds(lab: Lab, context: str) -> None:
    """Install the Prometheus Operator's CRDs for PodMonitors and PrometheusRules in one cluster.

    The Prometheus Operator itself does not run. The CRDs come from its Go module.
    """
    found = run([go(), "mod", "download", "-json", _OPERATOR], what="download the CRDs", cwd=Path("/"))
    folder = Path(json.loads(found.stdout)["Dir"], "example/prometheus-operator-crd")
    for name in ("podmonitors", "prometheusrules"):
        kubectl(lab, context, "apply", "--server-side", "-f", str(folder / f"monitoring.coreos.com_{name}.yaml"))
        kubectl(lab, context, "wait", f"crd/{name}.monitoring.coreos.com", "--for=condition=Established")


def start(lab: Lab, folder: Path) -> None:
    """Start Prometheus in the cluster ``WATCHED``, and wait until it is ready.

    ``folder`` has the files ``rules.yml`` and ``scrape.yml`` of site. Prometheus may list and watch Pods, and has no
    other permission and no secret.
    """
    PROMETHEUS.install(print)
    machine.import_images(next(node for node in lab.nodes if node.name == WATCHED), build_image(_IMAGE, print))
    account, files = f"--serviceaccount={_NAMESPACE}:default", f"--from-file={folder}"
    kubectl(lab, WATCHED, "create", "namespace", _NAMESPACE)
    kubectl(lab, WATCHED, "create", "clusterrole", "prometheus", "--verb=list,watch", "--resource=pods")
    kubectl(lab, WATCHED, "create", "clusterrolebinding", "prometheus", "--clusterrole=prometheus", account)
    own = f"--from-literal=prometheus.yml={json.dumps(_CONFIGURATION)}"
    kubectl(lab, WATCHED, "create", "configmap", "-n", _NAMESPACE, "files", files, own)
    command = ["prometheus", "--config.file=/files/prometheus.yml", "--storage.tsdb.path=/data"]
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in ("files", "data")]
    container = {"name": "prometheus", "image": _IMAGE.reference, "command": command, "volumeMounts": mounts}
    probe = {"readinessProbe": {"httpGet": {"path": "/-/ready", "port": 9090}, "periodSeconds": 2}}
    volumes = [{"name": "files", "configMap": {"name": "files"}}, {"name": "data", "emptyDir": {}}]
    spec = {"containers": [{**container, **probe}], "volumes": volumes}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "prometheus"}, "spec": spec}
    kubectl(lab, WATCHED, "apply", "-n", _NAMESPACE, "-f", "-", stdin=json.dumps(pod))
    kubectl(lab, WATCHED, "wait", "-n", _NAMESPACE, "pod/prometheus", "--for=condition=Ready", "--timeout=240s")


def ask(lab: Lab, query: str) -> list[tuple[dict[str, str], float]]:
    """Send an instant query to Prometheus, and return the labels and the value of each series."""
    url = f"http://127.0.0.1:9090/api/v1/query?{urlencode({'query': query})}"
    answer = json.loads(kubectl(lab, WATCHED, "exec", "-n", _NAMESPACE, "prometheus", "--", "wget", "-qO-", url))
    return [(each["metric"], float(each["value"][1])) for each in answer["data"]["result"]]


def read_cron_job_series(lab: Lab) -> dict[str, float]:
    """Run kube-state-metrics for the CronJobs of the control plane, and return the value of each series.

    A key is the name of a series with its labels, in the notation of Prometheus.
    """
    port, own_port = find_free_ports(2)
    options = ["--resources=cronjobs", "--kubeconfig=/dev/stdin", "--host=127.0.0.1", f"--port={port}"]
    options += ["--telemetry-host=127.0.0.1", f"--telemetry-port={own_port}"]
    command = ["setpriv", "--pdeathsig=KILL", str(build(STATE_METRICS, print) / "kube-state-metrics"), *options]
    scrape = ["curl", "-s", "--noproxy", "*", f"http://127.0.0.1:{port}/metrics"]
    with tempfile.TemporaryFile("w+") as kubeconfig:
        kubeconfig.write(kubectl(lab, "control", "config", "view", "--minify", "--flatten"))
        kubeconfig.flush()
        with subprocess.Popen(command, stdin=kubeconfig) as process:
            try:
                text = wait_for(
                    lambda: subprocess.run(scrape, capture_output=True, text=True, check=False).stdout,
                    lambda text: "kube_cronjob_created{" in text,
                )
            finally:
                process.kill()
    samples = [line.rpartition(" ") for line in text.splitlines() if not line.startswith("#")]
    return {series: float(value) for series, _space, value in samples}


def list_alerts(lab: Lab, query: str = "ALERTS") -> set[str]:
    """Return the names of the alerts that this query finds, by default of all that are pending or firing."""
    return {labels["alertname"] for labels, _value in ask(lab, query)}


def format_series(labels: Mapping[str, str]) -> str:
    """Return these labels in the notation of Prometheus, such as ``{job="db", pod="db-0"}``."""
    return "{" + ", ".join(f"{name}={json.dumps(value)}" for name, value in labels.items()) + "}"


def check_rules(folder: Path, test: Mapping[str, Any]) -> None:
    """Check the file ``rules.yml`` in this folder with ``promtool test rules``.

    ``test`` is one entry of the list ``tests`` in a test file of promtool.
    """
    PROMTOOL.install(print)
    content = json.dumps({"rule_files": [str(folder / "rules.yml")], "tests": [test]})
    command = [*PROMTOOL.make_command(), "test", "rules", "/dev/stdin"]
    done = subprocess.run(command, input=content, text=True, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
