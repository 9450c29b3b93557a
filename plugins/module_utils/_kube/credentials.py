# Private to this collection.
"""Tokens of ServiceAccounts and permissions of credentials."""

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
    """The claims of a ServiceAccount token, without verifying it. Empty if it is not such a token."""
    try:
        payload = token.split(".")[1]
        claims = json.loads(base64.urlsafe_b64decode(payload + "=" * (-len(payload) % 4)))
        return claims if isinstance(claims, dict) else {}
    except (IndexError, ValueError, binascii.Error):
        return {}


def find_renewal_reason(claims: Mapping[str, Any], account_uid: str, now: float) -> str:
    """Why a token must be replaced: it has expired, half of its lifetime is over, or it belongs to another account.
    Empty if it is good."""
    if not claims.get("exp"):
        return "there is none"
    owner = claims.get("kubernetes.io", {}).get("serviceaccount", {}).get("uid")
    if owner != account_uid:
        return "it belongs to a deleted ServiceAccount"
    lifetime, seconds_left = claims["exp"] - claims.get("iat", 0), claims["exp"] - now
    if seconds_left <= 0:
        return "it has expired"
    return "half of its lifetime is over" if seconds_left * 2 < lifetime else ""


def find_missing_permissions(client: Client, get_permissions: Callable[[], Sequence[Permission]]) -> list[Permission]:
    """The permissions that this credential lacks. One review if it may do everything, else one for each permission."""
    if is_allowed(client, ALL_PERMISSIONS):
        return []
    permissions = get_permissions()
    with ThreadPoolExecutor(4) as pool:
        answers = list(pool.map(lambda permission: is_allowed(client, permission), permissions))
    return [permission for permission, allowed in zip(permissions, answers, strict=True) if not allowed]


def is_allowed(client: Client, permission: Permission) -> bool:
    review = client.create("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", permission.review())
    return bool(review["status"].get("allowed"))


def service_account_path(namespace: str, name: str) -> str:
    """Where a ServiceAccount is."""
    return f"/api/v1/namespaces/{namespace}/serviceaccounts/{name}"


def create_token(client: Client, namespace: str, name: str, seconds: int) -> str:
    """Request a token for a ServiceAccount. The server may grant a shorter lifetime than ``seconds``. Raises
    ApiError."""
    body = {
        "apiVersion": "authentication.k8s.io/v1",
        "kind": "TokenRequest",
        "spec": {"expirationSeconds": seconds},
    }
    token: str = client.create(f"{service_account_path(namespace, name)}/token", body)["status"]["token"]
    return token


def get_token_lifetime(token: str) -> dict[str, float] | None:
    """``left`` and ``lifetime`` of a token in seconds. None if it does not expire."""
    claims = parse_token_claims(token)
    if not claims.get("exp"):
        return None
    return {"left": claims["exp"] - time.time(), "lifetime": claims["exp"] - claims.get("iat", 0)}


def read_expiry(client: Client) -> dict[str, Any]:
    """``authority_left`` and ``credential_left`` in seconds, None if unknown or if a plugin renews the credential."""
    authority_left = get_seconds_left(client.certificate_authority, _choose_authority)
    if client.uses_plugin:
        return {"authority_left": authority_left, "credential_left": None}
    token = get_token_lifetime(client.token)
    credential_left = token["left"] if token else get_seconds_left(client.client_certificate)
    return {"authority_left": authority_left, "credential_left": credential_left}


def _choose_authority(seconds_left: Sequence[float]) -> float:
    """The next one to expire. After a rotation, a kubeconfig may still have an expired one, which does no harm."""
    return min((seconds for seconds in seconds_left if seconds > 0), default=max(seconds_left))
