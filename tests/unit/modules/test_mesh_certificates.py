"""Test which clusters get the private key of the mesh's CA."""

import base64
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.modules.mesh_certificates import plan_ca_copy

CERTIFICATE, FULL = {"ca.crt": b"certificate"}, {"ca.crt": b"certificate", "ca.key": b"key"}
KEY = base64.b64encode(b"key").decode()

# Name → the cluster's own Secret, whether certificates are signed there, and the data that is written.
CASES: dict[str, tuple[dict[str, bytes], bool, Any]] = {
    "new": ({}, False, {"ca.crt": base64.b64encode(b"certificate").decode()}),
    "new, signs": ({}, True, {"ca.crt": base64.b64encode(b"certificate").decode(), "ca.key": KEY}),
    "complete": (CERTIFICATE, False, None),
    "complete, signs": (FULL, True, None),
    "with a key that it does not need": (FULL, False, {"ca.key": None}),
    "without the key that it needs": (CERTIFICATE, True, {"ca.key": KEY}),
}


@pytest.mark.parametrize("name", CASES)
def test_private_key(name: str) -> None:
    own_ca, needs_key, expected = CASES[name]
    changes = plan_ca_copy("kube-system", FULL, own_ca, needs_key=needs_key)
    assert [change.desired["data"] for change in changes] == ([] if expected is None else [expected])
    assert not any(KEY in str(change.diff()) for change in changes)
