# Private to this collection.
"""Create and check certificate authorities (CAs), and the certificates that they sign.

Private keys stay in Secrets and never appear in output.
"""

from __future__ import annotations

import datetime
import ipaddress
import re
import ssl
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from .errors import ModuleError

try:
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
    from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

    IMPORT_ERROR = ""
except ImportError as problem:  # require_cryptography reports this, and how to install the package
    IMPORT_ERROR = str(problem)


def get_seconds_left(pem: bytes, choose: Callable[[Sequence[float]], float] = min) -> float | None:
    """Return the seconds until the earliest expiry among these PEM certificates, or None if they cannot be read.

    The result is negative if that certificate has expired. ``choose`` gets the seconds of all certificates, and may
    select another one than the earliest.
    """
    try:
        ends = [certificate.not_valid_after_utc for certificate in x509.load_pem_x509_certificates(pem)]
    except NameError, AttributeError, ValueError:
        return None
    now = datetime.datetime.now(datetime.UTC)
    return choose([(end - now).total_seconds() for end in ends])


CA_DAYS = 3650
# A certificate or a token is renewed when this share of its life is left. With the second share, status fails.
RENEWAL_SHARE = 0.5
OVERDUE_SHARE = 0.25
_CLOCK_TOLERANCE = datetime.timedelta(days=1)  # the clocks of other clusters may be behind
_PEM = re.compile(r"-----BEGIN CERTIFICATE-----([A-Za-z0-9+/=\s]+)-----END CERTIFICATE-----")


@dataclass(frozen=True)
class CertificateSpec:
    """Describe a certificate that is to be signed."""

    secret: str  # the name of the Secret that holds the certificate
    common_name: str
    names: Sequence[str] = ()  # the DNS names and IP addresses of a server, and empty for a client
    is_client_too: bool = False  # whether a server may also use the certificate as a client

    @property
    def is_server(self) -> bool:
        """Return whether the certificate is for a server, which is the case if it has DNS names or addresses."""
        return bool(self.names)


def require_cryptography() -> None:
    """Raise ModuleError if the Python package cryptography cannot be imported."""
    if IMPORT_ERROR:
        raise ModuleError(
            f"certificates need the Python package cryptography where the task runs: {IMPORT_ERROR}. "
            "Install it for that Python, for example: pip install cryptography"
        )


def create_ca(common_name: str, days: int = CA_DAYS) -> dict[str, bytes]:
    """Create a self-signed CA, and return its certificate and key as PEM under ``ca.crt`` and ``ca.key``.

    The key is RSA, because every version of Cilium's certgen can sign with RSA.
    """
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    builder = _builder(name, name, key.public_key(), days)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    builder = builder.add_extension(_make_key_usage(authority=True), critical=True)
    builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    return {"ca.crt": _encode_certificate(builder.sign(key, hashes.SHA256())), "ca.key": _encode_private_key(key)}


def check_ca(certificate: bytes, key: bytes | None) -> dict[str, Any]:
    """Check that a PEM certificate is that of a usable CA, and that the private key belongs to it.

    Returns ``problem`` ("" if there is none), ``fingerprint`` (SHA-256) and ``left`` (seconds until the CA expires). An
    expired CA is not a ``problem``. ``key`` is None in a place where the CA does not sign.
    """
    result = {"problem": "", "fingerprint": "", "left": 0.0}
    try:
        parsed = x509.load_pem_x509_certificate(certificate)
    except ValueError:
        return {**result, "problem": "it contains no certificate"}
    result["fingerprint"] = parsed.fingerprint(hashes.SHA256()).hex()
    result["left"] = (parsed.not_valid_after_utc - _now()).total_seconds()
    return {**result, "problem": _find_ca_problem(parsed, key)}


def _find_ca_problem(certificate: Any, key: bytes | None) -> str:
    """Return why a parsed certificate and its optional key cannot serve as a CA, or "" if they can.

    A CA needs the extensions BasicConstraints and SubjectKeyIdentifier. The expiry is not checked.
    """
    try:
        if not certificate.extensions.get_extension_for_class(x509.BasicConstraints).value.ca:
            return "its certificate is not a CA certificate"
        certificate.extensions.get_extension_for_class(x509.SubjectKeyIdentifier)
    except x509.ExtensionNotFound as missing:
        return f"its certificate has no {missing.oid._name}"
    return "" if key is None else _find_key_problem(certificate, key)


def _find_key_problem(certificate: Any, key: bytes) -> str:
    """Return why a PEM key is not a usable private key of this certificate, or "" if it is."""
    try:
        private = serialization.load_pem_private_key(key, None)
    except ValueError, TypeError:
        return "it contains no readable private key"
    if not isinstance(private, (rsa.RSAPrivateKey, ec.EllipticCurvePrivateKey)):
        return "its key is neither RSA nor ECDSA"
    if _encode_public_key(private.public_key()) != _encode_public_key(certificate.public_key()):
        return "its key does not match its certificate"
    return ""


def sign_certificate(ca: dict[str, bytes], spec: CertificateSpec, days: int, own_key: bytes = b"") -> dict[str, bytes]:
    """Issue a certificate that is valid for ``days``, and return ``tls.crt``, ``tls.key`` and ``ca.crt`` as PEM.

    ``ca`` has ``ca.crt`` and ``ca.key``. The certificate is for the private key ``own_key``, or by default for a new
    ECDSA key.
    """
    issuer = x509.load_pem_x509_certificate(ca["ca.crt"])
    signer: Any = serialization.load_pem_private_key(ca["ca.key"], None)
    key: Any = serialization.load_pem_private_key(own_key, None) if own_key else ec.generate_private_key(ec.SECP256R1())
    kind = NameOID.COMMON_NAME if spec.common_name else NameOID.ORGANIZATIONAL_UNIT_NAME
    subject = x509.Name([x509.NameAttribute(kind, spec.common_name or "clients")])
    builder = _builder(subject, issuer.subject, key.public_key(), days)
    builder = builder.add_extension(_make_key_usage(authority=False), critical=True)
    purposes = [ExtendedKeyUsageOID.SERVER_AUTH] if spec.is_server else []
    purposes += [ExtendedKeyUsageOID.CLIENT_AUTH] if spec.is_client_too or not spec.is_server else []
    builder = builder.add_extension(x509.ExtendedKeyUsage(purposes), critical=False)
    if spec.is_server:
        names = [_make_general_name(name) for name in spec.names]
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    identifier = issuer.extensions.get_extension_for_class(x509.SubjectKeyIdentifier).value
    own = x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier)
    certificate = builder.add_extension(own, critical=False).sign(signer, hashes.SHA256())
    return {"tls.crt": _encode_certificate(certificate), "tls.key": _encode_private_key(key), "ca.crt": ca["ca.crt"]}


def find_renewal_reason(
    files: dict[str, bytes], ca_certificate: bytes, spec: CertificateSpec, min_seconds_left: float
) -> str:
    """Return why an existing certificate must be replaced, or "" if it can stay.

    ``files`` is the data of its Secret. The certificate can stay if this CA has signed it and is in the Secret, if it
    matches its key and has the names of ``spec``, and if it is valid for at least ``min_seconds_left``.
    """
    try:
        certificate = x509.load_pem_x509_certificate(files["tls.crt"])
        key: Any = serialization.load_pem_private_key(files["tls.key"], None)
    except KeyError, ValueError, TypeError:
        return "it is missing or cannot be read"
    reasons = {
        "another CA signed it": not is_signed_by(files["tls.crt"], ca_certificate),
        "its Secret has another CA": files.get("ca.crt", b"").strip() != ca_certificate.strip(),
        "its key does not match": _encode_public_key(key.public_key()) != _encode_public_key(certificate.public_key()),
        "it has other names": (_get_common_name(certificate), _get_names(certificate))
        != (spec.common_name, {*spec.names}),
        "it expires soon": (certificate.not_valid_after_utc - _now()).total_seconds() < min_seconds_left,
    }
    return next((reason for reason, applies in reasons.items() if applies), "")


def is_signed_by(certificate: bytes, ca_certificate: bytes, *, or_same_key: bool = False) -> bool:
    """Return whether this CA has directly issued a certificate, and False if either PEM text is invalid.

    With ``or_same_key``, a certificate that has the same public key as the CA is accepted too.
    """
    try:
        own, issuer = map(x509.load_pem_x509_certificate, (certificate, ca_certificate))
        if not (or_same_key and own.public_key() == issuer.public_key()):
            own.verify_directly_issued_by(issuer)
    except InvalidSignature, ValueError, TypeError:
        return False
    return True


def is_root(certificate: bytes) -> bool:
    """Return whether a PEM certificate names itself as its issuer.

    As in OpenSSL, the signature is ignored, because it may use SHA-1. Raises ValueError if the certificate is invalid.
    """
    loaded = x509.load_pem_x509_certificate(certificate)
    return loaded.issuer == loaded.subject


def select_chain(text: str) -> str:
    """Return as one PEM text the first certificate in ``text``, followed by those that lead from it to its root.

    All other certificates are left out, because companies hand out files with several roots, in any order. The chain
    ends early if an issuer is missing, and is "" if ``text`` has no certificate.
    """
    rest = split_certificates(text)
    chain = rest[:1]
    rest = rest[1:]
    while issuer := next((each for each in rest if is_signed_by(chain[-1].encode(), each.encode())), ""):
        chain.append(issuer)
        rest.remove(issuer)
    return "".join(chain)


def find_handshake_problem(certificates_and_key: str, trusted: str) -> str:
    """Try a TLS handshake in memory, and return why OpenSSL refuses this certificate, or "" if it is accepted.

    Both the server and the client present ``certificates_and_key``, and trust the CAs in ``trusted``. Both texts are
    PEM. Host names are not checked.
    """
    connections = []
    pipes = [ssl.MemoryBIO(), ssl.MemoryBIO()]
    try:
        for protocol in (ssl.PROTOCOL_TLS_CLIENT, ssl.PROTOCOL_TLS_SERVER):
            context = ssl.SSLContext(protocol)
            context.check_hostname, context.verify_mode = False, ssl.CERT_REQUIRED
            context.load_verify_locations(cadata=trusted)
            with tempfile.NamedTemporaryFile("w") as file:  # Python only reads keys from files
                file.write(certificates_and_key)
                file.flush()
                context.load_cert_chain(file.name)
            connections.append(context.wrap_bio(pipes[0], pipes[1], server_side=protocol == ssl.PROTOCOL_TLS_SERVER))
            pipes.reverse()
        for connection in 3 * connections:
            with suppress(ssl.SSLWantReadError):
                connection.do_handshake()
    except ssl.SSLError as problem:
        return str(getattr(problem, "verify_message", None) or problem.reason)
    return ""


def split_certificates(text: str) -> list[str]:
    """Return each certificate in a text as well-formed PEM, even if blanks have replaced its line breaks.

    Keys and everything else are left out.
    """
    bodies = ["".join(body.split()) for body in _PEM.findall(text)]
    lines = ["".join(f"{body[start : start + 64]}\n" for start in range(0, len(body), 64)) for body in bodies]
    return [f"-----BEGIN CERTIFICATE-----\n{each}-----END CERTIFICATE-----\n" for each in lines]


def join_certificates(*texts: str) -> str:
    """Join the certificates in these texts into one PEM text, in their order and without duplicates."""
    return "".join(dict.fromkeys(split_certificates("".join(texts))))


def find_first_expiry(text: str) -> float:
    """Return the earliest expiry among the certificates in a PEM text, in seconds since the epoch.

    The result is 0 if the text has no certificates, or if they cannot be read.
    """
    with suppress(NameError, ValueError):
        found = x509.load_pem_x509_certificates(join_certificates(text).encode())
        return min(each.not_valid_after_utc.timestamp() for each in found)
    return 0.0


def find_overdue_time(text: str, prefix: str = "") -> float:
    """Return the earliest time at which a certificate in a PEM text has only a quarter of its life left.

    The time is in seconds since the epoch. Only certificates whose common name begins with ``prefix`` count. The result
    is 0 if there are none that can be read.
    """
    with suppress(NameError, ValueError):
        found = x509.load_pem_x509_certificates(join_certificates(text).encode())
        terms = [
            (each.not_valid_before_utc, each.not_valid_after_utc)
            for each in found
            if _get_common_name(each).startswith(prefix)
        ]
        return min((end - OVERDUE_SHARE * (end - begin)).timestamp() for begin, end in terms)
    return 0.0


def read_names(certificate: bytes) -> set[str]:
    """Return the DNS names and IP addresses of a PEM certificate, or raise ValueError if it is invalid."""
    return _get_names(x509.load_pem_x509_certificate(certificate))


def read_common_name(certificate: bytes) -> str:
    """Return the common name of a PEM certificate, or "" if it has none.

    Raises ValueError if the certificate is invalid.
    """
    return _get_common_name(x509.load_pem_x509_certificate(certificate))


def normalize_name(text: str) -> str:
    """Return a host name or an IP address in canonical form, to compare it with the result of ``read_names``.

    A name gets lower case and loses a final dot, and an IPv6 address gets its shortest form.
    """
    return str(_make_general_name(text.lower().rstrip(".")).value)


def get_days_left(certificate: bytes) -> float | None:
    """Return the days until the first certificate in a PEM text expires, or None if it cannot be parsed.

    The result has a fraction, and is negative after the expiry.
    """
    try:
        return (x509.load_pem_x509_certificate(certificate).not_valid_after_utc - _now()).total_seconds() / 86400
    except NameError, ValueError:
        return None


def get_fingerprint(certificate: bytes) -> str:
    """Return the SHA-256 of a PEM certificate in hexadecimal, or "" if the certificate cannot be parsed."""
    try:
        return x509.load_pem_x509_certificate(certificate).fingerprint(hashes.SHA256()).hex()
    except NameError, ValueError:
        return ""


def _now() -> datetime.datetime:
    """Return the current time in UTC."""
    return datetime.datetime.now(datetime.UTC)


def _builder(subject: Any, issuer: Any, key: Any, days: int) -> Any:
    """Return a builder for a certificate with this public key that is valid from yesterday until ``days`` from now."""
    now = _now()
    builder = x509.CertificateBuilder().subject_name(subject).issuer_name(issuer).public_key(key)
    builder = builder.serial_number(x509.random_serial_number()).not_valid_before(now - _CLOCK_TOLERANCE)
    return builder.not_valid_after(now + datetime.timedelta(days=days))


def _make_key_usage(*, authority: bool) -> Any:
    """Return the extension KeyUsage for a CA, or for the certificate of a server or client."""
    return x509.KeyUsage(
        digital_signature=True,
        key_encipherment=not authority,
        key_cert_sign=authority,
        crl_sign=authority,
        content_commitment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def _make_general_name(text: str) -> Any:
    """Return a text as a subject alternative name: an IP address if it is one, and otherwise a DNS name."""
    try:
        return x509.IPAddress(ipaddress.ip_address(text))
    except ValueError:
        return x509.DNSName(text)


def _get_names(certificate: Any) -> set[str]:
    """Return the DNS names and IP addresses among the subject alternative names of a parsed certificate."""
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        return set()
    return {*names.get_values_for_type(x509.DNSName), *map(str, names.get_values_for_type(x509.IPAddress))}


def _get_common_name(certificate: Any) -> str:
    """Return the common name in the subject of a parsed certificate, or "" if it has none."""
    attributes = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(attributes[0].value) if attributes else ""


def _encode_public_key(key: Any) -> bytes:
    """Return a public key as DER, so that two keys can be compared."""
    kind = serialization.Encoding.DER
    form = serialization.PublicFormat.SubjectPublicKeyInfo
    return bytes(key.public_bytes(kind, form))


def _encode_certificate(certificate: Any) -> bytes:
    """Return a parsed certificate as PEM."""
    return bytes(certificate.public_bytes(serialization.Encoding.PEM))


def _encode_private_key(key: Any) -> bytes:
    """Return a private key as unencrypted PEM in OpenSSL's traditional format."""
    form = serialization.PrivateFormat.TraditionalOpenSSL
    clear = serialization.NoEncryption()
    return bytes(key.private_bytes(serialization.Encoding.PEM, form, clear))
