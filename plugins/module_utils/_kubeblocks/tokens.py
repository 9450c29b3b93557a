# Private to this collection.
"""Read how long the operator's tokens are valid, and when they were last renewed."""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import Any

from .._kube.client import Client
from .._kube.credentials import get_token_lifetime
from .rules.operator import TOKEN_KEY
from .rules.tokens import RENEWAL


def get_token_lifetimes(secret: Mapping[str, str]) -> dict[str, dict[str, float]]:
    """Map each context to the seconds that are ``left`` of the operator's token, and to its whole ``lifetime``.

    ``secret`` is the decoded data of the operator's Secret. Tokens that do not expire are left out.
    """
    tokens = {key.removeprefix(TOKEN_KEY): value for key, value in secret.items() if key.startswith(TOKEN_KEY)}
    return {context: lifetime for context, token in tokens.items() if (lifetime := get_token_lifetime(token))}


def read_seconds_since_renewal(client: Client, namespace: str) -> float | None:
    """Return the seconds since the CronJob that renews the operator's tokens last succeeded.

    If it has never succeeded, they count from its creation. Returns None if the CronJob does not exist. Raises
    ApiError.
    """
    cron_job: dict[str, Any] | None = client.get(f"/apis/batch/v1/namespaces/{namespace}/cronjobs/{RENEWAL}")
    if cron_job is None:
        return None
    last = cron_job.get("status", {}).get("lastSuccessfulTime") or cron_job["metadata"]["creationTimestamp"]
    return (datetime.datetime.now(datetime.UTC) - datetime.datetime.fromisoformat(last)).total_seconds()
