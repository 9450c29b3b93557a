"""Applications in a namespace of their own, which have nothing but their Secret."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from pathlib import Path

from helpers.playbooks import kubectl
from helpers.written_rows import Row, parse_rows
from lab.build.postgresql import IMAGES
from lab.settings import Lab

SHOP = "shop"  # namespace, user and database
LOGIN = "/login"


def start_pod(lab: Lab, context: str, name: str, command: Sequence[str], secret: str) -> None:
    """With the image of PostgreSQL and its user, and this Secret in LOGIN."""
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
    """Its command."""
    return ["python3", "-uc", Path(__file__).with_name("application.py").read_text(), folder, *map(str, ports)]


def read_rows(lab: Lab, contexts: Iterable[str], pod: str = SHOP, last: int = -1) -> list[Row]:
    logs = {context: kubectl(lab, context, "logs", "-n", SHOP, pod, f"--tail={last}") for context in contexts}
    return [row for context, log in logs.items() for row in parse_rows(context, log)]
