# Private to this collection.
"""Describe the certificates of a database and their copies, and decide the next step of a renewal.

Each database has a CA of its own, because etcd lets in whatever its CA has signed, and cannot tell its clients apart.
The functions are pure.
"""

from __future__ import annotations

import base64
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kube.ownership import OWN_LABELS
from .database import Database
from .services import DATABASE_LABEL

Files = Mapping[str, str]  # the data of the Secret NAME-tls, with these keys:
CERTIFICATE, KEY = "cert.pem", "key.pem"  # all members share this certificate and this key
CLIENT = "client.pem"  # certificate and key for the clients of an etcd
SIGNERS = "signers.pem"  # the certificate of the CA, and during a change of the CA also that of the earlier CA
TRUSTED = "ca.pem"  # the signers together with the CAs above them, which OpenSSL needs
PUBLISHED = "published.pem"  # the trusted CAs for clients, who get a new CA before anybody uses it
PENDING = "pending"  # empty, or what the running programs may not have yet:
NEW_FILES, NEW_TRUST, ALL_NEW = "files", "trust", "all"  # after ALL_NEW, their old files no longer work

OWN_PREFIX = "kubeblocks.multicluster"  # begins the common names of our CAs and members
MEMBER_NAME = f"{OWN_PREFIX}/member"  # the common name that only members have
# The lifetime of a certificate, the days left when it is renewed, and the days left when a run fails that cannot renew.
DAYS = 730
RENEWAL_DAYS = 365
WARNING_DAYS = 30
REPLACE = "replace its certificates"
LOAD = "let its programs load the new files"
ISSUE = "renew its certificates"
TRUST = "let it trust the new CA too"
DISTRUST = "end its trust in the earlier CA"


@dataclass(frozen=True)
class Facts:
    """Hold the facts about the certificates and the CA of a database that decide the next step of a renewal."""

    is_signer: bool  # the present CA has signed the certificates
    is_trusted: bool  # the present CA is among SIGNERS
    trusts_others: bool  # another CA is trusted too, or an earlier certificate of this CA or of a CA above it
    is_accepted: bool  # a person has confirmed that the clients have the present CA
    is_outdated: bool  # a name is missing, the chain of CAs has changed, or the renewal is due
    is_expired: bool
    is_pending: bool  # the running programs may not have loaded the files yet
    has_marked: bool  # a member that uses the files is in a marked cluster


def choose_step(facts: Facts) -> str:
    """Return the next step in the renewal of certificates or the change of a CA, or "" if none is possible or due.

    Expired certificates come first (REPLACE), then files that the programs have not loaded (LOAD), then outdated
    certificates (ISSUE). A change of the CA takes the steps TRUST, ISSUE and DISTRUST, and does not advance while a
    cluster is marked. A new CA is only used once a person has accepted it.

    Programs with the files from before and after a step work together, unless the certificates have expired.
    """
    may_sign = facts.is_signer or facts.is_accepted
    if facts.is_expired and may_sign:
        return REPLACE
    if facts.is_pending:
        return LOAD
    if facts.is_signer and facts.is_outdated:
        return ISSUE
    if facts.has_marked or not may_sign:
        return ""
    if facts.is_signer:
        return DISTRUST if facts.trusts_others else ""
    return ISSUE if facts.is_trusted else TRUST


def find_pending(step: str, before: Files, after: Files) -> str:
    """Return what the running programs must still load after a step has changed the TLS files.

    The result is the new value of PENDING. It is NEW_FILES if the trusted CAs are the same and no earlier change of
    them is pending. Otherwise it is ALL_NEW after the step REPLACE, and NEW_TRUST after any other step.
    """
    has_same_trust = all(before[name] == after[name] for name in (SIGNERS, TRUSTED))
    if has_same_trust and before[PENDING] in ("", NEW_FILES):
        return NEW_FILES
    return ALL_NEW if step == REPLACE else NEW_TRUST


@dataclass(frozen=True)
class Reader:
    """Describe a container that mounts the files of a Secret, and how to find its Pods."""

    container: str
    labels: Mapping[str, str]  # the labels of its Pods
    prefix: str = ""  # how the names of its Pods begin; empty if the Pods are the members
    check: Sequence[str] = ()  # a command that fails until its programs use the mounted files


@dataclass(frozen=True)
class Copy:
    """Describe a Secret that holds files of one database, and that exists beside each member of a database.

    The two databases can differ: the members of a PostgreSQL also mount TLS files of their coordinator.
    """

    source: str  # the database that the files belong to, as namespace/name
    database: Database  # the database whose Pods mount the Secret
    name: str  # the name of the Secret
    keys: Mapping[str, str]  # key in this Secret → key in the files of the source
    folder: str  # where the readers mount the Secret
    readers: Sequence[Reader]

    def select(self, files: Files) -> dict[str, str]:
        """Return those files of the source that the readers mount, under the keys that they have in this Secret."""
        return {key: files[name] for key, name in self.keys.items()}

    def make_secret(self, files: Files) -> dict[str, Any]:
        """Return the manifest of this Secret with the selected files, or with all files if it is ``NAME-tls``."""
        is_whole = self.name == get_files_name(self.database.name)
        return make_secret(self.database, self.name, files if is_whole else self.select(files))


def get_ca_name(name: str) -> str:
    """Return ``NAME-ca``, the name of the Secret with the CA of the database ``name`` in the control plane.

    The ConfigMap that gives clients the CA in each data plane has the same name.
    """
    return f"{name}-ca"


def get_files_name(name: str) -> str:
    """Return the name of the Secret that holds all TLS files of a database, such as ``db-tls``."""
    return f"{name}-tls"


def get_client_file_name(engine: str, file: str) -> str:
    """Return the name under which the playbook endpoints writes a TLS file, such as ``etcd-ca.pem``.

    ``file`` is TRUSTED or CLIENT.
    """
    return f"{engine}-{file}"


def get_ca_risk(fingerprint: str) -> str:
    """Return the id of the risk that a person accepts to let a database change to the CA with this fingerprint.

    The id is ``tls.new_ca=`` and the first 16 characters of the fingerprint.
    """
    return f"tls.new_ca={fingerprint[:16]}"


def make_labels(database: Database) -> dict[str, str]:
    """Return the labels that show that an object belongs to this collection and to this database."""
    return {**OWN_LABELS, DATABASE_LABEL: database.workload}


def make_secret(database: Database, name: str, files: Files) -> dict[str, Any]:
    """Return the manifest of a Secret with these files, in the namespace and with the labels of a database."""
    metadata = {"namespace": database.namespace, "name": name, "labels": make_labels(database)}
    data = {key: base64.b64encode(text.encode()).decode() for key, text in files.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}


def make_objects(database: Database, copies: Iterable[Copy], files: Files, context: str) -> list[dict[str, Any]]:
    """Return the ConfigMap and the Secrets with the TLS files of a database that one data plane must have.

    Each data plane gets the ConfigMap with the CAs for clients, but only a data plane with a member gets a private key.
    A data plane with a member of ``database`` gets all files, so that a new control plane finds them there. Each of the
    ``copies`` goes where its own database has a member.
    """
    metadata = {"namespace": database.namespace, "name": get_ca_name(database.name), "labels": make_labels(database)}
    for_clients = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {TRUSTED: files[PUBLISHED]}}
    whole = [make_secret(database, get_files_name(database.name), files)] if database.members_in(context) else []
    mounted = [each.make_secret(files) for each in copies if each.database.members_in(context)]
    return [for_clients, *whole, *(each for each in mounted if each not in whole)]


def list_service_names(namespace: str, services: Iterable[str]) -> list[str]:
    """Return the DNS names under which Pods reach these Services, followed by ``localhost`` and ``127.0.0.1``.

    Each Service gets four names, from ``NAME`` to ``NAME.NAMESPACE.svc.cluster.local``. Programs reach their own Pod
    under ``localhost`` and ``127.0.0.1``.
    """
    suffixes = ("", f".{namespace}", f".{namespace}.svc", f".{namespace}.svc.cluster.local")
    return [*(service + suffix for service in services for suffix in suffixes), "localhost", "127.0.0.1"]
