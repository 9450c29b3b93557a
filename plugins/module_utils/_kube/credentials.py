# Private to this collection.
"""Request and inspect tokens of ServiceAccounts, and check the permissions and the expiry of credentials."""

from __future__ import annotations

import base64
import binascii
import json
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from .certificates import get_seconds_left
from .client import Client
from .rbac import ALL_PERMISSIONS, Permission


def parse_token_claims(token: str) -> dict[str, Any]:
    """Return the claims of a JSON Web Token without verifying it, or an empty dictionary for any other text."""
    try:
        payload = token.split(".")[1]
        claims = json.loads(base64.urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
        return claims if isinstance(claims, dict) else {}
    except IndexError, ValueError, binascii.Error:
        return {}


def find_renewal_reason(claims: Mapping[str, Any], account_uid: str, now: float) -> str:
    """Return why the token with these claims must be replaced, or "" if it can stay.

    A token must be replaced if it is missing, has expired, has passed half of its lifetime, or belongs to another
    ServiceAccount than the one with ``account_uid``. ``now`` is in seconds since the epoch.
    """
    if not claims.get("exp"):
        return "there is none"
    owner = claims.get("kubernetes.io", {}).get("serviceaccount", {}).get("uid")
    if owner != account_uid:
        return "it belongs to a deleted ServiceAccount"
    lifetime = claims["exp"] - claims.get("iat", 0)
    seconds_left = claims["exp"] - now
    if seconds_left <= 0:
        return "it has expired"
    return "half of its lifetime is over" if seconds_left * 2 < lifetime else ""


def find_missing_permissions(client: Client, get_permissions: Callable[[], Sequence[Permission]]) -> list[Permission]:
    """Ask the API server which of the needed permissions the credential of this client lacks, and return them.

    If the credential may do everything, one access review is enough, and ``get_permissions`` is not called. Otherwise
    there is one review for each permission. Raises ApiError.
    """
    if is_allowed(client, ALL_PERMISSIONS):
        return []
    permissions = get_permissions()
    with ThreadPoolExecutor(4) as pool:
        answers = list(pool.map(lambda permission: is_allowed(client, permission), permissions))
    return [permission for permission, allowed in zip(permissions, answers, strict=True) if not allowed]


def is_allowed(client: Client, permission: Permission) -> bool:
    """Ask the API server by a SelfSubjectAccessReview whether this client has a permission.

    Raises ApiError.
    """
    review = client.create("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", permission.review())
    return bool(review["status"].get("allowed"))


def service_account_path(namespace: str, name: str) -> str:
    """Return the API path of a ServiceAccount."""
    return f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}"


def create_token(client: Client, namespace: str, name: str, seconds: int) -> str:
    """Request a token for a ServiceAccount from the API server, and return the token.

    The server may grant a shorter lifetime than ``seconds``. Raises ApiError.
    """
    body = {
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenRequest",
        "spec": {"expirationSeconds": seconds},
    }
    token: str = client.create(f"{service_account_path(namespace, name)}/token", body)["status"]["token"]
    return token


def get_token_lifetime(token: str) -> dict[str, float] | None:
    """Return the remaining and the whole lifetime of a token in seconds, as ``left`` and ``lifetime``.

    The result is None if the token does not expire, or is not a JSON Web Token.
    """
    claims = parse_token_claims(token)
    if not claims.get("exp"):
        return None
    return {"left": claims["exp"] - time.time(), "lifetime": claims["exp"] - claims.get("iat", 0)}


def read_expiry(client: Client) -> dict[str, Any]:
    """Return the seconds until the CA and the credential of a client expire.

    The keys are ``authority_left`` and ``credential_left``. A value is negative after the expiry, and None if it is
    unknown or if a plugin renews the credential. Of several CAs, the next one to expire counts. No request is sent.
    """
    authority_left = get_seconds_left(client.certificate_authority, _choose_authority)
    if client.uses_plugin:
        return {"authority_left": authority_left, "credential_left": None}
    token = get_token_lifetime(client.token)
    credential_left = token["left"] if token else get_seconds_left(client.client_certificate)
    return {"authority_left": authority_left, "credential_left": credential_left}


def _choose_authority(seconds_left: Sequence[float]) -> float:
    """Return the smallest positive number among the seconds left of several CAs, or the largest if all have expired.

    After a rotation, a kubeconfig may still have an expired CA, which does no harm.
    """
    return min((seconds for seconds in seconds_left if seconds > 0), default=max(seconds_left))
