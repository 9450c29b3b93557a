# Private to this collection.
"""Read and update the Secret with the operator's kubeconfig and its token for each data plane."""

from __future__ import annotations

import base64
import datetime
import hashlib
import json
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.cluster_info import (
    find_recorded_server,
    get_api_endpoint,
    read_cluster_uid,
    read_in_cluster_endpoint,
    read_version,
    require_cluster_uid,
)
from .._kube.compare import contains
from .._kube.credentials import (
    create_token,
    find_renewal_reason,
    get_token_lifetime,
    parse_token_claims,
    service_account_path,
)
from .._kube.errors import ApiError, CredentialError, ModuleError
from .._kube.objects import Change, collection_path, decode_secret, object_path
from .._kube.parallel import query_all
from .._module import Module
from .._spec.installation import OperatorContextsSpec
from .._spec.shared import ContextSpec
from .context_record import read_record
from .marks import get_unavailable_contexts, read_marks
from .operator import get_operator_contexts, list_operator_deployments
from .rules.operator import TOKEN_KEY, render_kubeconfig, token_key
from .rules.tokens import RENEWAL

_DEADLINE = 30.0


def retry_conflicts[Result](update: Callable[[], Result]) -> Result:
    """Call ``update`` and return its result, with up to five attempts if it fails with a conflict (HTTP 409).

    The operator's Secret can change between a read and a write, for example because the CronJob renews a token. The
    last conflict and all other errors are passed on.
    """
    attempts_left = 5
    while True:
        attempts_left -= 1
        try:
            return update()
        except ApiError as problem:
            if problem.status != 409 or not attempts_left:
                raise


def read_operator_secret(client: Client, namespace: str, name: str) -> dict[str, Any] | None:
    """Return the operator's Secret with its data still encoded, or None if it does not exist. Raises ApiError."""
    secret: dict[str, Any] | None = client.get(f"/api/v1/namespaces/{namespace}/secrets/{name}")
    return secret


def list_secret_contexts(values: Mapping[str, str]) -> list[str]:
    """Return the contexts that have a token in the decoded data of the operator's Secret."""
    return [key.removeprefix(TOKEN_KEY) for key in values if key.startswith(TOKEN_KEY)]


def read_entries(values: Mapping[str, str], contexts: Sequence[str]) -> dict[str, dict[str, str]]:
    """Map each of these contexts to its ``server``, ``ca`` and ``token`` in the operator's Secret.

    ``values`` is the decoded data of the Secret. An entry may also have ``tls_name``. Contexts without a complete entry
    are left out.
    """
    return {context: entry for context in contexts if (entry := _read_entry(values, context))}


def _read_entry(values: Mapping[str, str], context: str) -> dict[str, str] | None:
    """Return ``server``, ``ca``, ``token`` and perhaps ``tls_name`` of one context in the operator's Secret.

    ``values`` is the decoded data of the Secret. Returns None if one of the first three is missing.
    """
    try:
        clusters = json.loads(values.get("kubeconfig") or "{}").get("clusters", [])
        cluster = next(entry["cluster"] for entry in clusters if entry["name"] == context)
        endpoint = {"server": cluster["server"], "ca": cluster["certificate-authority-data"]}
        if cluster.get("tls-server-name"):
            endpoint["tls_name"] = cluster["tls-server-name"]
    except ValueError, KeyError, TypeError, StopIteration:
        return None
    token = values.get(token_key(context), "")
    return {**endpoint, "token": token} if token else None


def make_secret(namespace: str, name: str, entries: Mapping[str, Mapping[str, str]]) -> dict[str, Any]:
    """Return the manifest of the operator's Secret, with a kubeconfig and one token for each context.

    ``entries`` maps each context to ``server``, ``ca`` and ``token``, in the order that the operator has.
    """
    data = {"kubeconfig": render_kubeconfig(entries)}
    data |= {token_key(context): entry["token"] for context, entry in entries.items()}
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"namespace": namespace, "name": name},
        "type": "Opaque",
        "data": _encode(data),
    }


def _encode(data: Mapping[str, str]) -> dict[str, str]:
    """Return the data of a Secret with its values in Base64."""
    return {key: base64.b64encode(value.encode()).decode() for key, value in data.items()}


def is_up_to_date(observed: Mapping[str, Any] | None, secret: Mapping[str, Any]) -> bool:
    """Return whether the observed Secret has all fields of the desired Secret, and no further keys in its data."""
    return bool(observed and contains(observed, secret) and {*(observed.get("data") or {})} == {*secret["data"]})


def write_secret(client: Client, observed: Mapping[str, Any] | None, secret: dict[str, Any]) -> None:
    """Create the operator's Secret, or replace its data if the Secret is still as observed.

    Raises ApiError, with the status 409 if somebody has created or changed the Secret in between.
    """
    if observed is None:
        client.create(collection_path("v1", "Secret", secret["metadata"]["namespace"]), secret)
        return
    removed = dict.fromkeys((observed.get("data") or {}).keys() - secret["data"].keys())
    version = {"resourceVersion": observed["metadata"]["resourceVersion"]}
    client.patch(object_path(secret), {"metadata": version, "type": secret["type"], "data": removed | secret["data"]})


def write_tokens(client: Client, namespace: str, name: str, tokens: Mapping[str, str]) -> None:
    """Replace tokens in the operator's Secret ``name``, and leave the rest as it is.

    ``tokens`` maps contexts to their new tokens as plain text. Raises ApiError.
    """
    data = {token_key(context): token for context, token in tokens.items()}
    client.patch(f"{collection_path('v1', 'Secret', namespace)}/{name}", {"data": _encode(data)})


def update_credentials(module: Module[OperatorContextsSpec]) -> dict[str, Any]:
    """Give the operator's Secret the address, the CA and a valid token of each data plane.

    A token is replaced if it is missing, has passed half of its lifetime, or belongs to a deleted ServiceAccount. A
    marked data plane that fails keeps its entry, and so does a context that left the inventory but that the operator
    still uses. In check mode, nothing is written.

    Returns ``changed``, ``secret`` (its name), ``kubeconfig_hash``, ``removed_contexts`` (those in the Secret or the
    record of marks that the inventory lacks), ``tokens`` (facts about each token, but not the token) and ``diff``.
    Raises ApiError, and ModuleError before the Secret is written if another data plane fails.
    """
    return retry_conflicts(lambda: _update(module))


def _update(module: Module[OperatorContextsSpec]) -> dict[str, Any]:
    """Make one attempt to give the operator's Secret the address, the CA and a valid token of each data plane.

    Returns the module's result, with ``changed``, ``secret``, ``kubeconfig_hash``, ``removed_contexts``, ``tokens`` and
    ``diff``. Raises ModuleError if a data plane fails, unless it is marked and has an entry. If the Secret changes
    meanwhile, this raises ApiError with the status 409. In check mode, nothing is written.
    """
    spec = module.spec
    client = module.client()
    contexts = Contexts(spec)
    observed = read_operator_secret(client, spec.operator_namespace, spec.secret)
    values = decode_secret(observed)

    own_uid = read_cluster_uid(client) if contexts.may_be_control_plane else ""
    record = read_record(client, spec.operator_namespace) or {}

    def update(context: str) -> dict[str, Any]:
        recorded = record.get(context, {})
        token = values.get(token_key(context), "")
        return _make_entry(module, contexts.client(context), contexts[context], token, own_uid, recorded)

    answers, problems = query_all(contexts.data, update, _DEADLINE)
    marks = read_marks(client, spec.operator_namespace)
    deployments = list_operator_deployments(client, spec.operator_namespace)
    # The operator does not start if an entry is missing.
    unavailable = [name for name in get_unavailable_contexts(marks, deployments) if name in problems]
    for context, entry in read_entries(values, unavailable).items():
        answers[context] = {**entry, "reason": ""}
        del problems[context]
    if problems:
        lines = "\n".join(f"  {problem}" for problem in problems.values())
        raise ModuleError(f"cannot prepare the operator's credentials, and nothing was written:\n{lines}")
    entries = {context: answers[context] for context in contexts.data}
    in_use = [context for body in deployments for context in get_operator_contexts(body) if context not in entries]
    secret = make_secret(spec.operator_namespace, spec.secret, entries | read_entries(values, in_use))
    changed = not is_up_to_date(observed, secret)
    if changed and not module.check_mode:
        write_secret(client, observed, secret)
    return {
        "changed": changed,
        "secret": spec.secret,
        "kubeconfig_hash": hashlib.sha256(render_kubeconfig(entries).encode()).hexdigest(),
        "removed_contexts": sorted({*list_secret_contexts(decode_secret(secret)), *marks} - {*entries}),
        "tokens": [_make_token_result(context, entry) for context, entry in entries.items()],
        "diff": Change(observed, secret).diff(),
    }


def create_operator_token(module: Module, client: Client, entry: ContextSpec, cluster_uid: str, seconds: int) -> str:
    """Create and return a token of the operator's ServiceAccount in one data plane, with a lifetime of ``seconds``.

    ``entry`` is the data plane in the option ``contexts``. Unless it has its own ``server``, the token is tried at the
    API server. ``cluster_uid`` is the UID that was recorded for the data plane, or "" if there is none yet. Raises
    ApiError, and ModuleError if the context leads to another cluster or refuses the token.
    """
    if cluster_uid:
        require_cluster_uid(client, cluster_uid, "create a token")
    token = create_token(client, module.spec.operator_namespace, module.spec.service_account, seconds)
    # Proxies like Rancher's refuse all tokens but their own. With ``server``, the operator uses another address.
    if not entry.server and is_refused(client, token):
        raise ModuleError(
            f"{client.context}: cannot use {client.server} for the operator: it refuses tokens of ServiceAccounts. Use "
            "a context that leads to the API server itself. In Rancher, this is the authorized cluster endpoint."
        )
    return token


def is_refused(client: Client, token: str) -> bool:
    """Return whether the API server of this client refuses a token as invalid. Raises ApiError for other failures."""
    try:
        read_version(client.with_token(token))
    except CredentialError:
        return True
    return False


def _make_entry(
    module: Module[OperatorContextsSpec],
    client: Client,
    entry: ContextSpec,
    token: str,
    own_uid: str,
    recorded: Mapping[str, str],
) -> dict[str, Any]:
    """Return the ``server``, the ``ca`` and a valid ``token`` of one data plane, and the ``reason`` for a renewal.

    ``token`` is the present token. It stays, and ``reason`` is "", unless it is missing, has passed half of its
    lifetime, or belongs to a deleted ServiceAccount. Then a new token is created, or is "" in check mode. ``recorded``
    is the context's entry in the record of contexts, or {}. ``own_uid`` is the UID of the control plane: if this data
    plane is the same cluster, its address from inside is used.

    Raises ApiError. Raises ModuleError if the ServiceAccount is missing outside check mode, or if a new token is due
    and the cluster is not the recorded one or refuses the token.
    """
    spec = module.spec
    namespace = spec.operator_namespace
    account = spec.service_account
    account_body = client.get(service_account_path(namespace, account))
    if account_body is None and not module.check_mode:
        raise ModuleError(
            f"{client.context}: cannot create a token: ServiceAccount {namespace}/{account} does not exist. Run "
            "the role data_plane first, or create the ServiceAccount if data_plane_manage_access is false."
        )
    reason = find_renewal_reason(
        parse_token_claims(token), account_body["metadata"]["uid"] if account_body else "", time.time()
    )
    if reason and not module.check_mode:
        token = create_operator_token(module, client, entry, recorded.get("uid", ""), spec.token_seconds)
    if entry.may_be_control_plane and read_cluster_uid(client) == own_uid:
        endpoint = read_in_cluster_endpoint(client)
    else:
        endpoint = get_api_endpoint(client, entry.server or find_recorded_server(client, recorded))
    return {
        **endpoint,
        "token": token if not (reason and module.check_mode) else "",
        "reason": reason,
    }


def _make_token_result(context: str, answer: Mapping[str, Any]) -> dict[str, Any]:
    """Return the facts about one context's token for the result of the module, without the token itself.

    ``answer`` has the ``token``, the ``server`` and the ``reason`` for a renewal. The keys of the result are
    ``context``, ``renewed``, ``reason``, ``expires`` (UTC in ISO 8601), ``granted_seconds`` (the whole lifetime) and
    ``server``. Without a token, as in check mode, ``expires`` is "" and ``granted_seconds`` is 0.
    """
    claims = parse_token_claims(answer["token"])
    expires = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(claims["exp"])) if claims.get("exp") else ""
    return {
        "context": context,
        "renewed": bool(answer["reason"]),
        "reason": answer["reason"],
        "expires": expires,
        "granted_seconds": int(claims.get("exp", 0) - claims.get("iat", 0)),
        "server": answer["server"],
    }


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
