"""Test that ``mesh_peers`` disconnects dead clusters and reconnects them when they return, on real API servers."""

import base64
import json
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import HIDDEN
from helpers.kubeblocks import make_client
from helpers.objects import create_objects, write_objects
from helpers.playbooks import AuditLog, kubectl, make_contexts, run_module
from lab.settings import Lab

NAMESPACE, SYSTEM = "peers", "kube-system"
PEER_SECRETS, KEPT_SECRET = ("cilium-clustermesh", "cilium-kvstoremesh"), "kubeblocks-multicluster-peers"
SECRETS = f"/api/v1/namespaces/{SYSTEM}/secrets"
DEAD, ALIVE = "k8s-2", ("control", "k8s-1")
MEMBERS = (*ALIVE, DEAD)
_MARK = {"state": "marked", "verdict": "DEAD"}
_ANNOTATION = "kubeblocks.multicluster/peers-cut"


ACCOUNT: dict[str, Any] = {
    "apiVersion": "v1",
    "kind": "ServiceAccount",
    "metadata": {"name": "cilium", "namespace": SYSTEM},
}


def make_config_map(name: str, **data: Any) -> dict[str, Any]:
    """Return a ConfigMap in the operator's namespace, with each value of ``data`` encoded as JSON."""
    metadata = {"name": name, "namespace": NAMESPACE}
    text = {key: json.dumps(value) for key, value in data.items()}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": text}


def make_secret(name: str, entries: dict[str, str]) -> dict[str, Any]:
    """Return a Secret in ``kube-system`` with these entries."""
    data = {key: base64.b64encode(value.encode()).decode() for key, value in entries.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": SYSTEM}, "data": data}


def make_pod(program: str) -> dict[str, Any]:
    """Return a Pod of a program of Cilium, which never runs because these clusters have no kubelet."""
    metadata = {"name": f"{program}-x", "namespace": SYSTEM, "labels": {"k8s-app": program}}
    container = {"name": "x", "image": "lab.invalid/nothing:1"}
    spec = {"containers": [container], "serviceAccountName": ACCOUNT["metadata"]["name"]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def make_lease(holder: str) -> dict[str, Any]:
    """Return the Lease of this collection, just renewed by ``holder``, which is a run on another host."""
    metadata = {"name": "kubeblocks-multicluster", "namespace": NAMESPACE}
    now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    spec = {"holderIdentity": holder, "leaseDurationSeconds": 1200, "renewTime": now}
    return {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}


def read_uid(lab: Lab, context: str) -> str:
    """Return the identity of the cluster to which a context leads."""
    return str(make_client(lab, context).get(f"/api/v1/namespaces/{SYSTEM}")["metadata"]["uid"])


def make_entries(context: str, name: str) -> dict[str, str]:
    """Return the entries that the peer list ``name`` has in a context while no peer is disconnected."""
    return {other: f"{name} of {other}" for other in MEMBERS if other != context}


@pytest.fixture
def peers_lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with a mesh of three clusters, of which k8s-2 is marked as dead.

    The two other clusters have Pods of Cilium, and the peer lists that Cilium's chart creates.
    """
    with ExitStack() as stack:
        for context in ALIVE:
            bodies = [
                ACCOUNT,
                *(make_secret(name, make_entries(context, name)) for name in PEER_SECRETS),
                make_pod("cilium"),
                make_pod("clustermesh-apiserver"),
            ]
            stack.enter_context(create_objects(api_lab, context, *bodies))
            stack.callback(make_client(api_lab, context).delete, f"{SECRETS}/{KEPT_SECRET}")
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}
        stack.enter_context(create_objects(api_lab, "control", namespace))
        write_record(api_lab)
        write_marks(api_lab, **_MARK)
        yield api_lab


def write_marks(lab: Lab, **entry: str) -> None:
    """Write the record of marks with this entry for k8s-2, or without any mark if no entry is given."""
    body = make_config_map("kubeblocks-multicluster-marks", marks={DEAD: entry} if entry else {}, history=[])
    write_objects(lab, "control", body)


def write_record(lab: Lab, **changed: str) -> None:
    """Write the record of contexts with the identities of the three clusters.

    An argument such as ``k8s_2="other"`` records another UID for that context, and "" leaves the context out.
    """
    uids = {context: changed.get(context.replace("-", "_"), read_uid(lab, context)) for context in MEMBERS}
    entries = {context: {"uid": uid, "server": "", "ca_hash": ""} for context, uid in uids.items() if uid}
    body = make_config_map("kubeblocks-multicluster-contexts", contexts=entries)
    write_objects(lab, "control", body)


@pytest.fixture
def unreachable(api_lab: Lab, tmp_path: Path) -> str:
    """Return the path of a kubeconfig that has a closed port as the address of every API server."""
    kubeconfig = json.loads(api_lab.kubeconfig.read_text())
    for cluster in kubeconfig["clusters"]:
        cluster["cluster"]["server"] = "https://127.0.0.1:9"
    path = tmp_path / "unreachable"
    path.write_text(json.dumps(kubeconfig))
    return str(path)


def update_peers(
    lab: Lab,
    dead_kubeconfig: str = "",
    *,
    check: bool = False,
    plugin: str = "direct",
    state: str = "disconnected",
    unmanaged: str = "",
    assume_dead: tuple[str, ...] = (),
    mesh_name: str = DEAD,
) -> dict[str, Any]:
    """Run the module ``mesh_peers``, and return its result.

    ``dead_kubeconfig`` is the kubeconfig of the dead cluster. Without it, that cluster responds. ``unmanaged`` is a
    context in which Cilium is not managed, and ``mesh_name`` is the name of the dead cluster in the mesh.
    """
    contexts = make_contexts(lab)[:3]
    for number, context in enumerate(contexts, 1):
        context["mesh"] = {"id": number, "manage": context["name"] != unmanaged}
        if context["name"] == DEAD:
            context["mesh"]["name"] = mesh_name
            context["kubeconfig"] = dead_kubeconfig or context["kubeconfig"]
    control = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    options = {**control, "contexts": contexts, "operator_namespace": NAMESPACE, "state": state}
    options["assume_dead"] = list(assume_dead)
    return run_module(lab, "mesh_peers", options, plugin=plugin, check=check)


def read_peers(lab: Lab, context: str) -> dict[str, dict[str, str]]:
    """Return the decoded entries of each peer list in a context, by the name of its Secret."""
    entries = {}
    for name in PEER_SECRETS:
        body = make_client(lab, context).get(f"{SECRETS}/{name}")
        entries[name] = {key: base64.b64decode(value).decode() for key, value in body.get("data", {}).items()}
    return entries


def read_annotations(lab: Lab, context: str) -> set[str]:
    """Return the values of the annotation that names the disconnected peers on Cilium's Pods in a context.

    A Pod without that annotation counts as "".
    """
    pods = make_client(lab, context).list(f"/api/v1/namespaces/{SYSTEM}/pods", labels="k8s-app")
    return {(body["metadata"].get("annotations") or {}).get(_ANNOTATION, "") for body in pods}


def is_restored(lab: Lab) -> bool:
    """Return whether the living clusters have complete peer lists, and nothing is left of a disconnection."""
    return all(
        read_peers(lab, context) == {name: make_entries(context, name) for name in PEER_SECRETS}
        and read_annotations(lab, context) == {""}
        and make_client(lab, context).get(f"{SECRETS}/{KEPT_SECRET}") is None
        for context in ALIVE
    )


def test_disconnecting_and_reconnecting(peers_lab: Lab, unreachable: str) -> None:
    audit = AuditLog(peers_lab)
    checked = update_peers(peers_lab, unreachable, check=True)
    assert (checked["changed"], checked["disconnected"]) == (True, [DEAD])
    diffs = {each["after_header"]: each for each in checked["diff"]}  # equal for both clusters
    for name in PEER_SECRETS:
        before, after = (diffs[f"Secret {name}"][key]["data"] for key in ("before", "after"))
        assert before[DEAD] == HIDDEN and after[DEAD] is None
    assert set(diffs[f"Secret {KEPT_SECRET}"]["after"]["data"]) == {f"{name}.{DEAD}" for name in PEER_SECRETS}
    assert audit.writes() == {node.name: [] for node in peers_lab.nodes}

    result = update_peers(peers_lab, unreachable)
    assert (result["changed"], result["disconnected"]) == (True, [DEAD])
    assert (result["returned"], result["outdated"]) == ([], [])
    for context in ALIVE:
        for name, entries in read_peers(peers_lab, context).items():
            assert entries == {key: value for key, value in make_entries(context, name).items() if key != DEAD}
        assert read_annotations(peers_lab, context) == {DEAD}
    for entry in (make_entries("control", name)[DEAD] for name in PEER_SECRETS):
        assert base64.b64encode(entry.encode()).decode() not in json.dumps(result)

    audit = AuditLog(peers_lab)
    assert not update_peers(peers_lab, unreachable)["changed"]
    assert audit.writes() == {node.name: [] for node in peers_lab.nodes}

    result = update_peers(peers_lab)
    assert (result["changed"], result["disconnected"], result["returned"]) == (True, [], [DEAD])
    (pod_diff,) = {json.dumps(each) for each in result["diff"] if each["after_header"] == "Pod cilium-x"}
    assert json.loads(pod_diff)["before"]["metadata"]["annotations"] == {_ANNOTATION: DEAD}
    assert [each["method"] for each in result["objects"] if each["name"] == KEPT_SECRET] == ["delete"] * len(ALIVE)
    assert is_restored(peers_lab)
    assert not update_peers(peers_lab)["changed"]


def test_cluster_with_another_name_in_the_mesh(peers_lab: Lab, unreachable: str) -> None:
    patch = json.dumps([{"op": "move", "from": f"/data/{DEAD}", "path": "/data/east"}])
    for context in ALIVE:
        kubectl(peers_lab, context, "patch", "secret", "-n", SYSTEM, *PEER_SECRETS, "--type=json", "-p", patch)
    before = [read_peers(peers_lab, context) for context in ALIVE]
    assert update_peers(peers_lab, unreachable, mesh_name="east")["disconnected"] == [DEAD]
    assert not any("east" in entries for context in ALIVE for entries in read_peers(peers_lab, context).values())
    assert update_peers(peers_lab, mesh_name="east")["returned"] == [DEAD]
    assert [read_peers(peers_lab, context) for context in ALIVE] == before


def test_only_clusters_marked_as_dead_are_disconnected(peers_lab: Lab, unreachable: str) -> None:
    for entry in ({}, {"state": "marked", "verdict": "API_DOWN"}, {"state": "unmarking", "verdict": "DEAD"}):
        write_marks(peers_lab, **entry)
        # Members that are not marked are queried, so they must be reachable.
        result = update_peers(peers_lab, unreachable if entry else "")
        assert (result.get("disconnected"), result["changed"]) == ([], False), entry
        assert is_restored(peers_lab)


def test_assume_dead(peers_lab: Lab, unreachable: str) -> None:
    """Check that the option ``assume_dead`` only counts in check mode, and for a cluster that does not respond.

    In check mode no marks are written, so the role passes the contexts that it would mark.
    """
    write_marks(peers_lab)
    checked = update_peers(peers_lab, unreachable, check=True, assume_dead=(DEAD,))
    assert (checked.get("msg"), checked["changed"], checked["disconnected"]) == (None, True, [DEAD])
    assert update_peers(peers_lab, check=True, assume_dead=(DEAD,))["disconnected"] == [], "the cluster responds"
    result = update_peers(peers_lab, unreachable, assume_dead=(DEAD,))
    assert (result.get("disconnected"), result["changed"]) == ([], False)
    assert is_restored(peers_lab)


def test_another_cluster_with_the_same_name_stays_disconnected(peers_lab: Lab) -> None:
    write_record(peers_lab, k8s_2="another")
    result = update_peers(peers_lab)
    assert (result["disconnected"], result["returned"]) == ([DEAD], [])


def test_peers_of_unrecorded_cluster_are_not_changed(peers_lab: Lab, unreachable: str) -> None:
    write_record(peers_lab, k8s_1="another")
    assert "context k8s-1 was another" in update_peers(peers_lab, unreachable)["msg"]
    assert is_restored(peers_lab), "with a wrong cluster, nothing is written"
    write_record(peers_lab, k8s_1="")
    result = update_peers(peers_lab, unreachable)
    assert result["failed"]
    assert "k8s-1: cannot change its peer list: this context was cluster unknown" in result["msg"]
    assert read_peers(peers_lab, "k8s-1") == {name: make_entries("k8s-1", name) for name in PEER_SECRETS}
    assert DEAD not in read_peers(peers_lab, "control")[PEER_SECRETS[0]], "the other clusters are updated"


def test_killed_run_is_completed(peers_lab: Lab, unreachable: str) -> None:
    """Check that the next run completes a disconnection that a killed run has begun.

    The killed run had saved one entry and changed one peer list, but no Pods.
    """
    key = f"{PEER_SECRETS[0]}.{DEAD}"
    body = make_secret(KEPT_SECRET, {key: make_entries("k8s-1", PEER_SECRETS[0])[DEAD]})
    write_objects(peers_lab, "k8s-1", body)
    patch = json.dumps({"data": {DEAD: None}})
    kubectl(peers_lab, "k8s-1", "patch", "secret", "-n", SYSTEM, PEER_SECRETS[0], "--type=merge", "-p", patch)
    assert update_peers(peers_lab, unreachable)["changed"]
    assert all(DEAD not in entries for entries in read_peers(peers_lab, "k8s-1").values())
    update_peers(peers_lab)
    assert is_restored(peers_lab)


def test_state_connected_never_disconnects(peers_lab: Lab, unreachable: str) -> None:
    """Check that the state ``connected`` does not change the peer lists while the marked cluster is unreachable.

    If the API server of a returning cluster responds late, the cluster stays connected or disconnected as it was.
    """
    assert not update_peers(peers_lab, unreachable, state="connected")["changed"]
    assert is_restored(peers_lab)
    update_peers(peers_lab, unreachable)
    assert not update_peers(peers_lab, unreachable, state="connected")["changed"]
    assert DEAD not in read_peers(peers_lab, "control")[PEER_SECRETS[0]]
    assert update_peers(peers_lab, state="connected")["changed"]
    assert is_restored(peers_lab)


def test_returned_cluster_with_old_data_stays_disconnected(peers_lab: Lab, unreachable: str) -> None:
    """Check that a returned cluster stays disconnected while it has a member that was given up in a restore.

    That member could answer clients. ``failback`` connects the cluster, because the database was deleted since.
    """
    restore = {"uid": "a Cluster", "finished": True, "given_up": {"one-etcd-1": DEAD}, "source": "one-etcd-0"}
    restores = {"db/one": {**restore, "cluster_id": "1", "new_id": "2"}}
    body = make_config_map("kubeblocks-multicluster-restores", restores=restores)
    pod = {**make_pod("one-etcd"), "metadata": {"name": "one-etcd-1", "namespace": "db"}}
    account = {**ACCOUNT, "metadata": {"name": "cilium", "namespace": "db"}}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "db"}}
    with create_objects(peers_lab, "control", body), create_objects(peers_lab, DEAD, namespace, account, pod):
        update_peers(peers_lab, unreachable)
        still = update_peers(peers_lab)
        assert (still["changed"], still["disconnected"]) == (False, [DEAD])
        assert DEAD not in read_peers(peers_lab, "control")[PEER_SECRETS[0]]
        with create_objects(peers_lab, "control", make_lease("host/b00t/1/10/4026531836")):
            refused = update_peers(peers_lab, state="connected")
            assert "run host/b00t/1/10/4026531836 holds it" in refused["msg"], "it could change the same records"
        assert update_peers(peers_lab, state="connected")["changed"]
        assert is_restored(peers_lab)
        assert not update_peers(peers_lab)["changed"], "a connected cluster stays connected"


@pytest.mark.parametrize("phase", ["", "Failed"])
def test_cluster_returns_if_the_old_member_has_no_pod(peers_lab: Lab, unreachable: str, phase: str) -> None:
    """Check that a returned cluster is reconnected if the member that was given up has no Pod, or an evicted one.

    That member responds to nobody, and members of other databases in the cluster have to catch up.
    """
    restore = {"uid": "a Cluster", "finished": True, "given_up": {"one-etcd-1": DEAD}, "source": "one-etcd-0"}
    body = make_config_map("kubeblocks-multicluster-restores", restores={"db/one": {**restore, "new_id": "2"}})
    pod = {**make_pod("one-etcd"), "metadata": {"name": "one-etcd-1", "namespace": "db"}}
    account = {**ACCOUNT, "metadata": {"name": "cilium", "namespace": "db"}}
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "db"}}
    with create_objects(peers_lab, "control", body), create_objects(peers_lab, DEAD, namespace, account):
        update_peers(peers_lab, unreachable)
        if phase:
            write_objects(peers_lab, DEAD, pod)
            status = json.dumps({"status": {"phase": phase}})
            kubectl(peers_lab, DEAD, "patch", "pod", "one-etcd-1", "-n", "db", "--subresource=status", "-p", status)
        assert update_peers(peers_lab)["returned"] == [DEAD]
        assert is_restored(peers_lab)


def test_peer_list_of_returned_cluster_is_restored(peers_lab: Lab) -> None:
    """Check that a returned cluster gets back the entries of a peer that was disconnected when it failed."""
    kept = {f"{name}.k8s-1": f"{name} of k8s-1" for name in PEER_SECRETS}
    bodies = [
        *(make_secret(name, {"control": f"{name} of control"}) for name in PEER_SECRETS),
        make_secret(KEPT_SECRET, kept),
    ]
    with create_objects(peers_lab, DEAD, *bodies):
        assert update_peers(peers_lab)["returned"] == [DEAD]
        assert read_peers(peers_lab, DEAD) == {name: make_entries(DEAD, name) for name in PEER_SECRETS}


def test_unmanaged_cilium_is_not_changed(peers_lab: Lab, unreachable: str) -> None:
    result = update_peers(peers_lab, unreachable, unmanaged="k8s-1")
    assert result["changed"] and result["disconnected"] == [DEAD]
    assert read_peers(peers_lab, "k8s-1") == {name: make_entries("k8s-1", name) for name in PEER_SECRETS}
    (warning,) = result["warnings"]
    assert "k8s-1: this collection does not manage Cilium here. Remove k8s-2 from its list of clusters" in warning
