# Private to this collection.
"""The CA of a database, and the files that it makes. Its key is only in the control plane."""

from __future__ import annotations

import secrets
from collections.abc import Collection
from dataclasses import dataclass, field

from .._kube import certificates
from .._kube.certificates import CertificateSpec, join_certificates, split_certificates
from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.objects import collection_path, decode_secret, object_path
from .._kube.ownership import is_own_object
from .clusters import list_clusters
from .rules import tls as rules
from .rules.database import Database
from .rules.tls import CERTIFICATE, CLIENT, KEY, MEMBER_NAME, PENDING, PUBLISHED, SIGNERS, TRUSTED, Files


@dataclass(frozen=True)
class Authority:
    """``chain``: its certificate, and those above it. ``is_own``: whether this collection has made it."""

    chain: str
    key: str = field(repr=False)
    is_own: bool = True

    @property
    def certificate(self) -> str:
        return split_certificates(self.chain)[0]

    @property
    def risk(self) -> str:
        return rules.get_ca_risk(certificates.get_fingerprint(self.certificate.encode()))

    def has_signed(self, files: Files) -> bool:
        return certificates.is_signed_by(files[CERTIFICATE].encode(), self.certificate.encode())

    def issue(self, names: Collection[str], *, has_clients: bool) -> dict[str, str]:
        """New certificates with new keys. ``has_clients``: whether clients and members must show theirs, as in etcd."""
        certificate, key = self._sign(CertificateSpec("", MEMBER_NAME, sorted(names), is_client_too=True))
        if not has_clients:
            return {CERTIFICATE: certificate, KEY: key}
        # etcd compares the names in the certificate of a peer with its address, which NAT hides. So a member shows one
        # without names to the others. The addon only mounts three files, so it is in that of its key.
        nameless = self._sign(CertificateSpec("", MEMBER_NAME), key)[0]
        # With a common name, etcd's gateway would refuse it when authentication is on.
        return {CERTIFICATE: certificate, KEY: key + nameless, CLIENT: "".join(self._sign(CertificateSpec("", "")))}

    def _sign(self, spec: CertificateSpec, key: str = "") -> tuple[str, str]:
        own = {"ca.crt": self.certificate.encode(), "ca.key": self.key.encode()}
        signed = certificates.sign_certificate(own, spec, rules.DAYS, key.encode())
        between = split_certificates(self.chain)[:-1]
        return "".join([signed["tls.crt"].decode(), *between]), signed["tls.key"].decode()

    def trust(self, files: Files) -> dict[str, str]:
        """Besides what these files trust."""
        trusted = join_certificates(files.get(TRUSTED, ""), self.chain)
        signers = join_certificates(files.get(SIGNERS, ""), self.certificate)
        return {SIGNERS: signers, TRUSTED: trusted, PUBLISHED: trusted}

    def make_files(self, names: Collection[str], *, has_clients: bool) -> dict[str, str]:
        return {**self.trust({}), **self.issue(names, has_clients=has_clients), PENDING: ""}


def create_authority() -> Authority:
    certificates.require_cryptography()
    made = certificates.create_ca(f"kubeblocks.multicluster {secrets.token_hex(4)}")
    return Authority(made["ca.crt"].decode(), made["ca.key"].decode())


def save_authority(control: Client, database: Database, authority: Authority) -> None:
    """It never replaces one. Raises ApiError."""
    data = {"tls.crt": authority.chain, "tls.key": authority.key}
    secret = rules.make_secret(database, rules.get_ca_name(database.name), data) | {"type": "kubernetes.io/tls"}
    control.create(collection_path("v1", "Secret", database.namespace), secret)


def read_authority(control: Client, database: Database) -> Authority | None:
    """None if the control plane has none. Raises ModuleError if it cannot be used."""
    certificates.require_cryptography()
    secret = control.get(object_path(rules.make_secret(database, rules.get_ca_name(database.name), {})))
    if secret is None:
        return None
    data = decode_secret(secret)
    chain, key = join_certificates(data.get("tls.crt", ""), data.get("ca.crt", "")), data.get("tls.key", "")
    checked = certificates.check_ca(chain.encode(), key.encode())
    if problem := checked["problem"] or _find_chain_problem(chain):
        raise _refuse(control, database, problem)
    return Authority(chain, key, is_own_object(secret))


def _find_chain_problem(chain: str) -> str:
    parts = [each.encode() for each in split_certificates(chain)]
    if not all(map(certificates.is_signed_by, parts, [*parts[1:], parts[-1]])):
        return "the CAs above it are missing in its ca.crt"
    return "" if (certificates.get_seconds_left(chain.encode()) or 0) > 0 else "it has expired"


def require_unshared(control: Client, database: Database, authority: Authority) -> None:
    """Raises ModuleError if another database has this CA, because its certificates would open this one."""
    for key in list_clusters(control).keys() - {database.key} if not authority.is_own else ():
        namespace, _slash, name = key.partition("/")
        path = f"{collection_path('v1', 'Secret', namespace)}/{rules.get_ca_name(name)}"
        other = decode_secret(control.get(path)).get("tls.crt", "")
        if certificates.is_signed_by(other.encode(), authority.certificate.encode(), or_same_key=True):
            raise _refuse(control, database, f"it is also that of {key}, or has signed it. Each needs its own")


def _refuse(control: Client, database: Database, problem: str) -> ModuleError:
    return ModuleError(
        f"{control.context}: cannot use Secret {database.namespace}/{rules.get_ca_name(database.name)} as the CA of "
        f"{database.key}: {problem}. Put a CA into its tls.crt and tls.key, or delete it, and site makes one."
    )
