"""Test the findings about misspelled variables, and about values that cannot be read.

One test runs playbooks, without any cluster.
"""

import re
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import yaml

from ansible_collections.kubeblocks.multicluster.plugins.filter.variable_mistakes import read_options
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings.finding import Severity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import variables
from helpers.playbooks import ROOT, make_environment

TYPOS = {
    "restore_time": "restore_target_time",
    "restore_traget_time": "restore_target_time",
    "postgresql_paramters": "postgresql_parameters",
    "postgresql_termination_polcy": "postgresql_termination_policy",
    "postgresql_user": "postgresql_users",
    "metrics_enable": "metrics_enabled",
    "backup_keep_day": "backup_keep_days",
    "backup_days_keep": "backup_keep_days",
    "ETCD_STORAGE": "etcd_storage",
}
OF_OTHER_ROLES = ["postgresql_pg_hba", "postgresql_port", "etcd_data_dir", "backup_user", "metrics_server_version"]


def check(name: str) -> list[str]:
    """Return the severities of the finding about a variable's name in three places, with "" for no finding.

    The places are the command line, the inventory in a run of ``site``, and the inventory in a run of ``failover``.
    """
    places = [(True, False), (False, True), (False, False)]
    findings = [variables.check_name(name, read_options(), is_given=one, is_strict=other) for one, other in places]
    return [each.severity if each else "" for each in findings]


@pytest.mark.parametrize("name", TYPOS)
def test_typo(name: str) -> None:
    assert check(name) == [Severity.FAIL, Severity.FAIL, Severity.WARN]
    assert f"nearest one is {TYPOS[name]}." in str(
        variables.check_name(name, read_options(), is_given=True, is_strict=True)
    )


@pytest.mark.parametrize("name", [*OF_OTHER_ROLES, "postgres_version", "restor_target_time", "failure_domian"])
def test_name_that_may_be_of_another_role(name: str) -> None:
    assert check(name) == [Severity.FAIL, Severity.WARN, Severity.WARN]


def test_names_that_are_known_or_have_nothing_to_do_with_ours() -> None:
    texts = "\n".join(path.read_text() for path in ROOT.glob("roles/*/tasks/*.yml"))
    results = re.findall(r"(?:register: |set_fact:\n +)([a-z]\w+)", texts)
    others = ["vault_reports", "groups", "inventory_hostname", "group_names", "region"]
    assert [name for name in [*read_options(), *results, *others] if any(check(name))] == []
    assert [name for name in read_options() if not name.startswith(variables.PREFIXES)] == ["failure_domain"]


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("postgresql_storage", "20GB", "postgresql_storage is not a size. Write it like this: 10Gi"),
        ("etcd_quota", "500m", "etcd_quota is not a size"),
        ("postgresql_users", "[shop]", "is not a list of dictionaries. Write it like this: [{name: shop,"),
        ("postgresql_parameters", "[work_mem]", "is not a dictionary. Write it like this: {work_mem: 16MB}"),
        ("backup_keep_days", "14d", "backup_keep_days is not a number. Write it like this: 14"),
        ("backup_keep_days", "no", "backup_keep_days is not a number"),
        ("cluster_mesh_id", "one", "cluster_mesh_id is not a whole number"),
        ("etcd_resources", "{limits: {memory: 4GB}}", "memory in etcd_resources is not a quantity"),
        ("postgresql_users", "[{name: a, password: 01234567}]", "The password of a in postgresql_users is not a text"),
        ("postgresql_users", "[{name: a, password: postgres}]", "is easy to guess"),
        ("postgresql_clusters", "[{name: a, storage: 1 TB}]", "storage in the entry a of postgresql_clusters is not"),
        ("postgresql_clusters", "[{name: a, users: [{name: b, password: yes}]}]", "The password of b in users in the"),
    ],
)
def test_value_that_cannot_be_read(name: str, text: str, message: str) -> None:
    (found,) = variables.find_unreadable(name, yaml.safe_load(text), read_options())
    assert message in found


def test_all_defaults_can_be_read() -> None:
    for name, option in read_options().items():
        assert [*variables.find_unreadable(name, option.get("default"), read_options())] == []


def run(folder: Path, playbook: str, inventory: dict[str, Any]) -> str:
    """Run a playbook without a kubeconfig, and return its output on one line.

    ``inventory`` has the variables of the only data plane.
    """
    hosts = {"control_plane": {"hosts": {"control": None}}, "data_plane": {"hosts": {"k8s-1": inventory}}}
    own = {"kubeblocks_kubeconfig": str(folder / "missing"), "ansible_python_interpreter": sys.executable}
    (folder / "hosts.yml").write_text(yaml.safe_dump({"all": {"vars": own, "children": hosts}}))
    command = [str(Path(sys.executable).parent / "ansible-playbook"), "-i", str(folder / "hosts.yml")]
    command.append(f"playbooks/{playbook}.yml")
    done = subprocess.run(command, cwd=ROOT, env=make_environment(), capture_output=True, text=True, check=False)
    return " ".join((done.stdout + done.stderr).split())


def test_inventory_stops_site_and_not_failover(tmp_path: Path) -> None:
    inventory = {
        "postgresql_paramters": {},
        "postgresql_pg_hba": "{{ undefined }}",
        "postgresql_storage": "20GB",
        "postgresql_users": [{"name": "a", "password": "{{ undefined }}"}, "{{ undefined }}"],
        "postgresql_version": "{{ undefined }}",
    }
    output = run(tmp_path, "site", inventory)
    warnings, _error, mistakes = output.partition("Nothing was done.")
    assert "postgresql_paramters" in mistakes and "postgresql_storage is not a size" in mistakes
    assert "postgresql_version" not in output and "postgresql_users" not in output
    assert "no variable postgresql_pg_hba" in output and "failed=1" in output and not warnings.count("ok:")
    output = run(tmp_path, "failover", inventory)
    assert "no variable postgresql_paramters" in output and "Nothing was done." not in output
