"""Test that files agree: roles and their argument specs, modules and actions, options and documentation."""

import importlib
import inspect
import re
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import catalog
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import (
    list_options,
    make_argument_spec,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import OneContextSpec
from ansible_collections.kubernetes.core.plugins.module_utils.args_common import AUTH_ARG_SPEC
from helpers.findings import NEVER_ACCEPTED
from publish import generate
from publish.options import list_specs

ROOT = Path(__file__).parents[2]
COLLECTION = "ansible_collections.kubeblocks.multicluster.plugins"
MODULES = sorted(path.stem for path in (ROOT / "plugins" / "modules").glob("*.py"))
ROLES = sorted({path.name for path in (ROOT / "roles").iterdir()} - {"common"})
SOURCES = ("plugins", "lab", "roles", "playbooks", "tests")


@cache
def read_yaml(path: Path) -> Any:
    """Return the parsed content of a YAML file, which is cached and must not be changed."""
    return yaml.safe_load(path.read_text())


# Roles


def read_entry_points(role: str) -> dict[str, dict[str, Any]]:
    """Return the argument spec of each entry point of a role, by the name of the entry point."""
    path = ROOT / "roles" / role / "meta" / "argument_specs.yml"
    specs: dict[str, dict[str, Any]] = read_yaml(path)["argument_specs"]
    return specs


def test_generated_files_are_up_to_date() -> None:
    stale = [str(path) for path, text in generate.make_files().items() if path.read_text() != text]
    assert stale == [], "run make generate"


@pytest.mark.parametrize("role", ROLES)
def test_names_of_variables_and_entry_points(role: str) -> None:
    folder = ROOT / "roles" / role
    assert all(key.startswith(f"{role}_") for key in read_yaml(folder / "defaults" / "main.yml"))
    if (folder / "vars" / "main.yml").exists():
        assert all(key.startswith(f"__{role}_") for key in read_yaml(folder / "vars" / "main.yml"))
    assert all((folder / "tasks" / f"{name}.yml").exists() for name in read_entry_points(role))


# Modules


def test_each_module_has_an_action_in_the_action_group() -> None:
    actions = sorted(path.stem for path in (ROOT / "plugins" / "action").glob("*.py"))
    group = read_yaml(ROOT / "meta" / "runtime.yml")["action_groups"]["kubeblocks"]
    assert MODULES == actions == sorted(group)
    assert len(MODULES) >= 10


@pytest.mark.parametrize("name", MODULES)
def test_no_option_is_a_secret(name: str) -> None:
    """Check that no option of a module has ``no_log``, except for the passwords of users.

    Actions do not remove secret options from results, so secrets are read from Secrets and files instead. Helm values
    may contain secrets, but are not returned. With ``no_log``, Ansible would hide each of their words in all output.
    """
    options = list(make_argument_spec(list_specs()[name]).items())
    for key, option in options:
        assert not option.get("no_log") or key == "password"
        options.extend((option.get("options") or {}).items())


def test_authentication_options_are_those_of_kubernetes_core() -> None:
    assert {"kubeconfig", "context"} <= list_options(OneContextSpec).keys() & AUTH_ARG_SPEC.keys()


@pytest.mark.parametrize("name", MODULES)
def test_modules_that_write_have_what_the_check_of_identity_needs(name: str) -> None:
    """Check that each module that writes has the options with which a cluster's identity is checked.

    ``database_endpoints`` is exempt because it only writes files. The other two exempt modules also work without a
    control plane, and check for themselves what they write to. tests/integration/test_identity.py tries the others.
    """
    is_exempt = name.endswith("_info") or name in ("database_endpoints", "database_backup", "uninstall")
    assert is_exempt or issubclass(list_specs()[name], OneContextSpec)


def test_variable_is_declared_once() -> None:
    declared: dict[str, str] = {}
    for spec in list_specs().values():
        for option in list_options(spec).values():
            if option.variable:
                assert declared.setdefault(option.variable, option.description) == option.description, option.variable
    assert declared


# Files


def read_files() -> Iterator[tuple[Path, str]]:
    """Yield the relative path and the content of each text file that git does not ignore."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", "-z"]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout.split("\0")
    for name in sorted({*listed} - {""}):
        path = ROOT / name
        if path.is_file():
            try:
                yield path.relative_to(ROOT), path.read_text()
            except UnicodeDecodeError:
                continue


# Assembled here, because this file is checked too.
_FOLDERS = re.compile(r"(?<![\w.:/$}-])/(?:%s)/" % "|".join(["work", "root"]))  # noqa: UP031 - the pattern has braces


def test_pattern_of_local_folders() -> None:
    work, root = ("/" + name + "/" for name in ("work", "root"))
    for text in (work, f"see {root}x", f"'{work}main'", f"({root}.cache)"):
        assert _FOLDERS.search(text), text
    for text in (f"home{work}", f"https://example.org{work}", f"$HOME{work}x", f"..{root}", work[:-1], "/workshop/"):
        assert not _FOLDERS.search(text), text


def test_no_file_names_a_local_folder() -> None:
    matches = [f"{path}: {match[0]}" for path, text in read_files() for match in _FOLDERS.finditer(text)]
    assert matches == []


def test_git_ignores_no_source() -> None:
    """Check that git ignores no source file, since a pattern for build folders could also match a package."""
    paths = [path.relative_to(ROOT) for top in SOURCES for path in (ROOT / top).rglob("*")]
    sources = [
        path for path in paths if path.suffix in (".py", ".yml", ".go") and path.parts[:2] != ("tests", "output")
    ]
    names = "\0".join(map(str, sources))
    command = ["git", "check-ignore", "--stdin", "-z"]
    result = subprocess.run(command, cwd=ROOT, input=names, capture_output=True, text=True, check=False)
    assert sorted(result.stdout.split("\0"))[1:] == []


def test_findings_that_nobody_may_accept() -> None:
    assert {kind.id for kind in catalog.KINDS if kind.acceptance == catalog.NEVER} == NEVER_ACCEPTED


@pytest.mark.parametrize("name", MODULES)
def test_actions_use_run_and_spec_of_their_module(name: str) -> None:
    module = importlib.import_module(f"{COLLECTION}.modules.{name}")
    action = importlib.import_module(f"{COLLECTION}.action.{name}").ActionModule
    assert module.run.__module__ == module.__name__
    assert module.run is action.RUN
    assert f"run_module({action.SPEC.__name__}, run)" in inspect.getsource(module.main)
    fragments = yaml.safe_load(module.DOCUMENTATION)["extends_documentation_fragment"]
    assert fragments[0] == f"kubeblocks.multicluster._options.{name}"


@pytest.mark.parametrize("name", MODULES)
def test_module_is_either_listed_for_users_or_says_that_it_is_internal(name: str) -> None:
    section = (ROOT / "docs" / "reference" / "playbooks.md").read_text().partition("## Modules in your own tasks")[2]
    documentation = importlib.import_module(f"{COLLECTION}.modules.{name}").DOCUMENTATION
    assert (f"| `{name}` |" in section) != ("_attributes.internal" in documentation)


def test_commands_are_only_made_where_a_test_runs_them() -> None:
    """Check that no finding gets a command that the story ``advice`` does not know.

    The refusals of failover and failback repeat the user's own command, which the story ``failover`` runs.
    """
    makers = {path.name for path in (ROOT / "plugins").rglob("*.py") if re.search(r"\bCommand\(", path.read_text())}
    assert makers == {"commands.py", "next_command.py"}
