"""Change the source of a module in memory, to find out whether a test notices."""

import importlib
import sys
from functools import cache
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any

import pytest

_UNIT_TESTS = Path(__file__).parents[1] / "unit"
_PACKAGE = "ansible_collections.kubeblocks.multicluster.plugins.module_utils"
# Changed file below module_utils, file of tests, test → old source, new source, and the test's parameter or None.
Mutations = dict[tuple[str, str, str], list[tuple[str, str, Any]]]
_PASSED: set[tuple[str, str, str]] = set()  # file, test and parameter of tests that pass with the original source


def load_module(path: str, name: str, old: str = "", new: str = "") -> ModuleType:
    """Execute a file as a new module with this name, with ``old`` replaced by ``new``, and return the module.

    ``old`` must occur exactly once, unless it is empty. Nothing changes on disk or in ``sys.modules``.
    """
    module = ModuleType(name)
    exec(_compile(path, old, new), module.__dict__)  # noqa: S102
    return module


@cache
def _compile(path: str, old: str, new: str) -> CodeType:
    source = Path(path).read_text()
    assert not old or source.count(old) == 1, f"{old!r} occurs {source.count(old)} times in {path}"
    return compile(source.replace(old, new) if old else source, path, "exec")


def is_detected(
    file: str, tests: str, test: str, mutation: tuple[str, str, Any], monkeypatch: pytest.MonkeyPatch
) -> bool:
    """Return whether a unit test fails when the source of a module is mutated.

    ``file`` is the module's path below module_utils, and ``tests`` is the path of the test's file below tests/unit.
    ``mutation`` has the old source, the new source, and the test's parameter or None. Raises AssertionError if the test
    does not pass with the original source.
    """
    old, new, parameter = mutation
    name = f"{_PACKAGE}.{file.removesuffix('.py').replace('/', '.')}"
    path = str(_UNIT_TESTS / tests)
    original = importlib.import_module(name)
    if (path, test, repr(parameter)) not in _PASSED:
        assert not _fails(load_module(path, "original_tests"), test, parameter)
        _PASSED.add((path, test, repr(parameter)))
    monkeypatch.setitem(sys.modules, name, load_module(str(original.__file__), name, old, new))
    return _fails(load_module(path, "mutation_tests"), test, parameter)


def _fails(tests: ModuleType, test: str, parameter: Any) -> bool:
    function = getattr(tests, test)
    try:
        function() if parameter is None else function(parameter)
    except AssertionError, ArithmeticError, LookupError:
        return True
    return False
