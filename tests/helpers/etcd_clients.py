"""Provide clients of the etcd that the playbooks create: etcdctl, and a writer that notes each write."""

import base64
import itertools
import json
import ssl
import subprocess
import threading
import time
import uuid
from collections import deque
from typing import Any

import urllib3

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import CLIENT, PUBLISHED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.tls import read_files
from helpers.etcd_repairs import run_in_member
from helpers.kubeblocks import make_client
from helpers.local_etcd import make_time_limits
from helpers.playbooks import kubectl
from helpers.waiting import wait_for
from lab.build.programs import program
from lab.settings import Lab

NAMESPACE = "etcd"


def get_client_files(lab: Lab) -> tuple[str, str]:
    """Return the paths of two files for clients of the lab's etcd: the CA, and the certificate with its key.

    They are written into the lab's folder. They are only fetched once, because clusters fail later in the tests.
    """
    paths = (lab.folder / "etcd-ca.pem", lab.folder / "etcd-client.pem")
    if not paths[1].exists():
        files = read_files(make_client(lab), Database(NAMESPACE, "etcd", "etcd"))
        paths[0].write_text(files[PUBLISHED])
        paths[1].write_text(files[CLIENT])
    return str(paths[0]), str(paths[1])


def make_context(lab: Lab) -> ssl.SSLContext:
    """Return a TLS context that trusts the CA of the lab's etcd, and has a client certificate for it."""
    trusted, client = get_client_files(lab)
    context = ssl.create_default_context(cafile=trusted)
    context.load_cert_chain(client)
    return context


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
    """Write numbered keys to an etcd in a thread during a ``with`` block, and note which of them it acknowledges.

    ``endpoints`` are ``HOST:PORT``, separated by commas, and ``pause`` is the seconds between two writes. With ``lab``,
    the writer uses the client certificate of that lab's etcd. Without it, the writer uses no TLS. Each request has a
    new connection, and a write that fails is repeated through the next endpoint, as a client does after a failover.
    """

    def __init__(self, endpoints: str, prefix: str, pause: float = 0.05, lab: Lab | None = None) -> None:
        self.unacknowledged = 0  # how many attempts have failed
        self._acknowledged: list[tuple[int, float]] = []
        self._endpoints = deque(endpoints.split(","))
        self._prefix = f"{prefix}{uuid.uuid4().hex}/"
        self._pause = pause
        self._context = make_context(lab) if lab else None
        self._last_attempt = 0.0  # when it ended, in seconds since the start
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)

    def __enter__(self) -> Writer:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join(30)

    @property
    def acknowledged(self) -> list[tuple[int, float]]:
        """Return the number of each acknowledged write, and when it was acknowledged, in seconds since the start."""
        return list(self._acknowledged)

    def get_longest_gap(self) -> float:
        """Return the longest time without an acknowledged write in seconds, also before the first or after the last."""
        moments = [0.0, *(moment for _number, moment in self.acknowledged), self._last_attempt]
        return max(later - earlier for earlier, later in itertools.pairwise(moments))

    def find_lost(self, endpoints: str) -> list[int]:
        """Return the numbers of the acknowledged writes that are missing in etcd, or have another value there.

        The keys are read through these endpoints. Fails if that does not succeed within 180 seconds.
        """
        numbers = [number for number, _moment in self.acknowledged]
        addresses = itertools.cycle(endpoints.split(","))
        query = {"key": _encode(self._prefix), "range_end": _encode(f"{self._prefix}~")}
        response = wait_for(lambda: self._post(next(addresses), "range", query, 20), timeout=180)
        stored = {entry["key"]: entry.get("value") for entry in response.get("kvs", [])}
        return [number for number in numbers if stored.get(self._make_key(number)) != _encode(str(number))]

    def _write(self) -> None:
        """Write one number after the other until the ``with`` block ends."""
        began = time.monotonic()
        while not self._stop.is_set():
            number = len(self._acknowledged)
            entry = {"key": self._make_key(number), "value": _encode(str(number))}
            response = self._post(self._endpoints[0], "put", entry, 2)
            self._last_attempt = time.monotonic() - began
            if response:
                self._acknowledged.append((number, self._last_attempt))
                self._stop.wait(self._pause)
            else:
                self.unacknowledged += 1
                self._endpoints.rotate(-1)
                self._stop.wait(0.05)  # an endpoint that refuses at once must not cause a busy loop

    def _make_key(self, number: int) -> str:
        """Return the key for a number, in Base64."""
        return _encode(f"{self._prefix}{number:06}")

    def _post(self, endpoint: str, verb: str, body: dict[str, str], seconds: float) -> dict[str, Any]:
        """Send a request to the JSON gateway of one member, and return its response, or {} if it has failed."""
        url = f"{'https' if self._context else 'http'}://{endpoint}/v3/kv/{verb}"
        # Without Accept, etcd can take the name in its own certificate for that of the user.
        headers = {"Accept": "application/json"}
        try:
            with urllib3.PoolManager(ssl_context=self._context) as pool:
                response = pool.request("POST", url, json=body, headers=headers, retries=False, timeout=seconds)
        except urllib3.exceptions.HTTPError:
            return {}
        return dict(response.json()) if response.status == 200 else {}


def _encode(text: str) -> str:
    """Encode a key or a value in Base64, as etcd's JSON gateway expects it."""
    return base64.b64encode(text.encode()).decode()
