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
from .clusters import list_clusters
from .rules import tls as rules
from .rules.database import Database
from .rules.tls import CERTIFICATE, CLIENT, KEY, MEMBER_NAME, PENDING, PUBLISHED, SIGNERS, TRUSTED, Files

_OWN_NAME = f"{rules.OWN_PREFIX} "


@dataclass(frozen=True)
class Authority:
    """``chain``: its certificate, and those above it."""

    chain: str
    key: str = field(repr=False)

    @property
    def certificate(self) -> str:
        return split_certificates(self.chain)[0]

    @property
    def intermediates(self) -> list[str]:
        return split_certificates(self.chain)[:-1]

    @property
    def is_own(self) -> bool:
        """Whether this collection has made it. The labels of its Secret stay when people put another one into it."""
        return certificates.read_common_name(self.certificate.encode()).startswith(_OWN_NAME)

    @property
    def risk(self) -> str:
        return rules.get_ca_risk(certificates.get_fingerprint(self.certificate.encode()))

    def is_under(self, other: Authority) -> bool:
        """Whether what this one signs passes as signed by the other."""
        above = other.certificate.encode()
        return any(
            certificates.is_signed_by(each.encode(), above, or_same_key=True) for each in split_certificates(self.chain)
        )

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
        return "".join([signed["tls.crt"].decode(), *self.intermediates]), signed["tls.key"].decode()

    def trust(self, files: Files) -> dict[str, str]:
        """Besides what these files trust."""
        trusted = join_certificates(files.get(TRUSTED, ""), self.chain)
        signers = join_certificates(files.get(SIGNERS, ""), self.certificate)
        return {SIGNERS: signers, TRUSTED: trusted, PUBLISHED: trusted}

    def make_files(self, names: Collection[str], *, has_clients: bool) -> dict[str, str]:
        return {**self.trust({}), **self.issue(names, has_clients=has_clients), PENDING: ""}


def create_authority() -> Authority:
    certificates.require_cryptography()
    made = certificates.create_ca(_OWN_NAME + secrets.token_hex(4))
    return Authority(made["ca.crt"].decode(), made["ca.key"].decode())


def save_authority(control: Client, database: Database, authority: Authority) -> None:
    """It never replaces one. Raises ApiError."""
    data = {"tls.crt": authority.chain, "tls.key": authority.key}
    secret = rules.make_secret(database, rules.get_ca_name(database.name), data) | {"type": "kubernetes.io/tls"}
    control.create(collection_path("v1", "Secret", database.namespace), secret)


def read_authority(control: Client, database: Database) -> Authority | None:
    """None if the control plane has none. Raises ModuleError if it cannot be used."""
    certificates.require_cryptography()
    authority = _read_unchecked(control, database)
    if authority and (problem := _find_problem(authority)):
        raise _refuse(control, database, problem)
    return authority


def _read_unchecked(control: Client, database: Database) -> Authority | None:
    secret = control.get(object_path(rules.make_secret(database, rules.get_ca_name(database.name), {})))
    data = decode_secret(secret)
    chain = certificates.select_chain(join_certificates(data.get("tls.crt", ""), data.get("ca.crt", "")))
    return Authority(chain, data.get("tls.key", "")) if secret else None


def _find_problem(authority: Authority) -> str:
    chain = authority.chain.encode()
    if problem := certificates.check_ca(chain, authority.key.encode())["problem"]:
        return str(problem)
    if not certificates.is_root(split_certificates(authority.chain)[-1].encode()):
        return "the CAs above it are missing in its ca.crt, or one has signed another with SHA-1"
    return "" if (certificates.get_seconds_left(chain) or 0) > 0 else "it has expired"


def require_usable(control: Client, database: Database, authority: Authority, names: Collection[str]) -> None:
    """Raises ModuleError if its certificates with these names would not work, or those of one database would open
    another."""
    trial = authority.issue(names, has_clients=False)
    if problem := certificates.find_handshake_problem(trial[CERTIFICATE] + trial[KEY], authority.chain):
        raise _refuse(control, database, f"what it signs for a member is refused ({problem})")
    for key in sorted(list_clusters(control).keys() - {database.key}):
        namespace, _slash, name = key.partition("/")
        other = _read_unchecked(control, Database(namespace, name, ""))
        if other and not _find_problem(other) and (other.is_under(authority) or authority.is_under(other)):
            raise _refuse(
                control, database, f"it is also that of {key}, or one has signed the other. Each needs its own"
            )


def _refuse(control: Client, database: Database, problem: str) -> ModuleError:
    return ModuleError(
        f"{control.context}: cannot use Secret {database.namespace}/{rules.get_ca_name(database.name)} as the CA of "
        f"{database.key}: {problem}. Put a CA into its tls.crt and tls.key, or delete it, and site makes one."
    )
