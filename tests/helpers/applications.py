"""Run applications in a namespace of their own, where they have nothing but their Secret."""

import json
from collections.abc import Iterable, Sequence
from pathlib import Path

from helpers.playbooks import kubectl
from helpers.written_rows import Row, parse_rows
from lab.build.postgresql import IMAGES
from lab.settings import Lab

SHOP = "shop"  # the name of the namespace, of the user and of the SQL database
LOGIN = "/login"


def start_pod(lab: Lab, context: str, name: str, command: Sequence[str], secret: str) -> None:
    """Create a Pod that runs this command in the namespace ``shop``, and wait until the Pod is ready.

    The Pod has the image of PostgreSQL and the user of that image. The Secret named ``secret`` is mounted at ``LOGIN``.
    """
    container = {"name": name, "image": IMAGES[0].reference, "command": command}
    spec = {
        "containers": [container | {"volumeMounts": [{"name": "login", "mountPath": LOGIN}]}],
        "volumes": [{"name": "login", "secret": {"secretName": secret, "defaultMode": 0o440}}],
        "securityContext": {"runAsUser": 101, "runAsGroup": 103, "fsGroup": 103},
        "terminationGracePeriodSeconds": 0,
    }
    metadata = {"namespace": SHOP, "name": name, "labels": {"name": name}}
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}
    kubectl(lab, context, "apply", "-f", "-", stdin=json.dumps(pod))
    kubectl(lab, context, "wait", "-n", SHOP, f"pod/{name}", "--for=condition=Ready", "--timeout=240s")


def make_application(folder: str, *ports: int) -> list[str]:
    """Return the command that runs application.py, which writes through these ports.

    ``folder`` is the place in the Pod where the application's Secret is mounted.
    """
    return ["python3", "-uc", Path(__file__).with_name("application.py").read_text(), folder, *map(str, ports)]


def read_rows(lab: Lab, contexts: Iterable[str], pod: str = SHOP, last: int = -1) -> list[Row]:
    """Return the acknowledged rows that the application's Pod has logged in each of these clusters.

    ``last`` is the number of lines to read at the end of each log, or -1 for all lines.
    """
    logs = {context: kubectl(lab, context, "logs", "-n", SHOP, pod, f"--tail={last}") for context in contexts}
    return [row for context, log in logs.items() for row in parse_rows(context, log)]
