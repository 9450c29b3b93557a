"""Test how the module ``mesh_certificates`` writes the CA of the mesh and its certificates to real API servers."""

import base64
import json
import re
from collections.abc import Iterator
from typing import Any

import pytest
from cryptography import x509

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates as signing
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_cluster_uid
from helpers.kubeblocks import make_client
from helpers.mesh_nodes import CA, NAMESPACE, create_mesh_nodes, make_mesh_contexts, store_ca
from helpers.playbooks import AuditLog, kubectl, run_in_both_ways, run_module
from lab.settings import Lab

SECRETS = f"/api/v1/namespaces/{NAMESPACE}/secrets"
CERTIFICATES = [f"clustermesh-apiserver-{name}-cert" for name in ("admin", "local", "remote", "server")]


@pytest.fixture(scope="module")
def lab_with_nodes(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with the Node objects that a mesh needs."""
    with create_mesh_nodes(api_lab):
        yield api_lab


def make_options(lab: Lab, context: str) -> dict[str, Any]:
    """Return the options of ``mesh_certificates`` for a context, with managed certificates."""
    return {
        "kubeconfig": str(lab.kubeconfig),
        "context": context,
        "contexts": make_mesh_contexts(lab),
        "namespace": NAMESPACE,
        "control_plane_uid": read_cluster_uid(make_client(lab)),
        "cluster": context,
        "managed": True,
    }


def run_certificates(
    lab: Lab, context: str, *, check: bool = False, plugin: str = "direct", **options: Any
) -> dict[str, Any]:
    """Run the module ``mesh_certificates`` for a context with these changed options, and return its result."""
    return run_module(lab, "mesh_certificates", make_options(lab, context) | options, plugin=plugin, check=check)


def read_secrets(lab: Lab, context: str) -> dict[str, dict[str, bytes]]:
    """Return the decoded data of each Secret in the mesh's namespace of a context, by the name of the Secret."""
    items = make_client(lab, context).list(SECRETS)
    return {
        item["metadata"]["name"]: {key: base64.b64decode(value) for key, value in item["data"].items()}
        for item in items
    }


def read_ca(lab: Lab, context: str) -> dict[str, bytes]:
    """Return the decoded data of the Secret with the mesh's CA in a context."""
    return read_secrets(lab, context)[CA]


@pytest.fixture
def clean_lab(lab_with_nodes: Lab) -> Iterator[Lab]:
    """Yield the lab, and delete all Secrets in the mesh's namespace of each cluster afterwards."""
    yield lab_with_nodes
    for node in lab_with_nodes.nodes:
        make_client(lab_with_nodes, node.name).delete(SECRETS)


def test_shared_ca_and_certificates(clean_lab: Lab) -> None:
    audit = AuditLog(clean_lab)
    assert run_certificates(clean_lab, "k8s-1", check=True)["changed"]
    assert audit.writes() == {node.name: [] for node in clean_lab.nodes}
    first, second = run_certificates(clean_lab, "k8s-1"), run_certificates(clean_lab, "k8s-2", plugin="module")
    assert [first["changed"], second["changed"]] == [True, True]
    authority = {"ca.crt": read_ca(clean_lab, "control")["ca.crt"]}
    assert read_ca(clean_lab, "k8s-1") == read_ca(clean_lab, "k8s-2") == authority
    fingerprint = signing.get_fingerprint(read_ca(clean_lab, "control")["ca.crt"])
    assert [first["fingerprint"], second["fingerprint"]] == [fingerprint, fingerprint]
    assert sorted(first["renewed"]) == CERTIFICATES == sorted(set(read_secrets(clean_lab, "k8s-1")) - {CA})
    issuer = x509.load_pem_x509_certificate(read_ca(clean_lab, "control")["ca.crt"])
    names = {}
    for secret in CERTIFICATES:
        certificate = x509.load_pem_x509_certificate(read_secrets(clean_lab, "k8s-1")[secret]["tls.crt"])
        certificate.verify_directly_issued_by(issuer)
        names[secret.split("-")[2]] = certificate.subject.rfc4514_string()
    assert names == {
        "admin": "CN=admin-k8s-1",
        "local": "CN=local-k8s-1",
        "remote": "CN=remote",
        "server": "CN=clustermesh-apiserver.cilium.io",
    }


def test_second_run_writes_nothing_and_keys_are_hidden(clean_lab: Lab) -> None:
    output = json.dumps([run_certificates(clean_lab, "k8s-1"), run_certificates(clean_lab, "k8s-1", check=True)])
    audit = AuditLog(clean_lab)
    for repeated in run_in_both_ways(clean_lab, "mesh_certificates", make_options(clean_lab, "k8s-1")):
        assert not repeated["changed"]
        output += json.dumps(repeated)
    assert audit.writes() == {node.name: [] for node in clean_lab.nodes}
    secrets = read_secrets(clean_lab, "k8s-1")
    keys = [read_ca(clean_lab, "control")["ca.key"], *(secrets[secret]["tls.key"] for secret in CERTIFICATES)]
    for key in keys:
        second_line = key.splitlines()[1].decode()
        assert second_line not in output
        assert base64.b64encode(key).decode()[:40] not in output


def test_existing_ca_of_one_cluster_is_used_if_accepted(clean_lab: Lab) -> None:
    """Check that a CA that only one cluster has is not used for the mesh until that risk is accepted.

    The CA may come from the user, from an earlier Cilium, or from somebody who has broken into this cluster.
    """
    existing = signing.create_ca("existing")
    store_ca(clean_lab, "k8s-2", existing)
    refused = run_certificates(clean_lab, "k8s-1")
    assert read_secrets(clean_lab, "control") == read_secrets(clean_lab, "k8s-1") == {}
    result = run_certificates(clean_lab, "k8s-1", accept=re.findall(r"mesh\.existing_ca=\w+", refused["msg"]))
    assert result["fingerprint"] == signing.get_fingerprint(existing["ca.crt"])
    assert read_ca(clean_lab, "control") == existing
    assert read_ca(clean_lab, "k8s-1") == {"ca.crt": existing["ca.crt"]}


def test_existing_ca_of_most_clusters_is_used(clean_lab: Lab) -> None:
    """Check that a CA that most clusters have is used for the mesh, as after the control plane was replaced."""
    existing = signing.create_ca("existing")
    store_ca(clean_lab, "k8s-1", {**existing, "more": b"of one cluster"})
    store_ca(clean_lab, "k8s-2", existing)
    assert "failed" not in run_certificates(clean_lab, "control")
    assert read_ca(clean_lab, "control") == existing


def test_secrets_of_another_helm_release_are_kept(clean_lab: Lab) -> None:
    """Check that existing Secrets of a Helm release get the annotation that makes Helm keep them.

    Helm would delete them, because the values of this collection do not contain them.
    """
    run_certificates(clean_lab, "k8s-1")
    names = [CA, *CERTIFICATES]
    secrets = ("secrets", "-n", NAMESPACE, *names)
    kubectl(clean_lab, "k8s-1", "annotate", *secrets, "meta.helm.sh/release-name=cilium", "helm.sh/resource-policy-")
    assert len(run_certificates(clean_lab, "k8s-1", check=True)["objects"]) == len(names)
    assert run_certificates(clean_lab, "k8s-1")["changed"]
    bodies = json.loads(kubectl(clean_lab, "k8s-1", "get", *secrets, "-o", "json"))["items"]
    assert {body["metadata"]["annotations"]["helm.sh/resource-policy"] for body in bodies} == {"keep"}
    assert not run_certificates(clean_lab, "k8s-1")["changed"]


def test_private_key_of_the_ca_is_only_where_certificates_are_signed(clean_lab: Lab) -> None:
    """Check that a data plane only has the private key of the CA while certificates are signed there.

    Cilium's Job signs in every cluster. With managed certificates, only the Ansible host signs.
    """
    run_certificates(clean_lab, "k8s-1")
    before, ca = read_secrets(clean_lab, "k8s-1"), read_ca(clean_lab, "control")
    assert run_certificates(clean_lab, "k8s-1", managed=False)["changed"]
    assert read_ca(clean_lab, "k8s-1") == ca
    planned = run_certificates(clean_lab, "k8s-1", check=True)
    assert planned["changed"] and base64.b64encode(ca["ca.key"]).decode()[:40] not in str(planned)
    assert run_certificates(clean_lab, "k8s-1")["renewed"] == {}
    assert read_secrets(clean_lab, "k8s-1") == before
    run_certificates(clean_lab, "control")
    assert read_ca(clean_lab, "control") == ca


def test_clusters_with_different_cas(clean_lab: Lab) -> None:
    store_ca(clean_lab, "k8s-1", signing.create_ca("one"))
    store_ca(clean_lab, "k8s-2", signing.create_ca("other"))
    audit = AuditLog(clean_lab)
    result = run_certificates(clean_lab, "k8s-1")
    assert "k8s-1: cannot choose the CA of the mesh: k8s-1 and k8s-2 have different ones." in result["msg"]
    store_ca(clean_lab, "control", read_ca(clean_lab, "k8s-1"))
    result = run_certificates(clean_lab, "k8s-2")
    assert "k8s-2: cannot join this cluster: it has another CA than the mesh" in result["msg"]
    assert [write for write in audit.writes()["k8s-2"] if "clustermesh" in write] == []


def test_ca_with_wrong_key(clean_lab: Lab) -> None:
    ca = signing.create_ca("one")
    store_ca(clean_lab, "control", {"ca.crt": ca["ca.crt"], "ca.key": signing.create_ca("other")["ca.key"]})
    result = run_certificates(clean_lab, "k8s-1")
    assert "control: cannot use the mesh's CA: its key does not match its certificate." in result["msg"]
    assert read_secrets(clean_lab, "k8s-1") == {}


def test_renewal_of_certificates(clean_lab: Lab) -> None:
    run_certificates(clean_lab, "k8s-1", days=90)
    before = read_secrets(clean_lab, "k8s-1")
    assert not run_certificates(clean_lab, "k8s-1", days=179)["changed"]
    renewed = run_certificates(clean_lab, "k8s-1", days=181)
    assert renewed["renewed"] == dict.fromkeys(CERTIFICATES, "it expires soon")
    after = read_secrets(clean_lab, "k8s-1")
    assert after[CA] == before[CA]
    assert all(after[secret]["tls.crt"] != before[secret]["tls.crt"] for secret in CERTIFICATES)


def test_control_plane_with_another_uid(clean_lab: Lab) -> None:
    result = run_certificates(clean_lab, "k8s-1", control_plane_uid="another")
    message = "control: cannot store the mesh's CA: this context was cluster another and is now "
    assert message in result["msg"]
    assert read_secrets(clean_lab, "control") == read_secrets(clean_lab, "k8s-1") == {}


def test_no_ca_is_created_if_a_cluster_is_unreachable(clean_lab: Lab) -> None:
    """Check that no CA is created while a cluster is unreachable, because that cluster may already have one."""
    contexts = make_mesh_contexts(clean_lab)
    contexts[2]["kubeconfig"] = "/nowhere/kubeconfig"
    result = run_certificates(clean_lab, "k8s-1", contexts=contexts)
    message = "k8s-1: cannot create the CA of the mesh: these clusters do not respond, and may already have one:"
    assert message in result["msg"]
    assert read_secrets(clean_lab, "control") == {}
