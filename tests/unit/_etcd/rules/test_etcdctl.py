"""Test how results and errors of etcdctl and etcdutl are parsed from output as the programs print it."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.etcdctl import (
    find_reason,
    parse_output,
    suggest_cure,
)

LOG = '{"level":"warn","ts":"2026-01-01T00:00:00Z","msg":"retrying of unary invoker failed","attempt":0}\n'
OUTPUTS: dict[str, tuple[str, Any]] = {
    "an object": ('{"members":[]}\n', {"members": []}),
    "log lines after it": ('[{"Endpoint":"a"}]\n' + LOG, [{"Endpoint": "a"}]),
    "text": ("compacted revision 12\n", None),
    "nothing": ("", None),
}
REASONS = {
    "an error after log lines": (LOG + "Error: context deadline exceeded\n", "context deadline exceeded"),
    "an error before log lines": ("Error: etcdserver: no leader\n" + LOG, "etcdserver: no leader"),
    "text before the error": ("reading\nError: no such file\nUsage:\n", "no such file"),
    "text without an error": (
        "starting\nbash: line 3: etcdctl: command not found\n",
        "bash: line 3: etcdctl: command not found",
    ),
    "only log lines": (LOG, "no reason given"),
}
CURES = {
    "etcdserver: user name is empty": "role root",
    "etcdserver: permission denied": "role root",
    "etcdserver: authentication failed, invalid user ID or password": "Check the user and password",
    "context deadline exceeded": "majority of the members",
    "etcdserver: mvcc: database space exceeded": "quota",
    "etcdserver: member not found": "",
}


@pytest.mark.parametrize("name", OUTPUTS)
def test_output(name: str) -> None:
    text, expected = OUTPUTS[name]
    assert parse_output(text) == expected


@pytest.mark.parametrize("name", REASONS)
def test_reason(name: str) -> None:
    text, expected = REASONS[name]
    assert find_reason(text) == expected


@pytest.mark.parametrize("reason", CURES)
def test_cure(reason: str) -> None:
    cure = suggest_cure(reason)
    assert CURES[reason] in cure
    assert bool(cure) is bool(CURES[reason])
