"""Test with a real API server that calls which are read side by side write nothing, and read each thing once."""

import threading
from collections.abc import Callable
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import read_side_by_side
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.wait import wait_until
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import hold_lock
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import OneContextSpec
from helpers.playbooks import AuditLog, make_contexts
from helpers.specs import to_spec
from lab.settings import Lab

pytestmark = pytest.mark.quick

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
Call = Module[OneContextSpec]


def write(module: Call) -> None:
    """Create a ConfigMap."""
    module.client().create(CONFIG_MAPS, {"metadata": {"generateName": "reading-"}})


def write_and_ignore_errors(module: Call) -> None:
    """Create a ConfigMap in another thread, and go on whether that works or not."""
    query_all(["one"], lambda _key: write(module), 60)


def take_lease(module: Call) -> None:
    """Take the Lease, and release it again."""
    with hold_lock(module, module.client(), "default", []):
        pass


def fail(_module: Call) -> None:
    """Raise ModuleError."""
    raise ModuleError("it has failed")


ENDINGS: dict[str, Callable[[Call], object]] = {
    "a write": write,
    "a write whose error is ignored": write_and_ignore_errors,
    "the Lease": take_lease,
    "a line": lambda module: module.display("restart it"),
    "a wait": lambda _module: wait_until(lambda: ["a Pod"], 3600),
    "an error": fail,
}


@pytest.mark.parametrize("name", ENDINGS)
def test_only_the_call_with_nothing_to_do_has_a_result(api_lab: Lab, name: str) -> None:
    shown = list[str]()
    access = {"context": "control", "kubeconfig": str(api_lab.kubeconfig), "contexts": make_contexts(api_lab)}
    spec = to_spec(OneContextSpec, {**access, "request_timeout": 60})
    modules = {"busy": Module(spec, diff=True, output=shown.append), "quiet": Module(spec, output=shown.append)}
    both_run = threading.Barrier(2, timeout=60)

    def run(module: Call) -> dict[str, Any]:
        both_run.wait()
        if module.diff:  # this tells the two calls apart
            ENDINGS[name](module)
            return {}
        clients = [module.client(), module.client()]
        assert clients[0].list(CONFIG_MAPS) == clients[1].list(CONFIG_MAPS)
        return {"requests": [client.requests for client in clients]}

    audit = AuditLog(api_lab)
    assert read_side_by_side(run, modules) == {"quiet": {"changed": False, "requests": [1, 0]}}
    assert not shown and not any(audit.writes().values())
