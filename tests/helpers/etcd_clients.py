"""Clients of the etcd that the playbooks create: etcdctl, and a writer that records each write."""

from __future__ import annotations

import json
import ssl
import subprocess
import threading
from dataclasses import replace
from typing import Any

import urllib3

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.gateway import (
    Gateway,
    make_tls_context,
    parse_endpoint,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.write_history import (
    ACKNOWLEDGED,
    Attempt,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.writer import (
    NumberedWriter,
    make_unique_prefix,
)
from helpers.etcd_repairs import run_in_member
from helpers.load_balancers import ETCD
from helpers.local_etcd import make_time_limits
from helpers.playbooks import call_module, kubectl, make_contexts
from lab.build.programs import program
from lab.settings import Lab

NAMESPACE = "etcd"


def get_client_files(lab: Lab) -> tuple[str, str]:
    """The paths of the CA, and of the certificate with its key. They are read once, because clusters fail later."""
    paths = (lab.folder / "etcd-ca.pem", lab.folder / "etcd-client.pem")
    if not paths[1].exists():
        written = call_module(
            "client_certificates",
            {"contexts": make_contexts(lab), **ETCD, "directory": str(lab.folder), "accept": ["tls.client=etcd/etcd"]},
        )
        assert written.get("files") == [*map(str, paths)], written
    return str(paths[0]), str(paths[1])


def make_context(lab: Lab) -> ssl.SSLContext:
    return make_tls_context(*get_client_files(lab), None)


def make_tls_options(lab: Lab) -> list[str]:
    """For etcdctl."""
    trusted, client = get_client_files(lab)
    return [f"--cacert={trusted}", f"--cert={client}", f"--key={client}"]


def request(lab: Lab, method: str, address: str, **options: Any) -> urllib3.BaseHTTPResponse:
    """``address``: without a scheme."""
    with urllib3.PoolManager(ssl_context=make_context(lab)) as pool:
        return pool.request(method, f"https://{address}", retries=False, **options)


def etcdctl(endpoint: str, *words: str, lab: Lab | None = None) -> str:
    """Run etcdctl on this host. ``lab``: of this etcd. Without one, it has no TLS."""
    command = [str(program("etcd", "etcdctl")), f"--endpoints={endpoint}", *make_time_limits(30), *words]
    command += make_tls_options(lab) if lab else []
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, f"{' '.join(command)}: {done.stderr}"
    return done.stdout


def exec_etcdctl(lab: Lab, context: str, pod: str, *words: str) -> str:
    """Run etcdctl in the Pod of a member."""
    return run_in_member(lab, context, pod, "etcdctl", *make_time_limits(30), *words)


def get_services(lab: Lab, context: str, namespace: str = NAMESPACE) -> dict[str, dict[str, Any]]:
    items = json.loads(kubectl(lab, context, "get", "services", "-n", namespace, "-o", "json"))["items"]
    return {item["metadata"]["name"]: item for item in items}


def get_metrics(lab: Lab, endpoint: str) -> dict[str, float]:
    """How often a member lost the connection to a peer, and when its process started.

    The number of leader changes is not read: a busy machine can cause a leader change too.
    """
    text = request(lab, "GET", f"{endpoint}/metrics", timeout=30).data.decode()
    names = ("etcd_network_disconnected_peers_total", "process_start_time_seconds")
    lines = [line.rsplit(" ", 1) for line in text.splitlines() if line.startswith(names)]
    return {name: float(value) for name, value in lines}


class Writer:
    """Writes like the module etcd_write_check, until the ``with`` block ends. ``endpoints``: separated by commas.
    ``lab``: as for etcdctl."""

    def __init__(self, endpoints: str, prefix: str, pause: float = 0.05, lab: Lab | None = None) -> None:
        self._pause, self._context = pause, make_context(lab) if lab else None
        self._writer = NumberedWriter(self._connect(endpoints, 2.0), make_unique_prefix(prefix))
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)

    def _connect(self, endpoints: str, timeout: float) -> Gateway:
        scheme = "https" if self._context else "http"
        return Gateway([parse_endpoint(f"{scheme}://{each}") for each in endpoints.split(",")], timeout, self._context)

    def __enter__(self) -> Writer:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join(30)

    def _write(self) -> None:
        self._writer.write(lambda: "stopped" if self._stop.is_set() else "", pause=self._pause)

    @property
    def _attempts(self) -> list[Attempt]:
        return list(self._writer.attempts)

    @property
    def acknowledged(self) -> list[tuple[int, float]]:
        """Number of each acknowledged write, and when it was acknowledged, in seconds since the start."""
        return [(attempt.number, attempt.ended) for attempt in self._attempts if attempt.outcome == ACKNOWLEDGED]

    @property
    def unacknowledged(self) -> int:
        """Number of writes that were not acknowledged."""
        return sum(1 for attempt in self._attempts if attempt.outcome != ACKNOWLEDGED)

    def get_longest_gap(self) -> float:
        """The longest time without an acknowledged write, in seconds."""
        return self._writer.history(None).gaps.longest

    def find_lost(self, endpoints: str) -> list[int]:
        """Writes that are acknowledged until now, but are missing or have another value."""
        reader = replace(self._writer, gateway=self._connect(endpoints, 20.0), attempts=self._attempts)
        history = reader.history(reader.read(180))
        return sorted({*history.lost, *history.altered})
