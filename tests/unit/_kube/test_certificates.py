"""Test the CA of a mesh and the certificates that it signs."""

import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.x509.oid import ExtendedKeyUsageOID

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import certificates
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.credentials import read_expiry
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import Authority

CA = certificates.create_ca("Cilium CA")
OTHER_CA = certificates.create_ca("Cilium CA")
SERVER = certificates.CertificateSpec(
    "server", "server.example", ("server.example", "*.mesh.cilium.io", "127.0.0.1", "::1")
)
CLIENT = certificates.CertificateSpec("client", "remote")
FILES = certificates.sign_certificate(CA, SERVER, 100)
DAY = 86400.0


def test_a_new_ca_can_sign() -> None:
    result = certificates.check_ca(CA["ca.crt"], CA["ca.key"])
    assert result["problem"] == ""
    assert (
        result["fingerprint"]
        == certificates.get_fingerprint(CA["ca.crt"])
        != certificates.get_fingerprint(OTHER_CA["ca.crt"])
    )
    assert 3649 * DAY < result["left"] < 3651 * DAY
    assert isinstance(serialization.load_pem_private_key(CA["ca.key"], None), rsa.RSAPrivateKey)
    assert CA["ca.key"].startswith(b"-----BEGIN RSA PRIVATE KEY-----")


def test_rotated_ca() -> None:
    """Check that an expired CA in a kubeconfig is ignored if the kubeconfig also has a valid CA."""

    def get_days_left(*days: int) -> int:
        pem = b"".join(certificates.create_ca("one", days=each)["ca.crt"] for each in days)
        client: Any = SimpleNamespace(certificate_authority=pem, uses_plugin=True)
        return int(read_expiry(client)["authority_left"] // DAY)

    assert [get_days_left(0, 100), get_days_left(0, 10, 100), get_days_left(0)] == [99, 9, -1]


def test_problems_of_cas() -> None:
    problems = {
        "certificate": certificates.check_ca(b"nothing", CA["ca.key"])["problem"],
        "key": certificates.check_ca(CA["ca.crt"], b"nothing")["problem"],
        "no key where it does not sign": certificates.check_ca(CA["ca.crt"], None)["problem"],
        "key of another CA": certificates.check_ca(CA["ca.crt"], OTHER_CA["ca.key"])["problem"],
        "no CA": certificates.check_ca(FILES["tls.crt"], FILES["tls.key"])["problem"],
    }
    assert problems == {
        "certificate": "it contains no certificate",
        "key": "it contains no readable private key",
        "no key where it does not sign": "",
        "key of another CA": "its key does not match its certificate",
        "no CA": "its certificate has no basicConstraints",
    }


def test_certificates_of_a_server_and_a_client() -> None:
    server = x509.load_pem_x509_certificate(FILES["tls.crt"])
    server.verify_directly_issued_by(x509.load_pem_x509_certificate(CA["ca.crt"]))
    assert get_purposes(server) == [ExtendedKeyUsageOID.SERVER_AUTH]
    assert isinstance(serialization.load_pem_private_key(FILES["tls.key"], None), ec.EllipticCurvePrivateKey)
    client = x509.load_pem_x509_certificate(certificates.sign_certificate(CA, CLIENT, 100)["tls.crt"])
    assert get_purposes(client) == [ExtendedKeyUsageOID.CLIENT_AUTH]
    assert client.subject.rfc4514_string() == "CN=remote"


def get_purposes(certificate: x509.Certificate) -> list[object]:
    """Return the extended key usages of a certificate."""
    return list(certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage).value)


def test_renewal_reasons_of_certificates() -> None:
    def find_reason(files: dict[str, bytes], spec: certificates.CertificateSpec = SERVER, days: float = 60) -> str:
        return certificates.find_renewal_reason(files, CA["ca.crt"], spec, days * DAY)

    assert find_reason(FILES) == ""
    assert find_reason(FILES, days=101) == "it expires soon"
    assert (
        find_reason({})
        == find_reason({**FILES, "tls.crt": b"?"})
        == find_reason({**FILES, "tls.key": b"?"})
        == "it is missing or cannot be read"
    )
    assert find_reason(certificates.sign_certificate(OTHER_CA, SERVER, 100)) == "another CA signed it"
    assert find_reason({**FILES, "ca.crt": OTHER_CA["ca.crt"]}) == "its Secret has another CA"
    assert (
        find_reason({**FILES, "tls.key": certificates.sign_certificate(CA, SERVER, 100)["tls.key"]})
        == "its key does not match"
    )
    more_names = certificates.CertificateSpec("server", "server.example", (*SERVER.names, "mesh.example.com"))
    assert find_reason(FILES, more_names) == find_reason(FILES, CLIENT) == "it has other names"


def test_days_left_and_fingerprint() -> None:
    left = certificates.get_days_left(FILES["tls.crt"])
    assert left is not None
    assert 99 < left < 101
    assert certificates.get_days_left(b"?") is None
    assert certificates.get_fingerprint(b"?") == ""


def test_chain_to_a_root_that_has_signed_itself_with_sha1(tmp_path: Path) -> None:
    """Check that the chain of a CA is found and works if its root has signed itself with SHA-1.

    The file also has other roots, as during a change of roots.
    """
    new = ["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048"]
    for options in (
        ["-sha1", "-subj", "/CN=root", "-keyout", "root.key", "-out", "root.crt"],
        ["-subj", "/CN=own", "-keyout", "own.key", "-out", "own.crt", "-CA", "root.crt", "-CAkey", "root.key"],
    ):
        subprocess.run([*new, *options], cwd=tmp_path, capture_output=True, check=True)
    own, root, key = ((tmp_path / name).read_text() for name in ("own.crt", "root.crt", "own.key"))
    chain = certificates.select_chain(own + CA["ca.crt"].decode() + root + OTHER_CA["ca.crt"].decode())
    assert chain == own + root and certificates.is_root(root.encode()) and not certificates.is_root(own.encode())
    files = Authority(chain, key).issue(["db"], has_clients=False)
    assert certificates.find_handshake_problem(files["cert.pem"] + files["key.pem"], chain) == ""
