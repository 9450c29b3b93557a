# Private to this collection.
"""Read the user of a database from a Secret, and list the Secrets with which applications log in."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any

from .._kube.client import Client
from .._kube.errors import ModuleError
from .._kube.kubeconfig import make_client_config
from .._kube.objects import SecretData, read_secret
from .._kube.ownership import make_selector
from .._spec.shared import SecretSpec
from .rules.services import is_original_login, make_login_labels

_SECRET_SECONDS = 10.0


@dataclass(frozen=True)
class Credentials:
    """Hold the name and the password of a user of etcd."""

    name: str
    password: str = field(repr=False)


def read_named_secret(secret: SecretSpec) -> SecretData:
    """Return the decoded data of the Secret that a module option names, or {} if the Secret does not exist.

    Raises ApiError.
    """
    client = Client(make_client_config(secret, _SECRET_SECONDS))
    return read_secret(client, secret.namespace, secret.name)


def read_credentials(secret: SecretSpec | None) -> Credentials | None:
    """Return the user of etcd from the Secret that the option ``credentials_secret`` names, or None if it is unset.

    Raises ModuleError if the Secret does not exist or lacks ``username`` or ``password``, and ApiError if it cannot be
    read.
    """
    if not secret:
        return None
    data = read_named_secret(secret)
    if not (data.get("username") and data.get("password")):
        raise ModuleError(
            f"{secret.context}: cannot log in to etcd: the Secret {secret.namespace}/{secret.name} does not "
            "exist, or lacks a username or password. Create it with these two keys."
        )
    return Credentials(data["username"].decode(errors="replace"), data["password"].decode(errors="replace"))


def list_logins(client: Client, key: str) -> list[dict[str, Any]]:
    """Return the Secrets in one cluster that were written for the applications of the database with this key.

    The Secrets come without their data, and copies that others have made of them are left out. Raises ApiError.
    """
    bodies = client.list("/api/v1/secrets", metadata_only=True, labels=make_selector(make_login_labels(key)))
    return [{**body, "apiVersion": "v1", "kind": "Secret"} for body in bodies if is_original_login(body["metadata"])]
