"""Test the operator's credentials: the claims and renewal of its tokens, and the kubeconfig that uses them."""

import base64
import json
from fractions import Fraction
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.credentials import (
    find_renewal_reason,
    parse_token_claims,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.operator import (
    render_kubeconfig,
    token_key,
)

YEAR = 365 * 24 * 3600
ISSUED = 1_700_000_000
UID = "5f0c"


def encode(body: Any) -> str:
    """Return a value as a part of a JSON Web Token: JSON in URL-safe base64 without padding."""
    return base64.urlsafe_b64encode(json.dumps(body).encode()).decode().rstrip("=")


def make_token(body: Any) -> str:
    """Return a JSON Web Token with this payload and a made-up signature."""
    return f"{encode({'alg': 'RS256'})}.{encode(body)}.c2lnbmF0dXJl"


def make_claims(lifetime: int = 3000, uid: str = UID) -> dict[str, Any]:
    """Return the claims of a token that lasts ``lifetime`` seconds, for the ServiceAccount with this UID."""
    return {"iat": ISSUED, "exp": ISSUED + lifetime, "kubernetes.io": {"serviceaccount": {"name": "x", "uid": uid}}}


MISSING, OTHER = "there is none", "it belongs to a deleted ServiceAccount"
EXPIRED, SHORT = "it has expired", "half of its lifetime is over"

# Name → claims, seconds since it was issued, expected reason.
RENEWALS: dict[str, tuple[dict[str, Any], float, str]] = {
    "no token": ({}, 0, MISSING),
    "no expiry": ({key: value for key, value in make_claims().items() if key != "exp"}, 0, MISSING),
    "expiry zero": ({**make_claims(), "exp": 0}, 0, MISSING),
    "new": (make_claims(), 0, ""),
    "a second more than half left": (make_claims(), 1499, ""),
    "exactly half left": (make_claims(), 1500, ""),
    "a second less than half left": (make_claims(), 1501, SHORT),
    "a millisecond less than half left": (make_claims(), 1500.001, SHORT),
    "the last second": (make_claims(), 2999, SHORT),
    "expired now": (make_claims(), 3000, EXPIRED),
    "expired long ago": (make_claims(), 90000, EXPIRED),
    "of another account": (make_claims(uid="other"), 0, OTHER),
    "of another account, expired": (make_claims(uid="other"), 3000, OTHER),
    "of no account": ({key: make_claims()[key] for key in ("iat", "exp")}, 0, OTHER),
    "no issue time": ({key: value for key, value in make_claims().items() if key != "iat"}, 0, SHORT),
}

INVALID_TOKENS = ["", "x", "a.b", "a.b.c", "a.%%%.c", "....", f"a.{encode('text')[:-3]}.c", "ä.ö.ü"]
INVALID_CLAIMS: list[Any] = [[], "text", 7, None]

SERVERS = {
    "k8s-2": {"server": "https://10.0.0.2:6443", "ca": "Q0E="},
    "k8s-1": {"server": "https://10.0.0.1:6443", "ca": "Q0Ex"},
}


@pytest.mark.parametrize("name", RENEWALS)
def test_renewal_reasons_of_tokens(name: str) -> None:
    claims, age, expected = RENEWALS[name]
    assert find_renewal_reason(claims, UID, ISSUED + age) == expected


@pytest.mark.parametrize("lifetime", [600, 3600, 86400, YEAR])
def test_renewal_at_every_hundredth_of_the_lifetime(lifetime: int) -> None:
    for hundredth in range(-5, 120):
        now = ISSUED + Fraction(lifetime * hundredth, 100)
        left = 1 - Fraction(hundredth, 100)
        expected = EXPIRED if left <= 0 else SHORT if left < Fraction(1, 2) else ""
        assert find_renewal_reason(make_claims(lifetime), UID, float(now)) == expected, hundredth


def test_parse_token_claims() -> None:
    for padding in range(4):  # base64 without padding: every length modulo four
        body = make_claims() | {"filler": "x" * padding}
        assert parse_token_claims(make_token(body)) == body


def test_parse_url_safe_base64() -> None:
    body = {"filler": "\u00ff\u00fe?>" * 9, "exp": 1}
    text = base64.urlsafe_b64encode(json.dumps(body, ensure_ascii=False).encode()).decode()
    assert "-" in text or "_" in text
    assert parse_token_claims(f"a.{text}.b") == body


@pytest.mark.parametrize("text", INVALID_TOKENS)
def test_invalid_tokens_have_no_claims(text: str) -> None:
    assert parse_token_claims(text) == {}


def test_invalid_payloads_have_no_claims() -> None:
    assert [parse_token_claims(make_token(body)) for body in INVALID_CLAIMS] == [{}] * len(INVALID_CLAIMS)


def test_invalid_tokens_are_renewed() -> None:
    for text in INVALID_TOKENS:
        assert find_renewal_reason(parse_token_claims(text), UID, ISSUED) == MISSING


def test_kubeconfig_has_a_cluster_and_token_for_each_context() -> None:
    kubeconfig = json.loads(render_kubeconfig(SERVERS))
    clusters = {entry["name"]: entry["cluster"] for entry in kubeconfig["clusters"]}
    users = {entry["name"]: entry["user"] for entry in kubeconfig["users"]}
    assert [entry["name"] for entry in kubeconfig["contexts"]] == ["k8s-2", "k8s-1"]
    for entry in kubeconfig["contexts"]:
        name, context = entry["name"], entry["context"]
        assert clusters[context["cluster"]] == {
            "server": SERVERS[name]["server"],
            "certificate-authority-data": SERVERS[name]["ca"],
        }
        assert users[context["user"]] == {"tokenFile": token_key(name)}
    assert len(clusters) == len(users) == len(SERVERS)


def test_kubeconfig_changes_only_with_the_servers() -> None:
    """Check that the operator's kubeconfig is the same for the same API servers, and differs for others.

    The operator restarts if the hash of the kubeconfig changes.
    """
    moved = SERVERS | {"k8s-1": {"server": "https://10.9.9.9:6443", "ca": "Q0Ex"}}
    assert render_kubeconfig(dict(SERVERS)) == render_kubeconfig(SERVERS)
    assert len({render_kubeconfig(SERVERS), render_kubeconfig(moved), render_kubeconfig({})}) == 3
    assert json.loads(render_kubeconfig({}))["contexts"] == []


def test_token_keys_are_valid_and_distinct() -> None:
    assert [token_key(name) for name in ("k8s-1", "k8s-11")] == ["token-k8s-1", "token-k8s-11"]
