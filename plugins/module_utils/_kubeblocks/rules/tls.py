# Private to this collection.
"""The certificates of a database, who has copies of them, and what is done with them next. Pure functions.

Each database has a CA of its own. etcd lets in whatever its CA has signed, and cannot tell its clients apart.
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
CERTIFICATE, KEY = "cert.pem", "key.pem"  # of all members
CLIENT = "client.pem"  # certificate and key for the clients of an etcd
SIGNERS = "signers.pem"  # the CA. While it is changed, also the earlier one
TRUSTED = "ca.pem"  # the same with the CAs above them, which OpenSSL needs
PUBLISHED = "published.pem"  # the same for clients, who get a new CA before anybody uses it
PENDING = "pending"  # empty, or what the running programs may not have yet:
NEW_FILES, NEW_TRUST, ALL_NEW = "files", "trust", "all"  # after the last, they cannot work with what they have

OWN_PREFIX = "kubeblocks.multicluster"  # of the common names of our CAs and members
MEMBER_NAME = f"{OWN_PREFIX}/member"  # the common name that only members have
DAYS, RENEWAL_DAYS, WARNING_DAYS = 730, 365, 30
REPLACE, LOAD, ISSUE, TRUST, DISTRUST = (
    "replace its certificates",
    "let its programs load the new files",
    "renew its certificates",
    "let it trust the new CA too",
    "end its trust in the earlier CA",
)


@dataclass(frozen=True)
class Facts:
    """``is_signer``: the CA has signed the certificates. ``is_trusted``: it is among SIGNERS. ``trusts_others``: also
    an earlier certificate of this CA, or of one above it. ``is_accepted``: a person has said that the clients have it.
    ``is_outdated``: a name is missing, or renewal is due."""

    is_signer: bool
    is_trusted: bool
    trusts_others: bool
    is_accepted: bool
    is_outdated: bool
    is_expired: bool
    is_pending: bool
    has_marked: bool


def choose_step(facts: Facts) -> str:
    """Empty if there is none. Programs before and after a step work together, unless the certificates have expired."""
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
    """What is left to do after this step has changed the files."""
    has_same_trust = all(before[name] == after[name] for name in (SIGNERS, TRUSTED))
    if has_same_trust and before[PENDING] in ("", NEW_FILES):
        return NEW_FILES
    return ALL_NEW if step == REPLACE else NEW_TRUST


@dataclass(frozen=True)
class Reader:
    """A container with the files of a copy. ``labels``: of its Pods. ``prefix``: of their names, unless they are the
    members. ``check``: a command that fails until its programs use these files."""

    container: str
    labels: Mapping[str, str]
    prefix: str = ""
    check: Sequence[str] = ()


@dataclass(frozen=True)
class Copy:
    """A Secret beside each member of ``database``, with files of the database ``source`` (namespace/name).

    ``keys``: its key → that in the files. ``folder``: where ``readers`` mount it.
    """

    source: str
    database: Database
    name: str
    keys: Mapping[str, str]
    folder: str
    readers: Sequence[Reader]

    def select(self, files: Files) -> dict[str, str]:
        return {key: files[name] for key, name in self.keys.items()}

    def make_secret(self, files: Files) -> dict[str, Any]:
        is_whole = self.name == get_files_name(self.database.name)
        return make_secret(self.database, self.name, files if is_whole else self.select(files))


def get_ca_name(name: str) -> str:
    """Of the Secret with the CA in the control plane, and of the ConfigMap for clients in each data plane."""
    return f"{name}-ca"


def get_files_name(name: str) -> str:
    return f"{name}-tls"


def get_client_file_name(engine: str, file: str) -> str:
    """In the folder of endpoints. ``file``: TRUSTED or CLIENT."""
    return f"{engine}-{file}"


def get_ca_risk(fingerprint: str) -> str:
    return f"tls.new_ca={fingerprint[:16]}"


def make_labels(database: Database) -> dict[str, str]:
    return {**OWN_LABELS, DATABASE_LABEL: database.workload}


def make_secret(database: Database, name: str, files: Files) -> dict[str, Any]:
    metadata = {"namespace": database.namespace, "name": name, "labels": make_labels(database)}
    data = {key: base64.b64encode(text.encode()).decode() for key, text in files.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}


def make_objects(database: Database, copies: Iterable[Copy], files: Files, context: str) -> list[dict[str, Any]]:
    """In one data plane. Only those with a member get a key. A new control plane finds all files there."""
    metadata = {"namespace": database.namespace, "name": get_ca_name(database.name), "labels": make_labels(database)}
    for_clients = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {TRUSTED: files[PUBLISHED]}}
    whole = [make_secret(database, get_files_name(database.name), files)] if database.members_in(context) else []
    mounted = [each.make_secret(files) for each in copies if each.database.members_in(context)]
    return [for_clients, *whole, *(each for each in mounted if each not in whole)]


def list_service_names(namespace: str, services: Iterable[str]) -> list[str]:
    """Under which Pods reach these Services, and programs their own Pod."""
    suffixes = ("", f".{namespace}", f".{namespace}.svc", f".{namespace}.svc.cluster.local")
    return [*(service + suffix for service in services for suffix in suffixes), "localhost", "127.0.0.1"]
