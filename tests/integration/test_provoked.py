"""Test preflight on real API servers that are prepared to cause one kind of finding at a time.

These clusters have no kubelets, so the tests create the Node objects. Each case has a function that changes the lab
until its stack is closed, and returns options for preflight.
"""

import base64
import datetime
import json
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import pytest
import urllib3

from helpers.objects import create_node, create_objects, create_token, make_token, write_objects
from helpers.playbooks import AuditLog, kubectl
from helpers.preflight import (
    DATA_PLANES,
    Setup,
    apply_objects,
    apply_to_data_planes,
    await_full_access,
    get_findings,
    make_namespace,
    make_options,
    provoke_findings,
    summarize_findings,
)
from lab.settings import Lab


def create_equal_nodes(**status: Any) -> Setup:
    """Return a change of the lab that gives two data planes a Node with the same ``status``."""

    def enter(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
        for context in ("k8s-1", "k8s-2"):
            stack.enter_context(create_node(lab, context, **status))
        return {}

    return enter


def use_ipv6(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Give k8s-1 a Node whose own address and whose Pod network are IPv6."""
    stack.enter_context(create_node(lab, "k8s-1", pods="fd01::/64", address="fd02::1"))
    return {}


def share_storage(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Give two data planes a StorageClass with the same NFS server."""
    body = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "shared"},
        "provisioner": "lab.invalid/nfs",
        "parameters": {"server": "192.0.2.9"},
    }
    for context in ("k8s-2", "k8s-3"):
        stack.enter_context(create_objects(lab, context, body))
    return {}


def delete_namespace(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Delete the namespace ``etcd`` in k8s-1, where a finalizer keeps it terminating until the stack is closed."""
    body: dict[str, Any] = {"apiVersion": "v1", "kind": "ConfigMap"}
    body |= {"metadata": {"namespace": "etcd", "name": "held", "finalizers": ["lab.invalid/held"]}}
    write_objects(lab, "k8s-1", make_namespace("etcd"), body)
    kubectl(lab, "k8s-1", "delete", "namespace", "etcd", "--wait=false")
    patch = '{"metadata": {"finalizers": []}}'
    stack.callback(kubectl, lab, "k8s-1", "wait", "--for=delete", "namespace/etcd", "--timeout=280s")
    stack.callback(kubectl, lab, "k8s-1", "patch", "configmap", "-n", "etcd", "held", "--type=merge", "-p", patch)
    return {}


def change_pod_role(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Create the ClusterRole of database Pods with a rule in the control plane, and without rules in k8s-2."""
    body: dict[str, Any] = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole"}
    body |= {"metadata": {"name": "kubeblocks-cluster-pod-role"}}
    rules = [{"apiGroups": [""], "resources": ["events"], "verbs": ["create"]}]
    stack.enter_context(create_objects(lab, "control", {**body, "rules": rules}))
    stack.enter_context(create_objects(lab, "k8s-2", {**body, "rules": []}))
    return {}


def expire_operator_tokens(lab: Lab, stack: ExitStack, _folder: Path) -> dict[str, Any]:
    """Give the operator one token that has expired, one that expires soon, and one that is still new."""
    stack.enter_context(create_objects(lab, "control", make_namespace("kb-system")))
    tokens = {
        "token-k8s-1": make_token(-60, 6000),
        "token-k8s-2": make_token(1000, 6000),
        "token-k8s-3": make_token(5000, 6000),
    }
    body = {"apiVersion": "v1", "kind": "Secret", "stringData": tokens}
    body |= {"metadata": {"namespace": "kb-system", "name": "kubeblocks-contexts"}}
    stack.enter_context(create_objects(lab, "control", body))
    return {}


def use_short_credential(lab: Lab, stack: ExitStack, folder: Path) -> dict[str, Any]:
    """Return options with a kubeconfig whose token for k8s-3 is valid for only an hour.

    The token belongs to a new ServiceAccount that may do everything in that cluster.
    """
    stack.enter_context(
        create_objects(
            lab,
            "k8s-3",
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "user", "namespace": "default"}},
            {
                "apiVersion": "rbac.authorization.k8s.io/v1",
                "kind": "ClusterRoleBinding",
                "metadata": {"name": "user"},
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"},
                "subjects": [{"kind": "ServiceAccount", "name": "user", "namespace": "default"}],
            },
        )
    )
    await_full_access(lab, "k8s-3", {"namespace": "default", "name": "user"})
    token = create_token(lab, "k8s-3", "default", "user")
    return {"kubeconfig": {"k8s-3": str(change_kubeconfig(lab, folder, user={"token": token}))}}


def use_failing_plugin(lab: Lab, _stack: ExitStack, folder: Path) -> dict[str, Any]:
    """Return options with a kubeconfig whose credential plugin for k8s-3 fails."""
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "false"}
    return {"kubeconfig": {"k8s-3": str(change_kubeconfig(lab, folder, user={"exec": plugin}))}}


def use_expiring_ca(lab: Lab, _stack: ExitStack, folder: Path) -> dict[str, Any]:
    """Return options with a kubeconfig that has an additional CA for k8s-3, which expires in five days."""
    path = folder / "ca.pem"
    words = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=short", "-days", "5"]
    command = ["openssl", *words, "-keyout", str(folder / "ca.key"), "-out", str(path)]
    subprocess.run(command, check=True, capture_output=True)
    cluster = json.loads(lab.kubeconfig.read_text())["clusters"][3]["cluster"]
    bundle = base64.b64decode(cluster["certificate-authority-data"]) + path.read_bytes()
    data = base64.b64encode(bundle).decode()
    return {"kubeconfig": {"k8s-3": str(change_kubeconfig(lab, folder, cluster={"certificate-authority-data": data}))}}


def change_kubeconfig(lab: Lab, folder: Path, **parts: dict[str, Any]) -> Path:
    """Write a copy of the lab's kubeconfig with changes for k8s-3 into a folder, and return its path.

    ``user`` replaces the user of that context, and ``cluster`` is merged into its cluster.
    """
    kubeconfig = json.loads(lab.kubeconfig.read_text())
    if "user" in parts:
        kubeconfig["users"][3]["user"] = parts["user"]
    kubeconfig["clusters"][3]["cluster"].update(parts.get("cluster", {}))
    path = folder / "kubeconfig"
    path.write_text(json.dumps(kubeconfig))
    return path


def shift_clock(lab: Lab, stack: ExitStack, folder: Path) -> dict[str, Any]:
    """Return options that lead to k8s-3 through an HTTP proxy, which makes its clock appear 40 seconds late."""
    server = stack.enter_context(run_proxy(lab, "k8s-3", 40))
    path = change_kubeconfig(lab, folder, cluster={"server": server})
    return {"kubeconfig": {"k8s-3": str(path)}, "servers": {"k8s-3": lab.node("k8s-3").server}}


@contextmanager
def run_proxy(lab: Lab, context: str, seconds: int) -> Iterator[str]:
    """Run an HTTP proxy for the API server of a context on a loopback address, and yield its URL.

    The header ``Date`` of its responses is ``seconds`` in the past.
    """
    pki = lab.node(context).folder / "pki"
    pool = urllib3.PoolManager(
        ca_certs=str(pki / "ca.crt"), cert_file=str(pki / "lab.crt"), key_file=str(pki / "lab.key")
    )

    class Handler(BaseHTTPRequestHandler):
        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
            headers = {key: self.headers[key] for key in ("Accept", "Content-Type") if self.headers[key]}
            response = pool.request(
                self.command, lab.node(context).server + self.path, body=body or None, headers=headers
            )
            self.send_response_only(response.status)
            date = datetime.datetime.now(datetime.UTC) - datetime.timedelta(seconds=seconds)
            self.send_header("Date", date.strftime("%a, %d %b %Y %H:%M:%S GMT"))
            self.send_header("Content-Length", str(len(response.data)))
            self.end_headers()
            self.wfile.write(response.data)

        do_GET = do_POST = forward

        def log_message(self, *_arguments: object) -> None:
            """Do not log requests."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()


CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {
        "namespace": "etcd",
        "name": "data-etcd-etcd-1",
        "labels": {"app.kubernetes.io/managed-by": "kubeblocks", "app.kubernetes.io/instance": "etcd"},
    },
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}
EBS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "ebs"},
    "provisioner": "ebs.csi.aws.com",
}
ZONE = {"topology.kubernetes.io/zone": "north"}
RESTRICTED = {"pod-security.kubernetes.io/enforce": "restricted"}
LIMIT_RANGE = {
    "apiVersion": "v1",
    "kind": "LimitRange",
    "metadata": {"namespace": "etcd", "name": "small"},
    "spec": {"limits": [{"type": "Container", "max": {"cpu": "500m"}}]},
}
DEFAULT_DENY = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {"namespace": "etcd", "name": "default-deny"},
    "spec": {"podSelector": {}, "policyTypes": ["Ingress"]},
}
TOO_FEW_DOMAINS = ("placement.domains", "placement", "fail")

# Name → a change of the lab, and the expected findings.
CASES: dict[str, tuple[Setup, set[tuple[str, str, str]]]] = {
    "same boot ID": (create_equal_nodes(boot="same"), {("failure_domain.boot_id", "k8s-2", "warn"), TOO_FEW_DOMAINS}),
    "same machine ID": (
        create_equal_nodes(machine="same"),
        {("failure_domain.machine_id", "k8s-2", "warn"), TOO_FEW_DOMAINS},
    ),
    "same zone": (create_equal_nodes(labels=ZONE), {("failure_domain.zone", "k8s-2", "warn"), TOO_FEW_DOMAINS}),
    "same storage": (share_storage, {("failure_domain.backend", "k8s-3", "warn"), TOO_FEW_DOMAINS}),
    "overlapping Pod networks": (create_equal_nodes(pods="10.9.0.0/24"), {("address.pod_overlap", "k8s-2", "fail")}),
    "same node address": (create_equal_nodes(address="192.0.2.7"), {("address.node_shared", "k8s-2", "fail")}),
    "orphans": (apply_objects("k8s-2", make_namespace("etcd"), CLAIM), {("orphans.present", "k8s-2", "fail")}),
    "terminating namespace": (delete_namespace, {("namespace.terminating", "k8s-1", "fail")}),
    "missing CSI driver": (
        apply_to_data_planes(EBS, storage_class="ebs"),
        {("storage.cannot_provision", context, "fail") for context in DATA_PLANES},
    ),
    "restricted namespace of the members": (
        apply_objects("k8s-1", make_namespace("etcd", RESTRICTED)),
        {("pods.refused", "k8s-1", "fail")},
    ),
    "restricted namespace of the operator": (
        apply_objects("control", make_namespace("kb-system", RESTRICTED)),
        {("pods.refused", "control", "fail")},
    ),
    "members exceed a limit": (
        apply_objects("k8s-2", make_namespace("etcd"), LIMIT_RANGE, resources={"limits": {"cpu": "1"}}),
        {("pods.refused", "k8s-2", "fail")},
    ),
    "NetworkPolicy isolates members": (
        apply_objects("k8s-3", make_namespace("etcd"), DEFAULT_DENY),
        {("network_policy.isolates", "k8s-3", "warn")},
    ),
    "IPv6 in one cluster": (use_ipv6, {("address.ipv6", "k8s-1", "fail")}),
    "another control plane": (
        apply_objects(
            "k8s-1",
            {
                **make_namespace("kb-system"),
                "metadata": {
                    "name": "kb-system",
                    "annotations": {"kubeblocks.multicluster/control-plane": "another"},
                },
            },
        ),
        {("identity.other_control_plane", "k8s-1", "fail")},
    ),
    "ClusterRole differs": (change_pod_role, {("pod_role.differs", "k8s-2", "info")}),
    "tokens expire": (expire_operator_tokens, {("token.expires", "k8s-1", "warn"), ("token.expires", "k8s-2", "warn")}),
    "credential expires": (use_short_credential, {("credential.expires", "k8s-3", "warn")}),
    "credential plugin fails": (use_failing_plugin, {("access.credential", "k8s-3", "fail")}),
    "CA expires": (use_expiring_ca, {("ca.expires", "k8s-3", "warn")}),
    "clock is late": (shift_clock, {("clock.skew", "k8s-3", "warn")}),
    "missing pull Secret": (
        lambda _lab, _stack, _folder: {"operator_values": {"image": {"imagePullSecrets": [{"name": "none-such"}]}}},
        {("image.pull_secret_missing", "control", "fail")},
    ),
    "space in values": (
        lambda _lab, _stack, _folder: {
            "operator_values": {"multiCluster": {"contexts": "k8s-1, k8s-2", "kubeConfig": "x"}}
        },
        {("values.multi_cluster", "control plane", "fail")},
    ),
    "unsupported version of KubeBlocks": (
        lambda _lab, _stack, _folder: {"kubeblocks_version": "1.1.0"},
        {("version.kubeblocks", "inventory", "fail")},
    ),
    "four members": (
        lambda _lab, _stack, _folder: {"replicas": 4},
        {("placement.fragile", "placement", "fail")},
    ),
    "two contexts": (lambda _lab, _stack, _folder: {"placement": ["k8s-1", "k8s-2"]}, {TOO_FEW_DOMAINS}),
}


def test_healthy_lab_has_no_findings(stocked_lab: Lab) -> None:
    assert summarize_findings(get_findings(make_options(stocked_lab))) == set()


def test_number_of_requests_per_data_plane(stocked_lab: Lab) -> None:
    audit = AuditLog(stocked_lab)
    get_findings(make_options(stocked_lab))
    counts = {context: sum(audit.count(context).values()) for context in DATA_PLANES}
    assert len(set(counts.values())) == 1, counts
    assert 0 < counts["k8s-1"] <= 20


@pytest.mark.parametrize("name", CASES)
def test_findings(stocked_lab: Lab, tmp_path: Path, name: str) -> None:
    prepare, expected = CASES[name]
    assert provoke_findings(stocked_lab, tmp_path, prepare) == expected
