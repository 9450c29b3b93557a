"""Provide clients of the etcd that the playbooks create: etcdctl, and a writer that notes each write."""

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
    """Return the paths of two files for clients of the lab's etcd: the CA, and the certificate with its key.

    The module client_certificates writes them into the lab's folder. They are only fetched once, because clusters fail
    later in the tests.
    """
    paths = (lab.folder / "etcd-ca.pem", lab.folder / "etcd-client.pem")
    if not paths[1].exists():
        written = call_module(
            "client_certificates",
            {"contexts": make_contexts(lab), **ETCD, "directory": str(lab.folder), "accept": ["tls.client=etcd/etcd"]},
        )
        assert written.get("files") == [*map(str, paths)], written
    return str(paths[0]), str(paths[1])


def make_context(lab: Lab) -> ssl.SSLContext:
    """Return a TLS context that trusts the CA of the lab's etcd, and has a client certificate for it."""
    return make_tls_context(*get_client_files(lab), None)


def make_tls_options(lab: Lab) -> list[str]:
    """Return the options that give etcdctl the CA and a client certificate of the lab's etcd."""
    trusted, client = get_client_files(lab)
    return [f"--cacert={trusted}", f"--cert={client}", f"--key={client}"]


def request(lab: Lab, method: str, address: str, **options: Any) -> urllib3.BaseHTTPResponse:
    """Send an HTTPS request to the lab's etcd with a client certificate, and return the response.

    ``address`` has no scheme, as in ``192.0.2.1:2379/metrics``. The request is not retried.
    """
    with urllib3.PoolManager(ssl_context=make_context(lab)) as pool:
        return pool.request(method, f"https://{address}", retries=False, **options)


def etcdctl(endpoint: str, *words: str, lab: Lab | None = None) -> str:
    """Run etcdctl on this machine, and return its output.

    With ``lab``, etcdctl uses the client certificate of that lab's etcd. Without it, etcdctl uses no TLS. Fails if
    etcdctl fails.
    """
    command = [str(program("etcd", "etcdctl")), f"--endpoints={endpoint}", *make_time_limits(30), *words]
    command += make_tls_options(lab) if lab else []
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, f"{' '.join(command)}: {done.stderr}"
    return done.stdout


def exec_etcdctl(lab: Lab, context: str, pod: str, *words: str) -> str:
    """Run etcdctl in the Pod of a member, with time limits of 30 seconds, and return its output."""
    return run_in_member(lab, context, pod, "etcdctl", *make_time_limits(30), *words)


def get_services(lab: Lab, context: str, namespace: str = NAMESPACE) -> dict[str, dict[str, Any]]:
    """Return the Services of a namespace in one cluster, by name."""
    items = json.loads(kubectl(lab, context, "get", "services", "-n", namespace, "-o", "json"))["items"]
    return {item["metadata"]["name"]: item for item in items}


def get_metrics(lab: Lab, endpoint: str) -> dict[str, float]:
    """Return a member's metrics for how often it lost the connection to a peer, and when its process started.

    The keys are the names of the series, with their labels. The number of leader changes is not read, because a busy
    machine can cause a leader change too.
    """
    text = request(lab, "GET", f"{endpoint}/metrics", timeout=30).data.decode()
    names = ("etcd_network_disconnected_peers_total", "process_start_time_seconds")
    lines = [line.rsplit(" ", 1) for line in text.splitlines() if line.startswith(names)]
    return {name: float(value) for name, value in lines}


class Writer:
    """Write numbered keys to an etcd in a thread, like the module etcd_write_check, during a ``with`` block.

    ``endpoints`` are ``HOST:PORT``, separated by commas, and ``pause`` is the seconds between two writes. With ``lab``,
    the writer uses the client certificate of that lab's etcd. Without it, the writer uses no TLS.
    """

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
        """Return the number of each acknowledged write, and when it was acknowledged, in seconds since the start."""
        return [(attempt.number, attempt.ended) for attempt in self._attempts if attempt.outcome == ACKNOWLEDGED]

    @property
    def unacknowledged(self) -> int:
        """Return how many writes were not acknowledged."""
        return sum(1 for attempt in self._attempts if attempt.outcome != ACKNOWLEDGED)

    def get_longest_gap(self) -> float:
        """Return the longest time without an acknowledged write, in seconds."""
        return self._writer.history(None).gaps.longest

    def find_lost(self, endpoints: str) -> list[int]:
        """Return the numbers of the acknowledged writes that are missing in etcd, or have another value there.

        The keys are read through these endpoints. Raises RequestError if that does not succeed within 180 seconds.
        """
        reader = replace(self._writer, gateway=self._connect(endpoints, 20.0), attempts=self._attempts)
        history = reader.history(reader.read(180))
        return sorted({*history.lost, *history.altered})
