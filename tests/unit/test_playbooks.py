"""Test playbooks with ``--limit``, ``--tags``, ``become`` and other strategies.

The playbooks that are run here are refused or fail early, so they need no cluster.
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

ROOT = Path(__file__).parents[2]
PLAYBOOKS = sorted((ROOT / "playbooks").rglob("*.yml"))
LIMIT_CHECK = "common/require_hosts.yml"


@cache
def read_yaml(path: Path) -> Any:
    """Return the parsed content of a YAML file, which is cached and must not be changed."""
    return yaml.safe_load(path.read_text())


@pytest.mark.parametrize("path", PLAYBOOKS, ids=lambda path: path.stem)
def test_plays_do_not_depend_on_the_configuration_of_ansible(path: Path) -> None:
    """Check that each play sets the strategy ``linear`` and turns ``become`` off.

    With ``become``, root's kubeconfig would be used. With the strategy ``free``, ``run_once`` is ignored.
    """
    for play in (each for each in read_yaml(path) if "hosts" in each):
        assert (play["strategy"], play["vars"]["ansible_become"]) == ("ansible.builtin.linear", False), play["name"]


@pytest.mark.parametrize("path", PLAYBOOKS, ids=lambda path: path.stem)
def test_playbooks_of_the_control_plane_check_the_limit(path: Path) -> None:
    plays = read_yaml(path)
    needs_control_plane = path.name != "site.yml" and any(play.get("hosts") == "control_plane" for play in plays)
    assert (plays[0].get("ansible.builtin.import_playbook") == LIMIT_CHECK) is needs_control_plane


def test_included_tasks_have_the_tags_of_their_role() -> None:
    """Check that each ``include_tasks`` applies the tag of its role to the included tasks.

    An include does not pass on its own tags, so ``--tags`` would skip the included tasks.
    """
    includes = 0
    for path in (ROOT / "roles").glob("*/tasks/*.yml"):
        for line, text in enumerate(lines := path.read_text().splitlines()):
            if "include_tasks:" in text and path.parts[-3] != "common":  # these inherit the tags of an import
                includes += 1
                assert f"tags: [{path.parts[-3]}]" in lines[line + 3], path
    assert includes > 5


def run(folder: Path, playbook: str, *words: str) -> str:
    """Run a playbook without a kubeconfig, assert that it fails, and return its output on one line."""
    inventory = {"control_plane": {"hosts": {"control": None}}, "data_plane": {"hosts": {"a": None, "b": None}}}
    (folder / "hosts.yml").write_text(yaml.safe_dump(inventory))
    command = [str(Path(sys.executable).parent / "ansible-playbook"), "-i", str(folder / "hosts.yml")]
    environment = {**os.environ, "ANSIBLE_COLLECTIONS_PATH": str(ROOT / ".cache" / "tree"), "ANSIBLE_NOCOLOR": "1"}
    done = subprocess.run(
        [*command, f"playbooks/{playbook}.yml", *words],
        capture_output=True,
        text=True,
        cwd=ROOT,
        env={**environment, "KUBECONFIG": str(folder / "none")},
        timeout=300,
        check=False,
    )
    assert done.returncode != 0
    return " ".join((done.stdout + done.stderr).split())


@pytest.mark.parametrize("playbook", ["status", "failover"])
def test_limit_without_the_control_plane(playbook: str, tmp_path: Path) -> None:
    """Check that a playbook fails if ``--limit`` excludes the control plane.

    Ansible alone would do nothing and report success.
    """
    message = "Nothing was done, because --limit excludes control. Run this playbook without --limit, or include it."
    assert message in run(tmp_path, playbook, "--limit", "a")


NEW = "Nothing was written, because the operator does not use b yet."
MISSING = "cannot find context"
SITE: Mapping[str, tuple[list[str], list[str], str]] = {
    "a new data plane, and a limit": (["b"], ["--limit", "control,b"], NEW),
    "a new data plane, and one tag": (["b"], ["--tags", "data_plane"], NEW),
    "a new data plane, and both tags": (["b"], ["--tags", "data_plane,control_plane"], MISSING),
    "all data planes are in use": ([], ["--limit", "a", "--tags", "data_plane"], MISSING),
}


@pytest.mark.parametrize("name", SITE)
def test_parts_of_site(name: str, tmp_path: Path) -> None:
    """Check whether ``site`` stops or continues if only parts of it run.

    Preflight is skipped, and its result is given as a variable. If ``site`` continues, it fails because the kubeconfig
    is missing.
    """
    new, words, expected = SITE[name]
    report = {"marked": [], "new_data_planes": new}
    variables = json.dumps({"preflight_result": {"preflight_report": report}})
    words = words if "--skip-tags" in words else [*words, "--skip-tags", "preflight"]
    assert expected in run(tmp_path, "site", "-e", variables, *words)


def test_site_without_preflight(tmp_path: Path) -> None:
    assert "site needs the result of preflight" in run(tmp_path, "site", "--skip-tags", "preflight")


def test_kubernetes_core_only_gets_verified_clusters() -> None:
    paths = [path for path in [*ROOT.glob("roles/*/*/*.yml"), *PLAYBOOKS] if "kubernetes.core." in path.read_text()]
    assert {str(path.relative_to(ROOT)) for path in paths} == {"roles/common/tasks/helm.yml"}
    for path in paths:
        (given,) = [task | task[key] for task in read_yaml(path) for key in task if key.startswith("kubernetes.core.")]
        assert all(given[key].endswith(f".identity.{key} }}}}") for key in ("kubeconfig", "context", "environment"))


def test_no_error_is_replaced_by_a_condition() -> None:
    """Check that no task fails by ``failed_when``. Ansible would name that keyword as the error, and not the reason."""
    paths = [*ROOT.glob("roles/*/*/*.yml"), *PLAYBOOKS]
    assert {value for path in paths for value in re.findall(r"failed_when: (\S+)", path.read_text())} == {"false"}


def test_error_of_failover_is_shown_as_the_error(tmp_path: Path) -> None:
    assert re.search(r"\[ERROR\]: Task failed: Action failed: \w+: cannot find context", run(tmp_path, "failover"))
