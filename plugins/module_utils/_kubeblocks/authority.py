# Private to this collection.
"""Create, read and check the CA of a database, and issue certificates with it.

The private key of the CA is kept only in the control plane.
"""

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
    """Hold the certificates and the private key of a database's CA as PEM, and issue certificates with them."""

    chain: str  # the certificate of the CA, followed by those of the CAs above it
    key: str = field(repr=False)

    @property
    def certificate(self) -> str:
        """Return the certificate of the CA itself, without the CAs above it."""
        return split_certificates(self.chain)[0]

    @property
    def intermediates(self) -> list[str]:
        """Return the certificates of the chain without the root. The list is empty if this CA is the root."""
        return split_certificates(self.chain)[:-1]

    @property
    def is_own(self) -> bool:
        """Return whether this collection has created the CA, according to its common name.

        The labels of its Secret do not show that, because they stay when people put another CA into the Secret.
        """
        return certificates.read_common_name(self.certificate.encode()).startswith(_OWN_NAME)

    @property
    def risk(self) -> str:
        """Return the id of the risk that a person accepts to let a database change to this CA."""
        return rules.get_ca_risk(certificates.get_fingerprint(self.certificate.encode()))

    def is_under(self, other: Authority) -> bool:
        """Return whether certificates that this CA signs would also be valid for somebody who trusts ``other``.

        That is so if ``other`` has signed this CA or a CA above it, or has the same key as one of them.
        """
        above = other.certificate.encode()
        return any(
            certificates.is_signed_by(each.encode(), above, or_same_key=True) for each in split_certificates(self.chain)
        )

    def has_signed(self, files: Files) -> bool:
        """Return whether this CA has signed the members' certificate in these TLS files."""
        return certificates.is_signed_by(files[CERTIFICATE].encode(), self.certificate.encode())

    def issue(self, names: Collection[str], *, has_clients: bool) -> dict[str, str]:
        """Sign a new certificate with a new key for the members, and return the files CERTIFICATE and KEY.

        ``names`` are the host names and addresses in the certificate. ``has_clients`` says that clients and members
        must show certificates when they connect, as in etcd. Then the result also has the file CLIENT, and KEY also
        holds a certificate without names.
        """
        certificate, key = self._sign(CertificateSpec("", MEMBER_NAME, sorted(names), is_client_too=True))
        if not has_clients:
            return {CERTIFICATE: certificate, KEY: key}
        # etcd compares the names in the certificate of a peer with its address, which NAT hides. So a member shows the
        # others a certificate without names. The addon mounts only three files, so that one is in the file of the key.
        nameless = self._sign(CertificateSpec("", MEMBER_NAME), key)[0]
        # The client certificate has no common name, because etcd's gateway would refuse it when authentication is on.
        return {CERTIFICATE: certificate, KEY: key + nameless, CLIENT: "".join(self._sign(CertificateSpec("", "")))}

    def _sign(self, spec: CertificateSpec, key: str = "") -> tuple[str, str]:
        """Sign a certificate for ``spec`` with this CA, and return the certificate and its private key as PEM.

        The intermediate CAs follow the certificate. A new key is generated unless ``key`` has one.
        """
        own = {"ca.crt": self.certificate.encode(), "ca.key": self.key.encode()}
        signed = certificates.sign_certificate(own, spec, rules.DAYS, key.encode())
        return "".join([signed["tls.crt"].decode(), *self.intermediates]), signed["tls.key"].decode()

    def trust(self, files: Files) -> dict[str, str]:
        """Return the files SIGNERS, TRUSTED and PUBLISHED, with this CA added to the CAs that ``files`` trust.

        SIGNERS gets only its certificate, and the other two get its whole chain. With empty ``files``, only this CA is
        trusted.
        """
        trusted = join_certificates(files.get(TRUSTED, ""), self.chain)
        signers = join_certificates(files.get(SIGNERS, ""), self.certificate)
        return {SIGNERS: signers, TRUSTED: trusted, PUBLISHED: trusted}

    def make_files(self, names: Collection[str], *, has_clients: bool) -> dict[str, str]:
        """Return all TLS files of a new database: new certificates for these names, and trust in this CA only.

        The result maps names of files to their text. ``has_clients`` adds the certificate for clients, as an etcd needs
        it.
        """
        return {**self.trust({}), **self.issue(names, has_clients=has_clients), PENDING: ""}


def create_authority() -> Authority:
    """Generate a new self-signed CA with a random common name, without saving it."""
    certificates.require_cryptography()
    made = certificates.create_ca(_OWN_NAME + secrets.token_hex(4))
    return Authority(made["ca.crt"].decode(), made["ca.key"].decode())


def save_authority(control: Client, database: Database, authority: Authority) -> None:
    """Create the Secret ``NAME-ca`` with the CA of a database in the control plane.

    An existing Secret is never replaced. Raises ApiError, also if the Secret exists.
    """
    data = {"tls.crt": authority.chain, "tls.key": authority.key}
    secret = rules.make_secret(database, rules.get_ca_name(database.name), data) | {"type": "kubernetes.io/tls"}
    control.create(collection_path("v1", "Secret", database.namespace), secret)


def read_authority(control: Client, database: Database) -> Authority | None:
    """Return the CA of a database from its Secret in the control plane, or None if there is no such Secret.

    Raises ApiError, and ModuleError if the CA cannot be used, for example because it has expired.
    """
    certificates.require_cryptography()
    authority = _read_unchecked(control, database)
    if authority and (problem := _find_problem(authority)):
        raise _refuse(control, database, problem)
    return authority


def _read_unchecked(control: Client, database: Database) -> Authority | None:
    """Return the CA in a database's Secret without checking it, or None if the Secret does not exist."""
    secret = control.get(object_path(rules.make_secret(database, rules.get_ca_name(database.name), {})))
    data = decode_secret(secret)
    chain = certificates.select_chain(join_certificates(data.get("tls.crt", ""), data.get("ca.crt", "")))
    return Authority(chain, data.get("tls.key", "")) if secret else None


def _find_problem(authority: Authority) -> str:
    """Return why a CA cannot be used, such as an incomplete chain, or "" if it can."""
    chain = authority.chain.encode()
    if problem := certificates.check_ca(chain, authority.key.encode())["problem"]:
        return str(problem)
    if not certificates.is_root(split_certificates(authority.chain)[-1].encode()):
        return "the CAs above it are missing in its ca.crt, or one has signed another with SHA-1"
    return "" if (certificates.get_seconds_left(chain) or 0) > 0 else "it has expired"


def require_usable(control: Client, database: Database, authority: Authority, names: Collection[str]) -> None:
    """Raise ModuleError if certificates of this CA would not work, or would also open another database.

    A certificate with these ``names`` is tried in a TLS handshake. Then the CA is compared with the CAs of all other
    Clusters in the control plane: neither may be the same as the other, or have signed the other. Also raises ApiError.
    """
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
    """Return the error that says why the Secret with the CA of a database cannot be used."""
    return ModuleError(
        f"{control.context}: cannot use Secret {database.namespace}/{rules.get_ca_name(database.name)} as the CA of "
        f"{database.key}: {problem}. Put a CA into its tls.crt and tls.key, or delete it, and site makes one."
    )
