"""Test which certificates of an API server are accepted: the same ones as by kubectl, for requests and commands."""

import json
import subprocess
from base64 import b64encode
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, load_pem_private_key

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import create_ca
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from helpers.playbooks import run_playbook, split_kubeconfig
from lab.build.packages import tools
from lab.settings import Lab

CONTEXT = "k8s-1"
CA = "certificate-authority-data"


def sign_again(lab: Lab, *, has_extensions: bool) -> str:
    """Return the CA of the cluster as an intermediate one, for a kubeconfig that lacks its root.

    Without ``has_extensions``, it only says that it is a CA. Old clusters have such a certificate.
    """
    root = create_ca("root")
    key: Any = load_pem_private_key(root["ca.key"], None)
    own = x509.load_pem_x509_certificate(Client(ClientConfig(CONTEXT, str(lab.kubeconfig))).certificate_authority)
    issuer = x509.load_pem_x509_certificate(root["ca.crt"]).subject
    kept = (
        (x509.BasicConstraints, x509.KeyUsage, x509.SubjectKeyIdentifier) if has_extensions else x509.BasicConstraints
    )
    extensions = [each for each in own.extensions if isinstance(each.value, kept)]
    builder = x509.CertificateBuilder(issuer, own.subject, own.public_key(), 2, extensions=extensions)
    builder = builder.not_valid_before(own.not_valid_before_utc).not_valid_after(own.not_valid_after_utc)
    return b64encode(builder.sign(key, SHA256()).public_bytes(Encoding.PEM)).decode()


def make_settings(lab: Lab, case: str) -> dict[str, Any]:
    """Return the settings of the cluster in a kubeconfig for the named case."""
    cases: dict[str, dict[str, Any]] = {
        "intermediate CA": {CA: sign_again(lab, has_extensions=True)},
        "CA without extensions": {CA: sign_again(lab, has_extensions=False)},
        "another name in the certificate": {"tls-server-name": "kubernetes.default"},
        "no verification": {CA: "", "insecure-skip-tls-verify": True, "tls-server-name": "other.example.org"},
        "another CA": {CA: b64encode(create_ca("other")["ca.crt"]).decode()},
        "CAs of the system": {CA: ""},
        "wrong name": {"tls-server-name": "other.example.org"},
    }
    return cases[case]


def is_accepted_by_kubectl(kubeconfig: str) -> bool:
    """Return whether kubectl can read from the cluster with this kubeconfig, which may consist of several files."""
    command = [str(tools() / "kubectl"), "--context", CONTEXT, "get", "--raw", "/version"]
    return subprocess.run(command, env={"KUBECONFIG": kubeconfig}, capture_output=True, check=False).returncode == 0


@pytest.mark.parametrize(
    "case", ["intermediate CA", "CA without extensions", "another name in the certificate", "no verification"]
)
def test_accepted(api_lab: Lab, tmp_path: Path, case: str) -> None:
    kubeconfig = split_kubeconfig(api_lab, tmp_path, **make_settings(api_lab, case))
    assert is_accepted_by_kubectl(kubeconfig)
    client = Client(ClientConfig(CONTEXT, kubeconfig))
    assert client.get("/api/v1/namespaces/default")["metadata"]["name"] == "default"
    with pytest.raises(ApiError, match='pods "missing" not found'):
        client.execute("default", "missing", "main", ["true"], 60)


@pytest.mark.parametrize("case", ["another CA", "CAs of the system", "wrong name"])
def test_refused(api_lab: Lab, tmp_path: Path, case: str) -> None:
    kubeconfig = split_kubeconfig(api_lab, tmp_path, **make_settings(api_lab, case))
    assert not is_accepted_by_kubectl(kubeconfig)
    client = Client(ClientConfig(CONTEXT, kubeconfig))
    with pytest.raises(ApiError, match="has a certificate that is not accepted"):
        client.get("/api/v1/namespaces/default")
    with pytest.raises(ApiError, match="certificate verify failed"):
        client.execute("default", "missing", "main", ["true"], 60)


def test_role_with_a_ca_without_extensions(api_lab: Lab, tmp_path: Path) -> None:
    """Check that a role can apply its objects to an old cluster. In check mode, it does so in a dry run."""
    files = split_kubeconfig(api_lab, tmp_path).split(":")
    path = tmp_path / f"{CONTEXT}.json"
    content = json.loads(path.read_text())
    content["clusters"][0]["cluster"] |= make_settings(api_lab, "CA without extensions")
    path.write_text(json.dumps(content))
    variables = {"role": "data_plane", "target": CONTEXT, "kubeblocks_kubeconfig": ":".join(files)}
    variables["kubeblocks_namespace"] = "in-an-old-cluster"
    done = run_playbook(api_lab, "tests/integration/role.yml", "--check", "-e", json.dumps(variables))
    assert done.code == 0 and done.changed[CONTEXT], done.output
