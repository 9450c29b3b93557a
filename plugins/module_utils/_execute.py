# Private to this collection.
"""Run a module: check which cluster it works on, and return its result without secrets."""

from __future__ import annotations

import time
import traceback
from collections.abc import Callable, Mapping
from copy import deepcopy
from dataclasses import replace
from typing import Any

from ansible.module_utils.basic import AnsibleModule

from ._contexts import use_operator_names
from ._kube.credential_plugin import limited_plugins
from ._kube.errors import ApiError, ModuleError
from ._kube.kubeconfig import IMPORT_ERROR, temporary_key_files
from ._kube.parallel import map_parallel
from ._kube.reading import end_reading, start_reading
from ._kubeblocks.identity import verify_identity
from ._module import Module
from ._report import hide_result_secrets
from ._spec.option import Spec, make_argument_spec, make_spec
from ._spec.shared import OneContextSpec, SharedSpec

MISSING_LIBRARY = (
    "this needs the Python package kubernetes (37 or newer) where the task runs: {problem}. "
    "Install it for that Python, for example: pip install 'kubernetes>=37'"
)
OUTPUT = "output_lines"  # in the result of another process, for the action to display
RunFunction = Callable[[Module[Any]], dict[str, Any]]
_PATIENCE_SECONDS = 60
_MOST_REPETITIONS = 30  # a connection fails after 5 s, and one task can meet several outages
_WITH_OWN_CHECK: set[RunFunction] = set()


def check_identity_itself(run: RunFunction) -> RunFunction:
    """Register a module's ``run()`` as exempt from the check of its cluster's identity, and return it unchanged.

    This decorator is for a module that works on clusters that cannot match the record of contexts.
    """
    _WITH_OWN_CHECK.add(run)
    return run


def _run_once(run: RunFunction, module: Module[Any], spec: SharedSpec) -> dict[str, Any]:
    """Translate the names of contexts in the options, check the cluster's identity, and return the result of ``run``.

    ``module.spec`` is replaced by the translated ``spec``. The identity is only checked if the module works on one
    context, and ``run`` is not exempt. Raises ModuleError if that check fails, or if the module needs the option
    ``contexts`` and it is empty.
    """
    if spec.NEEDS_CONTEXTS and not spec.contexts:
        raise ModuleError(
            "contexts: the inventory has none. Put its hosts into the groups control_plane and data_plane."
        )
    module.spec = use_operator_names(spec, module.warn)
    if isinstance(spec, OneContextSpec) and run not in _WITH_OWN_CHECK:
        verify_identity(module)
    return run(module)


def _repeat_after_timeouts(run: RunFunction, module: Module[Any]) -> dict[str, Any]:
    """Return the result of a module's ``run``, and start it again after a timeout if ``module.is_patient`` is true.

    Each repetition is displayed, and there are at most 30. The error is raised instead if it is no timeout, if the same
    error first occurred a minute ago or more, or if it is a ModuleError of an attempt that took ``wait_timeout``
    seconds. Before each attempt, the names of contexts are translated and the cluster's identity is checked, unless the
    module asks no cluster.
    """
    spec = module.spec
    if not isinstance(spec, SharedSpec):  # it asks no cluster
        return run(module)
    first_seen: dict[str, float] = {}
    repetitions = _MOST_REPETITIONS if module.is_patient else 0
    for _attempt in range(repetitions):
        began = time.monotonic()
        try:
            return _run_once(run, module, deepcopy(spec))
        except (ApiError, ModuleError) as problem:
            now = time.monotonic()
            has_lasted = now - first_seen.setdefault(str(problem), now) >= _PATIENCE_SECONDS
            has_waited = isinstance(problem, ModuleError) and now - began >= spec.wait_timeout
            if not problem.is_timeout or has_lasted or has_waited:
                raise
            module.display(f"This task is repeated, because a cluster has not answered in time: {problem}")
    return _run_once(run, module, spec)


def execute(run: RunFunction, module: Module[Any]) -> dict[str, Any]:
    """Call ``run(module)``, and return the result of the task without secrets, also when it has failed.

    Before that, the names of contexts in ``module.spec`` are translated, and the identity of the module's own cluster
    is checked. With ``module.is_patient``, all this is repeated after timeouts. An exception becomes a result with
    ``failed`` and ``msg``. The result always has ``changed``, and has ``warnings`` if there are any. It keeps ``diff``
    after a success only in diff mode.
    """
    with temporary_key_files(), limited_plugins():
        return _run_for_result(run, module)


def read_side_by_side(run: RunFunction, modules: Mapping[str, Module[Any]]) -> dict[str, dict[str, Any]]:
    """Run ``run()`` for several module calls at the same time, and return the result of each that has nothing to do.

    A call is ended as soon as it would write to an API server, take the Lease, wait, or display a line. Such a
    call is missing in the result, and so is one that fails. The caller must give those to ``execute``, with a new
    ``Module``. The results have the keys of ``modules``.
    """

    def read(module: Module[Any]) -> dict[str, Any] | None:
        # A change by a command in a Pod is displayed first, needs the Lease, or ends the reading itself.
        reader = replace(module, output=lambda _line: end_reading(), is_patient=False)
        with start_reading() as reading:
            result = _run_for_result(run, reader)
        return None if reading.has_ended or result.get("failed") else result

    with temporary_key_files(), limited_plugins():
        results = map_parallel(read, list(modules.values()))
    return {key: result for key, result in zip(modules, results, strict=True) if result}


def _run_for_result(run: RunFunction, module: Module[Any]) -> dict[str, Any]:
    """Call ``run(module)``, and return its result or its error as the result of a task, without secrets.

    Any exception becomes a result with ``failed`` and ``msg``. The result always has ``changed``, gets the module's
    ``warnings``, and keeps ``diff`` after a success only in diff mode. A patient module is repeated after timeouts.
    """
    if IMPORT_ERROR:
        return {"failed": True, "changed": False, "msg": MISSING_LIBRARY.format(problem=IMPORT_ERROR)}
    try:
        result = {"changed": False, **_repeat_after_timeouts(run, module)}
        if not module.diff:
            result.pop("diff", None)
    except ModuleError as problem:
        result = {"changed": False, **problem.result, "failed": True, "msg": str(problem)}
    except ApiError as problem:
        cure = " If the cluster is only slow, raise kubeblocks_request_timeout." if module.is_patient else ""
        result = {"changed": False, "failed": True, "msg": f"{problem}{cure if problem.is_timeout else ''}"}
    except Exception as problem:  # without this, Ansible would show it, and perhaps a credential in it
        message = f"unexpected error, please report it: {type(problem).__name__}: {problem}"
        result = {"changed": False, "failed": True, "msg": message, "exception": traceback.format_exc()}
    if module.warnings:
        result["warnings"] = list(module.warnings)
    return hide_result_secrets(result)


class _ModuleWithoutLog(AnsibleModule):  # type: ignore[misc]
    """Keep the options of a module out of the system's log, because Helm values may contain secrets."""

    def log(self, msg: str, log_args: Mapping[str, Any] | None = None) -> None:
        """Write nothing. Ansible calls this with all options when a module starts."""


def run_module(spec: type[Spec], run: RunFunction) -> None:
    """Run ``run`` as an ordinary Ansible module in a process of its own, print its result, and exit.

    ``spec`` is the class that declares the module's options, which Ansible validates first. The lines that ``run``
    displays are returned in ``output_lines``, for the action plugin to show.
    """
    ansible_module = _ModuleWithoutLog(argument_spec=make_argument_spec(spec), supports_check_mode=True)
    lines: list[str] = []
    module = Module(
        make_spec(spec, ansible_module.params), ansible_module.check_mode, ansible_module._diff, lines.append
    )
    result = execute(run, module) | ({OUTPUT: lines} if lines else {})
    result["invocation"] = {}  # otherwise Ansible adds all options
    for text in result.pop("warnings", []):
        ansible_module.warn(text)
    if result.pop("failed", False):
        ansible_module.fail_json(**result)
    ansible_module.exit_json(**result)
