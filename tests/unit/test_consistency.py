"""Test that files agree: roles and their argument specs, modules and actions, options and documentation."""

from __future__ import annotations

import importlib
import re
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml
from ansible.parsing.dataloader import DataLoader
from ansible.template import Templar

from ansible_collections.kubeblocks.multicluster.plugins.filter.operator_rules import version_defaults
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import catalog
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import AUTH_OPTIONS
from ansible_collections.kubernetes.core.plugins.module_utils.args_common import AUTH_ARG_SPEC
from helpers.findings import NEVER_ACCEPTED
from publish import generate, variables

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


@pytest.mark.parametrize("role", ROLES)
def test_defaults_and_argument_specs_have_the_same_keys(role: str) -> None:
    defaults = read_yaml(ROOT / "roles" / role / "defaults" / "main.yml")
    entry_points = read_entry_points(role)
    assert "main" in entry_points
    for name, entry_point in entry_points.items():
        assert set(entry_point["options"]) == set(defaults), name
        assert all(isinstance(option["description"], str) for option in entry_point["options"].values()), name


@pytest.mark.parametrize("role", [*ROLES, "common"])
def test_argument_specs_show_the_defaults(role: str) -> None:
    """Check that the argument spec of a role has the same defaults as the role.

    ansible-doc and the reference read the defaults from the argument spec. An expression is shown there as its result
    for an empty inventory.
    """
    files = ("common/vars", "common/defaults", f"{role}/defaults")
    loaded = [
        DataLoader().load_from_file(str(ROOT / "roles" / name / "main.yml"), trusted_as_template=True) for name in files
    ]
    facts = {name: name.upper() for name in ("inventory_hostname", "inventory_dir", "inventory_file")}
    # The filters that compute these variables are not loaded here.
    filtered = {"__common_databases": [{"namespace": "etcd"}], "__common_of_version": version_defaults("1.0.2")}
    templar = Templar(variables=facts | loaded[0] | loaded[1] | loaded[2] | filtered)
    options = variables.read_spec(role)["options"]
    assert {name: option["default"] for name, option in options.items() if "default" in option} == templar.template(
        loaded[2]
    )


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


def test_shared_variables_are_documented() -> None:
    """Check that the argument spec of the role ``common`` lists exactly the variables that all roles share.

    Variables that are read from other hosts have no default, because the filter ``contexts`` would not see it.
    """
    of_hosts = {"kubeblocks_name", "kubeblocks_server", "kubeblocks_control_plane_is_data_plane", "failure_domain"}
    of_hosts.add("kubeblocks_storage_classes")
    assert variables.read_spec("common")["options"].keys() == {
        *read_yaml(ROOT / "roles/common/defaults/main.yml"),
        *of_hosts,
    }


# Modules


def test_each_module_has_an_action_in_the_action_group() -> None:
    actions = sorted(path.stem for path in (ROOT / "plugins" / "action").glob("*.py"))
    group = read_yaml(ROOT / "meta" / "runtime.yml")["action_groups"]["kubeblocks"]
    assert MODULES == actions == sorted(group)
    assert len(MODULES) >= 10


@pytest.mark.parametrize("name", MODULES)
def test_actions_use_run_and_arguments_of_their_module(name: str) -> None:
    module = importlib.import_module(f"{COLLECTION}.modules.{name}")
    action = importlib.import_module(f"{COLLECTION}.action.{name}").ActionModule
    assert module.run.__module__ == module.__name__
    assert (module.ARGUMENT_SPEC, module.run) == (action.ARGUMENT_SPEC, action.RUN)


def read_documented_options(name: str) -> dict[str, Any]:
    """Return the options in the documentation of a module and in its fragments, by name.

    Also asserts that the documentation names this module, and that all descriptions consist of strings.
    """
    documentation = yaml.safe_load(importlib.import_module(f"{COLLECTION}.modules.{name}").DOCUMENTATION)
    assert documentation["module"] == name
    options: dict[str, Any] = dict(documentation.get("options", {}))
    for reference in documentation["extends_documentation_fragment"]:
        fragment, _, variant = reference.removeprefix("kubeblocks.multicluster.").partition(".")
        body = importlib.import_module(f"{COLLECTION}.doc_fragments.{fragment}").ModuleDocFragment
        text = getattr(body, variant.upper() or "DOCUMENTATION")
        more = yaml.safe_load(text).get("options", {})
        options |= {
            key: option | options.get(key, {}) for key, option in more.items()
        }  # the module overrides its fragments
    texts = [documentation["description"], *(option["description"] for option in options.values())]
    assert all(isinstance(line, str) for text in texts for line in ([text] if isinstance(text, str) else text))
    return options


def normalize(option: dict[str, Any], inner: str) -> dict[str, Any]:
    """Return those keys of an option that argument specs and documentation have in common.

    ``inner`` is the key under which the option has its nested options, which are normalized too.
    """
    common = {key: option.get(key) for key in ("default", "elements", "choices")}
    nested = option.get(inner) or {}
    return {
        **common,
        "type": option.get("type", "str"),
        "required": bool(option.get("required")),
        "options": {name: normalize(entry, inner) for name, entry in nested.items()},
    }


@pytest.mark.parametrize("name", MODULES)
def test_documentation_matches_the_argument_spec(name: str) -> None:
    spec = importlib.import_module(f"{COLLECTION}.action.{name}").ActionModule.ARGUMENT_SPEC
    documented = read_documented_options(name)
    assert set(documented) == set(spec)
    for option, entry in spec.items():
        assert normalize(documented[option], "suboptions") == normalize(entry, "options"), option


@pytest.mark.parametrize("name", MODULES)
def test_no_option_is_a_secret(name: str) -> None:
    """Check that no option of a module has ``no_log``, except for Helm values and the passwords of users.

    Actions do not remove secret options from results, so secrets are read from Secrets and files instead. Helm values
    may contain secrets, but are not returned. The module for users hides their passwords.
    """
    options = list(importlib.import_module(f"{COLLECTION}.modules.{name}").ARGUMENT_SPEC.items())
    for key, option in options:
        assert not option.get("no_log") or key in ("operator_values", "values", "password")
        options.extend((option.get("options") or {}).items())


def test_authentication_options_are_those_of_kubernetes_core() -> None:
    assert {"kubeconfig", "context"} <= AUTH_OPTIONS.keys()
    assert {"kubeconfig", "context"} <= AUTH_ARG_SPEC.keys()


@pytest.mark.parametrize("name", MODULES)
def test_modules_that_write_have_what_the_check_of_identity_needs(name: str) -> None:
    """Check that each module that writes has the options with which a cluster's identity is checked.

    ``client_certificates`` is exempt because it only writes files. The other two exempt modules also work without a
    control plane, and check for themselves what they write to. tests/integration/test_identity.py tries the others.
    """
    spec = importlib.import_module(f"{COLLECTION}.modules.{name}").ARGUMENT_SPEC
    assert (
        name.endswith("_info")
        or name in ("client_certificates", "database_backup", "uninstall")
        or spec.keys() >= AUTH_OPTIONS.keys()
    )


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
