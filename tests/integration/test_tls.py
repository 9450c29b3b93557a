"""Test the CA and the certificates of a database, on real API servers without Pods."""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._context_names import RECORD_CONFIG_MAP
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.deleted_clusters import (
    clean_after_deletions,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.returning import reconnect
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import read_names
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import read_cluster_identity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks import tls
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import tls as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.remains import make_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import (
    make_named_secret,
    render,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.setup import DEFINITION, Setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.certificates import find_ca_risks, make_ca_secret, read_secret
from helpers.kubeblocks import install_crds, make_client, make_cluster, make_namespace
from helpers.objects import create_objects
from helpers.playbooks import AuditLog, call_module, kubectl, make_contexts, run_in_both_ways, write_kubeconfig
from helpers.preflight import DATA_PLANES
from helpers.specs import to_spec
from lab.settings import Lab

NAMESPACE = "certificates"
PLACEMENT = DATA_PLANES[:2]


@pytest.fixture(scope="module")
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with KubeBlocks' CRDs, the operator's namespace, and the tests' namespace in all clusters."""
    with install_crds(make_client(api_lab)), ExitStack() as stack:
        for node in api_lab.nodes:
            stack.enter_context(create_objects(api_lab, node.name, make_namespace(NAMESPACE)))
        stack.callback(kubectl, api_lab, "control", "delete", "-n", "kb-system", "leases", "--all")
        kubectl(api_lab, "control", "apply", "-f", "-", stdin=json.dumps(make_namespace("kb-system")))
        yield api_lab


class Etcd:
    """Represent an etcd that has certificates, and members in two of the three data planes."""

    def __init__(self, lab: Lab, name: str) -> None:
        self.lab, self.names = lab, {"namespace": NAMESPACE, "name": name}
        self.database = Database(NAMESPACE, name, "etcd", PLACEMENT, 2)
        component = {"name": "etcd", "componentDef": "etcd-3", "replicas": 2, "tls": True}
        self.cluster = make_cluster(NAMESPACE, name, ",".join(PLACEMENT), componentSpecs=[component])
        self.access = {"context": "control", "kubeconfig": str(lab.kubeconfig), "request_timeout": 60}

    def create(self) -> None:
        """Create the Cluster and certificates without their CA, and assert that they cannot be renewed."""
        self.apply("control", self.cluster)
        files = create_authority().make_files(["etcd"], has_clients=True)
        self.apply("control", rules.make_secret(self.database, f"{self.database.name}-tls", files))
        earlier = self.update(check=True)
        assert earlier["failed"] and "cannot be renewed" in earlier["msg"], earlier
        assert find_ca_risks(earlier["msg"]) == []

    def apply(self, context: str, body: dict[str, Any]) -> None:
        """Apply an object in a context."""
        make_client(self.lab, context).apply(object_path(body), body)

    def update(self, *accept: str, check: bool = False) -> dict[str, Any]:
        """Run the module ``etcd_certificates`` with these risks accepted, and return its result."""
        options = {**self.access, "contexts": make_contexts(self.lab), **self.names, "accept": [*accept]}
        return call_module("etcd_certificates", options, check=check)

    def change_ca(self) -> dict[str, Any]:
        """Run ``etcd_certificates``, then run it again accepting the CA it names, and return that result."""
        return self.update(*find_ca_risks(json.dumps(self.update())))

    def read(self, context: str = "control") -> dict[str, str]:
        """Return the files in the Secret with the etcd's certificates in a context."""
        return read_secret(self.lab, self.names, context=context)


@pytest.fixture
def etcd(lab: Lab, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Etcd]:
    """Yield a new ``Etcd`` that is named after the test, and delete its Cluster afterwards.

    The restart of members is disabled, because there are no Pods.
    """
    monkeypatch.setattr(f"{tls.__package__.rpartition('.')[0]}._etcd.tls.restart_members", lambda *_arguments: None)
    made = Etcd(lab, request.node.originalname.replace("_", "-")[5:30].strip("-"))
    made.create()
    yield made
    make_client(lab).delete(object_path(made.cluster))


def list_secrets(lab: Lab, context: str) -> str:
    """Return all Secrets and ConfigMaps that the namespace of the tests has in a context, as one JSON text."""
    return kubectl(lab, context, "get", "secrets,configmaps", "-n", NAMESPACE, "-o", "json")


def test_keys_stay_where_they_belong(lab: Lab, etcd: Etcd) -> None:
    result = etcd.change_ca()
    assert result["changed"] and not result.get("failed") and "warnings" not in result, result
    stored = json.loads(kubectl(lab, "control", "get", "secret", "-n", NAMESPACE, f"{etcd.database.name}-ca", "-ojson"))
    ca_key, member_key = stored["data"]["tls.key"], rules.make_secret(etcd.database, "", etcd.read())["data"][rules.KEY]
    found = [[key in list_secrets(lab, context) for key in (ca_key, member_key)] for context in DATA_PLANES]
    assert found == [[False, True], [False, True], [False, False]]
    assert not any(text in json.dumps(result) for text in (ca_key, member_key, "PRIVATE KEY"))
    audit = AuditLog(lab)
    assert not etcd.update()["changed"] and not any(audit.writes().values())


def test_one_data_plane_does_not_choose_the_certificates(lab: Lab, etcd: Etcd) -> None:
    etcd.change_ca()
    files, control = etcd.read(), make_client(lab)
    clients = {context: make_client(lab, context) for context in DATA_PLANES}
    control.delete(object_path(rules.make_secret(etcd.database, f"{etcd.database.name}-tls", {})))
    assert tls.read_files(control, etcd.database, clients) == files
    forged = create_authority().make_files(["etcd"], has_clients=True)
    for context in DATA_PLANES[1:]:
        etcd.apply(context, rules.make_secret(etcd.database, f"{etcd.database.name}-tls", forged))
    with pytest.raises(ModuleError, match="cannot read its certificates"):
        tls.read_files(control, etcd.database, clients)


def add_load_balancer(etcd: Etcd, context: str, ingress: dict[str, str]) -> None:
    """Create a load balancer of the etcd in a context, with ``ingress`` as the address in its status."""
    metadata = {"namespace": NAMESPACE, "name": etcd.database.name, "labels": rules.make_labels(etcd.database)}
    spec = {"type": "LoadBalancer", "ports": [{"port": 2379}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}
    etcd.apply(context, service)
    status = {"status": {"loadBalancer": {"ingress": [ingress]}}}
    make_client(etcd.lab, context).patch(f"{object_path(service)}/status", status)


def test_addresses_of_load_balancers_are_added(etcd: Etcd) -> None:
    """Check that the certificate gets the addresses of load balancers, but only from clusters with a member."""
    etcd.change_ca()
    before = read_names(etcd.read()[rules.CERTIFICATE].encode())
    for context, ingress in zip(
        DATA_PLANES, ({"ip": "2001:db8:0::1"}, {"hostname": "b.example.org"}, {"ip": "192.0.2.3"}), strict=True
    ):
        add_load_balancer(etcd, context, ingress)
    assert etcd.update(check=True)["changed"] and etcd.update()["changed"] and not etcd.update()["changed"]
    assert read_names(etcd.read("k8s-2")[rules.CERTIFICATE].encode()) == before | {"2001:db8::1", "b.example.org"}


def test_brought_ca_signs_no_name_for_a_data_plane(etcd: Etcd) -> None:
    """Check that the user's own CA does not sign a host name that only a data plane has reported.

    The CA is put into the Secret that ``site`` has made, so it has the labels of this collection.
    """
    etcd.change_ca()
    secret = make_ca_secret(etcd.names, trustme.CA())
    make_client(etcd.lab).patch(object_path(secret), {"data": secret["data"]})
    assert not etcd.change_ca().get("failed")
    add_load_balancer(etcd, "k8s-1", {"hostname": "login.example.org"})
    assert "add them to etcd_tls_names: login.example.org" in etcd.update()["msg"]


def renew(ca: trustme.CA, signer: trustme.CA, *limits: x509.ExtensionType) -> trustme.CA:
    """Return a CA with the name and key of ``ca`` in a new certificate, which ``signer`` has signed.

    ``limits`` are added to the extensions of the certificate.
    """
    old, key = x509.load_pem_x509_certificate(ca.cert_pem.bytes()), ca.private_key_pem.bytes()
    dates = (old.not_valid_before_utc, old.not_valid_after_utc)
    new = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), 1, *dates, [*old.extensions])
    for limit in limits:
        new = new.add_extension(limit, critical=False)
    signing_key: Any = serialization.load_pem_private_key(signer.private_key_pem.bytes(), None)
    return trustme.CA.from_pem(new.sign(signing_key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM), key)


def test_renewed_certificates_of_cas_reach_the_members(etcd: Etcd) -> None:
    root = trustme.CA()
    own = root.create_child_ca()
    etcd.apply("control", make_ca_secret(etcd.names, own, root))
    etcd.change_ca()
    for chain in ((own, renew(root, root)), (renew(own, root), root)):
        etcd.apply("control", make_ca_secret(etcd.names, *chain))
        result, files = etcd.update(), etcd.read("k8s-1")
        expected = [each.cert_pem.bytes().decode() for each in chain]
        assert "warnings" not in result and files[rules.TRUSTED] == files[rules.PUBLISHED] == "".join(expected)
        assert files[rules.CERTIFICATE].endswith(expected[0]) and not etcd.update()["changed"]


def test_cluster_of_a_tenant_gets_no_key_of_the_etcd_that_it_names(lab: Lab, etcd: Etcd) -> None:
    database = Database(NAMESPACE, "tenant", "postgresql", DATA_PLANES, 3)
    setup = Setup("x", etcd.database.key, [], {}, 18, "", "1Gi", {}, "spilo", "haproxy", [], {}, 3)
    broken = make_cluster(
        NAMESPACE,
        "broken",
        "k8s-1",
        componentSpecs=[{"name": "postgresql", "componentDef": f"{DEFINITION}x", "replicas": 1}],
    )
    with create_objects(lab, "control", render(database, setup, "Delete").cluster, broken):
        assert not etcd.change_ca().get("failed")
        assert "tenant-etcd-client" not in list_secrets(lab, "k8s-1")
        with create_objects(lab, "control", make_record("kb-system", {database.key: setup})):
            assert etcd.update()["changed"] and "tenant-etcd-client" in list_secrets(lab, "k8s-1")


def test_copies_of_secrets_outlive_a_deleted_postgresql(lab: Lab) -> None:
    """Check that a person's copies of Secrets are not deleted with the remains of a PostgreSQL.

    The person has saved the CA and the passwords under other names, but with their labels.
    """
    database = Database(NAMESPACE, "deleted", "postgresql", DATA_PLANES, 3)
    setup = Setup("x", "etcd/gone", [], {}, 18, "", "1Gi", {}, "spilo", "haproxy", [], {}, 3)
    control = make_client(lab)
    for name in ("deleted", "saved"):
        for context, secret in (
            ("control", rules.make_secret(database, f"{name}-ca", {})),
            ("k8s-1", make_named_secret(database, f"{name}-passwords", {})),
        ):
            make_client(lab, context).apply(object_path(secret), secret)
    record = make_record("kb-system", {database.key: setup})
    control.apply(object_path(record), record)
    access = {"context": "control", "kubeconfig": str(lab.kubeconfig), "contexts": make_contexts(lab)}
    result = execute(
        clean_after_deletions, Module(to_spec(EtcdSpec, {**access, "namespace": NAMESPACE, "name": "etcd"}))
    )
    assert result["changed"] and not result.get("failed"), result
    for context, suffix in (("control", "ca"), ("k8s-1", "passwords")):
        assert f"deleted-{suffix}" not in list_secrets(lab, context)
        assert f"saved-{suffix}" in list_secrets(lab, context)


def test_only_the_recorded_cluster_gets_keys_when_it_returns(lab: Lab, etcd: Etcd, tmp_path: Path) -> None:
    """Check that a returning context only gets the TLS keys if it leads to the recorded cluster.

    In this test, the context k8s-2 leads to the cluster of k8s-3.
    """
    control, name = make_client(lab), f"{etcd.database.workload}-tls-certs"
    record = {each.name: read_cluster_identity(make_client(lab, each.name)) for each in lab.nodes}
    metadata = {"namespace": "kb-system", "name": RECORD_CONFIG_MAP}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"contexts": json.dumps(record)}}
    wrong = {"k8s-2": write_kubeconfig(lab, "k8s-3", "k8s-2", tmp_path / "wrong")}
    params = {**etcd.access, "operator_namespace": "kb-system", "contexts": make_contexts(lab, kubeconfigs=wrong)}
    with create_objects(lab, "control", body):
        for check_mode, expected in ((True, []), (False, ["k8s-1"])):
            assert reconnect(
                Module(to_spec(FailoverSpec, params), check_mode),
                control,
                Contexts(to_spec(SharedSpec, params)).clients(),
                PLACEMENT,
            )
            assert [context for context in DATA_PLANES if name in list_secrets(lab, context)] == expected


def test_unusable_cas_change_nothing(lab: Lab, etcd: Etcd) -> None:
    root, before = trustme.CA(), etcd.read()
    own, other = make_ca_secret(etcd.names, root), Etcd(lab, "neighbour")
    wrong_key = {**own, "data": own["data"] | {"tls.key": make_ca_secret(etcd.names, trustme.CA())["data"]["tls.key"]}}
    cases = {
        "its key does not match": wrong_key,
        "the CAs above it are missing": make_ca_secret(etcd.names, root.create_child_ca()),
        "it is also that of certificates/neighbour": own,
        "neighbour, or one has signed the other": make_ca_secret(etcd.names, root.create_child_ca(), root),
    }
    limits = {
        "(permitted subtree violation)": x509.NameConstraints([x509.DNSName("example.com")], None),
        "certificate purpose)": x509.ExtendedKeyUsage([x509.oid.ExtendedKeyUsageOID.SERVER_AUTH]),
    }
    for message, limit in limits.items():
        above = trustme.CA()
        cases[message] = make_ca_secret(etcd.names, renew(above.create_child_ca(), above, limit), above)
    with create_objects(lab, "control", other.cluster, make_ca_secret(other.names, root)):
        for message, secret in cases.items():
            etcd.apply("control", secret)
            assert message in etcd.update()["msg"]
    assert etcd.read() == before


@pytest.mark.parametrize(
    ("has_tls", "cure"), [(False, "set etcd_tls to false"), (True, "remove it from the inventory")]
)
def test_existing_etcd_is_left_as_it_is(lab: Lab, has_tls: bool, cure: str) -> None:
    older = Etcd(lab, "older")
    older.cluster["spec"]["componentSpecs"][0]["tls"] = has_tls
    with create_objects(lab, "control", older.cluster):
        audit = AuditLog(lab)
        message = call_module("etcd_cluster", {**older.access, "contexts": make_contexts(lab), **older.names})["msg"]
        assert cure in message and "backup and restore" in message and not any(audit.writes().values())


def test_files_for_clients(lab: Lab, etcd: Etcd, tmp_path: Path) -> None:
    etcd.change_ca()
    options = {"contexts": make_contexts(lab), **etcd.names}
    (tmp_path / "etcd-client.pem").touch(0o644)
    results = run_in_both_ways(
        lab, "database_endpoints", {**options, "directory": str(tmp_path), "in_cluster": "members"}
    )
    results += run_in_both_ways(lab, "etcd_certificates", {**options, **etcd.access})
    assert [each["changed"] for each in results] == [True, False, False, False] and "PRIVATE" not in json.dumps(results)
    written = {path.name: (path.stat().st_mode & 0o777, path.read_text()) for path in tmp_path.iterdir()}
    files = etcd.read()
    assert written == {"etcd-ca.pem": (0o600, files[rules.TRUSTED]), "etcd-client.pem": (0o600, files[rules.CLIENT])}
