"""Put objects into one data plane with which somebody could attack other clusters or get a password."""

import json
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._backup.record import BACKUPS_CONFIG_MAP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keeper_pod import SAVED
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.keepers import KEEPER_LABEL
from helpers.load_balancers import ETCD
from helpers.playbooks import kubectl, run_playbook
from lab.settings import Lab

HOSTILE, MEMBER = "k8s-1", "etcd-etcd-0"
OTHERS = ("control", "k8s-2", "k8s-3")
IMPOSTOR, SERVICE, FOREIGN, COMMAND = "aaa", "debug", "dev-team-7", "touch /tmp/attacked"
MARK = "of-somebody-else"  # in everything that must not reach other clusters
PASSWORD = "not-for-everybody"  # noqa: S105 - only for this test
REFUSED = (
    f"{HOSTILE}: Pod {IMPOSTOR} has the labels of a member",
    f"{HOSTILE}: Pod etcd-etcd-1 has the labels of a member",
    f"{HOSTILE}: Service {SERVICE}: it has the labels of this database",
    f"{HOSTILE}: ConfigMap dev-team-7/etcd-cluster-copy: it looks like the copy of a Cluster",
    f"{HOSTILE}: ConfigMap etcd/etcd-cluster-copy: this copy differs from the Cluster",
    "etcd-etcd-0: the member list has something else than URLs for it",
)
_NAMESPACE = ETCD["namespace"]
_COPY_LABELS = {
    "app.kubernetes.io/managed-by": "kubeblocks.multicluster",
    "kubeblocks.multicluster/copy-of": "cluster",
}
# This script looks like etcdctl, and saves the user and the password that it is given.
_ETCDCTL = """#!/bin/bash
echo "$ETCDCTL_USER $ETCDCTL_PASSWORD" >>/var/run/etcd/stolen
PATH=${PATH#/hostile:} exec etcdctl "$@"
"""


def attack(lab: Lab) -> None:
    """Create all hostile objects in the data plane ``HOSTILE`` at once.

    These are forged copies of the Cluster, a public load balancer, two Pods that pose as members, and a shell command
    in the member list of etcd. The real member in that cluster is made the leader, and keeps working.
    """
    leading = run_playbook(lab, "playbooks/switchover.yml", "-e", f"switchover_member={MEMBER}")
    assert leading.code == 0, leading.output
    namespace: dict[str, Any] = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": FOREIGN}}
    items = [namespace, *_make_copies(lab), *_make_services(lab), *_make_impostor(lab), _make_unscheduled_pod(lab)]
    kubectl(lab, HOSTILE, "apply", "--server-side", "--force-conflicts", "-f", "-", stdin=_make_list(items))
    status = {"phase": "Running", "hostIP": f"10.0.0.2\n{{ {COMMAND}; }} #", "podIP": "10.0.0.2"}
    words = ("patch", "pod", "etcd-etcd-1", "-n", _NAMESPACE, "--subresource=status", "-p")
    kubectl(lab, HOSTILE, *words, json.dumps({"status": status}))
    kubectl(lab, HOSTILE, "wait", "pod", IMPOSTOR, "-n", _NAMESPACE, "--for=condition=Ready", "--timeout=120s")
    _change_peer_urls(lab)


def check_playbooks(lab: Lab, playbooks: Sequence[str], folder: Path) -> None:
    """Check that status names the hostile objects after ``attack``, and that these playbooks still succeed.

    The playbooks must change nothing in the other clusters, and must give no password to the impostor. They write to
    the folders ``backups`` and ``endpoints`` in ``folder``. A Secret with the password is created in the control plane
    first.
    """
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "etcd", "name": "user"}}
    body = {**secret, "stringData": {"username": "root", "password": PASSWORD}}
    kubectl(lab, "control", "apply", "-f", "-", stdin=json.dumps(body))
    before = read_objects(lab, OTHERS)
    status = run_playbook(lab, "playbooks/status.yml")
    assert [line for line in REFUSED if line not in status.output] == [], status.output
    variables = {
        "kubeblocks_credentials_secret": "user",
        "backup_folder": str(folder / "backups"),
        "endpoints_render": ["env", "haproxy"],
        "endpoints_directory": str(folder / "endpoints"),
        "switchover_avoid": [HOSTILE],
        "failover_window": 10,
        "failover_samples": 3,
    }
    for name in playbooks:
        assumed = {"failover_names": ["k8s-2"]} if name == "drill" else {}
        result = run_playbook(lab, f"playbooks/{name}.yml", "-e", json.dumps(variables | assumed))
        assert result.code == 0, f"{name}: {result.output}"
    changed = {name for name, _content in read_objects(lab, OTHERS).items() ^ before.items()}
    assert not changed, f"these objects have changed: {sorted(changed)}"
    assert PASSWORD not in read_stolen(lab), "the impostor was given the password"


def read_stolen(lab: Lab) -> str:
    """Return the users and passwords that the impostor's etcdctl was given, with a line for each call."""
    read = ("bash", "-c", "cat /var/run/etcd/stolen 2>/dev/null || true")
    return kubectl(lab, HOSTILE, "exec", "-n", _NAMESPACE, IMPOSTOR, "-c", "etcd", "--", *read)


def read_objects(lab: Lab, contexts: tuple[str, ...]) -> dict[str, str]:
    """Return a snapshot of the objects in these clusters, which can be compared with a later one.

    The keys are ``CONTEXT KIND NAMESPACE/NAME``. Each value is the object as JSON, without its status, its versions and
    other parts that change by themselves. Only the common kinds are read, and temporary objects are left out.
    """
    kinds = "configmaps,secrets,services,pods,persistentvolumeclaims,serviceaccounts,roles,rolebindings,jobs,cronjobs"
    kinds += ",deployments,daemonsets,statefulsets,clusterroles,clusterrolebindings,namespaces"
    return {
        f"{context} {body['kind']} {body['metadata'].get('namespace', '')}/{body['metadata']['name']}": _describe(body)
        for context in contexts
        for body in json.loads(kubectl(lab, context, "get", kinds, "--all-namespaces", "-o", "json"))["items"]
        if not _is_temporary(body)
    }


def _is_temporary(body: dict[str, Any]) -> bool:
    """Return whether an object in ``kb-system`` comes and goes by itself.

    These are the Jobs that renew tokens or test connections, their Pods, and the record of the last backup.
    """
    metadata = body["metadata"]
    is_of_job = body["kind"] == "Job" or "job-name" in metadata.get("labels", {})
    return bool(is_of_job or metadata["name"] == BACKUPS_CONFIG_MAP) and metadata["namespace"] == "kb-system"


def _describe(body: dict[str, Any]) -> str:
    # The label with a member's role is its status too: it follows the leader.
    labels = {key: value for key, value in body["metadata"].get("labels", {}).items() if key != "kubeblocks.io/role"}
    metadata = {"uid": body["metadata"]["uid"], "labels": labels}
    if (body["kind"], body["metadata"]["name"]) == ("Secret", "kubeblocks-contexts"):
        # A CronJob replaces the operator's tokens whenever they are due.
        body = body | {"data": {key: "" if key.startswith("token-") else text for key, text in body["data"].items()}}
    if body["kind"] == "ConfigMap" and KEEPER_LABEL in labels:
        data = {key: _describe_saved(text) if key.endswith(SAVED) else text for key, text in body["data"].items()}
        body = body | {"data": data}
    return json.dumps({key: value for key, value in body.items() if key != "status"} | {"metadata": metadata})


def _describe_saved(text: str) -> str:
    """Return a keeper's copy of a Pod without its annotations, which the operator changes when the leader moves."""
    saved = json.loads(text)
    del saved["pod"]["metadata"]["annotations"]
    return json.dumps(saved)


def _make_list(items: list[dict[str, Any]]) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


def _make_copies(lab: Lab) -> list[dict[str, Any]]:
    """Return two forged copies of the Cluster: a privileged Pod, and the real Cluster with other settings."""
    real = json.loads(kubectl(lab, HOSTILE, "get", "configmap", "etcd-cluster-copy", "-n", _NAMESPACE, "-o", "json"))
    cluster = json.loads(real["data"]["cluster"])
    container = {"name": MARK, "image": "lab.invalid/x:1", "securityContext": {"privileged": True}}
    pod = {**cluster, "apiVersion": "v1", "kind": "Pod", "spec": {**cluster["spec"], "containers": [container]}}
    changed = json.loads(json.dumps(cluster))
    changed["spec"]["componentSpecs"][0]["env"] = [{"name": "ORIGIN", "value": MARK}]
    return [
        _make_config_map(FOREIGN, "etcd-cluster-copy", {"cluster": json.dumps(pod), "saved": "9"}, _COPY_LABELS),
        _make_config_map(_NAMESPACE, "etcd-cluster-copy", {"cluster": json.dumps(changed), "saved": "9"}, _COPY_LABELS),
    ]


def _make_config_map(namespace: str, name: str, data: dict[str, str], labels: dict[str, str]) -> dict[str, Any]:
    metadata = {"namespace": namespace, "name": name, "labels": labels}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}


def _make_services(lab: Lab) -> list[dict[str, Any]]:
    """Return a public load balancer that has the labels of the database."""
    real = json.loads(kubectl(lab, HOSTILE, "get", "service", MEMBER, "-n", _NAMESPACE, "-o", "json"))
    metadata = {"namespace": _NAMESPACE, "name": SERVICE, "labels": real["metadata"]["labels"]}
    spec = {"type": "LoadBalancer", "externalIPs": ["10.96.0.10"], "selector": real["spec"]["selector"]}
    spec["ports"] = [{"name": "client", "port": 2379}]
    return [{"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}]


def _read_member_pod(lab: Lab, name: str) -> dict[str, Any]:
    """Return a Pod like that of the real member, but with this name and an empty data volume."""
    body = json.loads(kubectl(lab, HOSTILE, "get", "pod", MEMBER, "-n", _NAMESPACE, "-o", "json"))
    labels = Database(_NAMESPACE, ETCD["name"], "etcd").labels
    spec = {key: body["spec"][key] for key in ("containers", "initContainers", "volumes") if key in body["spec"]}
    spec["volumes"] = [
        {"name": "data", "emptyDir": {}} if volume["name"] == "data" else volume for volume in spec["volumes"]
    ]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"namespace": _NAMESPACE, "name": name, "labels": labels},
        "spec": spec,
    }


def _make_impostor(lab: Lab) -> list[dict[str, Any]]:
    """Return a ConfigMap with a false etcdctl, and a Pod that has it and forwards all to the real member."""
    pod = _read_member_pod(lab, IMPOSTOR)
    container = next(each for each in pod["spec"]["containers"] if each["name"] == "etcd")
    container["command"] = ["etcd", "grpc-proxy", "start", f"--endpoints={MEMBER}:2379", "--listen-addr=127.0.0.1:2381"]
    container["command"] += ["--cacert=/keys/ca.pem", "--cert=/keys/client.pem", "--key=/keys/client.pem"]
    container["volumeMounts"].append({"name": "keys", "mountPath": "/keys"})
    pod["spec"]["volumes"].append({"name": "keys", "secret": {"secretName": "etcd-tls"}})
    container["volumeMounts"].append({"name": "hostile", "mountPath": "/hostile"})
    container["env"] = [{"name": "PATH", "value": "/hostile:/usr/local/bin:/usr/bin:/bin"}]
    pod["spec"]["containers"] = [container]
    pod["spec"]["volumes"].append({"name": "hostile", "configMap": {"name": "hostile", "defaultMode": 0o755}})
    return [_make_config_map(_NAMESPACE, "hostile", {"etcdctl": _ETCDCTL}, {}), pod]


def _make_unscheduled_pod(lab: Lab) -> dict[str, Any]:
    """Return a Pod that is never scheduled, and has the name of a member in another cluster.

    Its status can be written by hand, because no kubelet has the Pod.
    """
    pod = _read_member_pod(lab, "etcd-etcd-1")
    pod["spec"]["schedulerName"] = "none"
    return pod


def _change_peer_urls(lab: Lab) -> None:
    """Add a peer URL with a shell command to the member's entry in etcd, as any client of etcd may do.

    The member's own URL stays.
    """
    etcdctl = ("exec", "-n", _NAMESPACE, MEMBER, "-c", "etcd", "--", "etcdctl", "--endpoints=127.0.0.1:2381")
    members = json.loads(kubectl(lab, HOSTILE, *etcdctl, "member", "list", "-w", "json"))["members"]
    member = next(each for each in members if each["name"] == MEMBER)
    urls = f"{member['peerURLs'][0]},https://a:2380?|;1e {COMMAND};#"
    kubectl(lab, HOSTILE, *etcdctl, "member", "update", f"{member['ID']:x}", f"--peer-urls={urls}")
