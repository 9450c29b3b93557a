"""Test contexts with the names that kubeadm, EKS and GKE give them, on real API servers.

The tests cover new installations, and older ones that used these names in KubeBlocks.
"""

import json
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from helpers.objects import create_objects
from helpers.playbooks import (
    call_module,
    get_control_plane_uid,
    kubectl,
    make_contexts,
    make_preflight_options,
    write_kubeconfig,
)
from helpers.preflight import DATA_PLANES, get_findings, make_namespace, summarize_findings
from helpers.rbac import LAB_CHARTS
from lab.settings import Lab

KUBEADM = "kubernetes-admin@kubernetes"  # kubeadm gives the context of every cluster this name
EKS = "arn:aws:eks:eu-west-1:1234:cluster/db"
GKE = "gke_acme-production-databases_europe-west1_databases-production-west"  # too long for a label
CONFIG_MAP = "kubeblocks-multicluster-contexts"
LONG = {"request_timeout": 30.0}
OBSERVATION = {"window": 10.0, "samples": 3, **LONG}  # the shortest observation that is allowed


def make_renamed_contexts(lab: Lab, folder: Path, names: dict[str, str], **servers: str) -> list[dict[str, Any]]:
    """Write a kubeconfig for each cluster into ``folder``, and return the option ``contexts`` that uses them.

    ``names`` maps each node of the lab to the name of its context. ``servers`` replaces the addresses of API servers,
    and its keys have underscores, such as ``k8s_1``.
    """
    return [
        {
            **entry,
            "context": names[node],
            "kubeconfig": write_kubeconfig(
                lab, node, names[node], folder / node, servers.get(node.replace("-", "_"), "")
            ),
        }
        for entry in make_contexts(lab)
        for node in [entry["name"]]
    ]


@pytest.fixture
def prepared_lab(stocked_lab: Lab) -> Iterator[Lab]:
    """Provide the lab of API servers with the operator's namespace in every cluster."""
    with ExitStack() as stack:
        for node in stocked_lab.nodes:
            stack.enter_context(create_objects(stocked_lab, node.name, make_namespace("kb-system")))
        yield stocked_lab


def get_options(contexts: list[dict[str, Any]]) -> dict[str, Any]:
    """Return the options that all modules for the control plane need, which is the first of these contexts."""
    return {key: contexts[0][key] for key in ("context", "kubeconfig")} | {"contexts": contexts, **LONG}


def install(contexts: list[dict[str, Any]], *, check: bool = False) -> dict[str, bool]:
    """Run operator_contexts, which records the contexts and creates the operator's credentials.

    Returns whether each of the two has changed, under the keys ``record`` and ``credentials``. Fails if the module
    fails.
    """
    result = call_module("operator_contexts", {**get_options(contexts), "service_account": "default"}, check=check)
    assert "failed" not in result, result["msg"]
    kinds = [diff["after"]["kind"] for diff in result["diff"]]
    return {"record": "ConfigMap" in kinds, "credentials": "Secret" in kinds}


def read_names(lab: Lab) -> tuple[list[str], list[str]]:
    """Return the sorted names in the record of contexts, and those with a token in the operator's Secret."""
    record = json.loads(kubectl(lab, "control", "get", "configmap", "-n", "kb-system", CONFIG_MAP, "-o", "json"))
    secret = json.loads(
        kubectl(lab, "control", "get", "secret", "-n", "kb-system", "kubeblocks-contexts", "-o", "json")
    )
    tokens = [key.removeprefix("token-") for key in secret["data"] if key.startswith("token-")]
    return sorted(json.loads(record["data"]["contexts"])), sorted(tokens)


def test_new_installation(prepared_lab: Lab, tmp_path: Path) -> None:
    lab = prepared_lab
    names = {"control": KUBEADM, "k8s-1": KUBEADM, "k8s-2": EKS, "k8s-3": GKE}
    contexts = make_renamed_contexts(lab, tmp_path, names)
    options = make_preflight_options(
        contexts, storage_class="standard", charts=LAB_CHARTS, placement=["k8s-1", EKS, GKE]
    )
    assert summarize_findings(get_findings(options)) == set()

    assert install(contexts) == {"record": True, "credentials": True}
    assert read_names(lab) == (["control", *DATA_PLANES], list(DATA_PLANES))
    assert install(contexts) == {"record": False, "credentials": False}
    assert summarize_findings(get_findings(options)) == set()

    identity = call_module("context_identity_info", get_options(contexts))["identity"]
    assert identity["context"] == KUBEADM  # for modules that only know the kubeconfig
    assert identity["data_planes"] == list(DATA_PLANES)
    copied = str(shutil.copy(contexts[1]["kubeconfig"], tmp_path / "copied"))
    identity = call_module("context_identity_info", {**get_options(contexts), "kubeconfig": copied})["identity"]
    assert identity["control_plane_uid"] == get_control_plane_uid(lab) != identity["uid"]
    health = call_module("context_health_info", {"contexts": contexts, **OBSERVATION})
    assert [sample["views"]["host"] for sample in health["samples"]] == [
        {name: {"api": True, "data": None} for name in ["control", *DATA_PLANES]}
    ] * 3
    status = call_module("status_info", {"contexts": contexts, "namespace": "etcd", "name": "etcd", **LONG})
    assert {name: state["error"] for name, state in status["status_report"]["contexts"].items()} == dict.fromkeys(
        ["control", *DATA_PLANES], ""
    )


def write_old_record(lab: Lab, names: dict[str, str]) -> None:
    """Write the record of contexts of an inventory whose hosts have the names of their contexts in the kubeconfig.

    ``names`` maps each node of the lab to the name of its context.
    """
    record = {}
    for entry in make_contexts(lab):
        identity = call_module("context_identity_info", {key: entry[key] for key in ("context", "kubeconfig")})[
            "identity"
        ]
        record[names[entry["name"]]] = {key: identity[key] for key in ("uid", "server", "ca_hash")}
    metadata = {"namespace": "kb-system", "name": CONFIG_MAP}
    data = {"contexts": json.dumps(record, indent=1, sort_keys=True)}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
    kubectl(lab, "control", "apply", "-f", "-", stdin=json.dumps(body))


def test_renamed_hosts(prepared_lab: Lab, tmp_path: Path) -> None:
    """Check that an installation keeps its names in KubeBlocks if its hosts get other names than their contexts.

    The names also stay while a cluster is unreachable.
    """
    lab = prepared_lab
    names = {"control": "control", "k8s-1": "north", "k8s-2": GKE, "k8s-3": "k8s-3"}
    old_names = [names[node] for node in DATA_PLANES]
    write_old_record(lab, names)
    contexts = make_renamed_contexts(lab, tmp_path, names)
    old_contexts = [{**entry, "name": entry["context"]} for entry in contexts]
    assert install(old_contexts) == {"record": False, "credentials": True}

    assert install(contexts) == {"record": False, "credentials": False}
    assert read_names(lab) == (sorted(names.values()), sorted(old_names))
    placement = ["north", "k8s-2", "k8s-3"]  # people may use the names of hosts
    options = make_preflight_options(contexts, storage_class="standard", charts=LAB_CHARTS, placement=placement)
    assert summarize_findings(get_findings(options)) == set()

    (tmp_path / "dead").mkdir()
    dead = make_renamed_contexts(lab, tmp_path / "dead", names, k8s_1="https://127.0.0.1:9")
    assert call_module("context_identity_info", get_options(dead))["identity"]["data_planes"] == old_names
    health = call_module("context_health_info", {"contexts": dead, **OBSERVATION})
    assert {name: verdict["verdict"] == "ALIVE" for name, verdict in health["verdicts"].items()} == {
        "north": False,
        GKE: True,
        "k8s-3": True,
    }
    # Without the control plane, the record of contexts cannot be read. Only modules that do not write then go on.
    dead = make_renamed_contexts(lab, tmp_path / "dead", names, control="https://127.0.0.1:9")
    status = call_module("status_info", {"contexts": dead, "namespace": "etcd", "name": "etcd", **LONG})
    assert list(status["status_report"]["contexts"]) == ["control", *DATA_PLANES]
    assert "control: cannot read the names of the contexts in KubeBlocks" in status["warnings"][0]
    refused = call_module("etcd_services", {**get_options(dead), "namespace": "etcd", "name": "etcd"})
    assert "control: cannot read the names of the contexts in KubeBlocks" in refused["msg"]


def test_name_of_a_recorded_cluster_cannot_be_changed(prepared_lab: Lab, tmp_path: Path) -> None:
    lab = prepared_lab
    names = {"control": KUBEADM, "k8s-1": KUBEADM, "k8s-2": EKS, "k8s-3": GKE}
    contexts = make_renamed_contexts(lab, tmp_path, names)
    assert install(contexts)["record"]
    renamed = [{**entry, **({"operator_name": "north"} if entry["name"] == "k8s-1" else {})} for entry in contexts]
    options = make_preflight_options(renamed, storage_class="standard", charts=LAB_CHARTS)
    assert summarize_findings(get_findings(options)) == {("inventory.context_renamed", "k8s-1", "fail")}
    refused = call_module("context_identity_info", get_options(renamed))
    assert "KubeBlocks knows this cluster as 'k8s-1'" in refused["msg"]
    assert "Set kubeblocks_name to k8s-1, or remove it. [inventory.context_renamed]" in refused["msg"]
