"""Test the Secrets with the logins of applications, in namespaces that their teams control."""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import tls
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql import rotation
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.logins import LoginSecrets
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.logins import Login, make_record
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.failover import FailoverSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import derive
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import OneContextSpec
from helpers.kubeblocks import make_client, make_cluster, make_namespace
from helpers.objects import create_objects
from helpers.playbooks import kubectl
from helpers.specs import to_spec
from lab.settings import Lab

PLANE, NAME = "k8s-1", "db-login-shop"
DATABASE = Database("logins", "db", "postgresql", ["k8s-2", "k8s-3", "k8s-4"], 3)
TEAMS = ("team-a", "team-b")
NEW = "the new password"


@pytest.fixture
def lab(api_lab: Lab) -> Iterator[Lab]:
    """Yield the lab with the certificates of a PostgreSQL, and with the namespaces of two teams in a data plane."""
    files = create_authority().make_files(["db"], has_clients=False)
    certificates = tls.make_secret(DATABASE, tls.get_files_name("db"), files)
    with ExitStack() as stack:
        stack.enter_context(create_objects(api_lab, "control", make_namespace("logins"), certificates))
        for team in TEAMS:
            stack.enter_context(create_objects(api_lab, PLANE, make_namespace(team)))
            stack.callback(kubectl, api_lab, PLANE, "delete", "secrets", "-n", team, "--all")
        yield api_lab


def make_secrets(lab: Lab) -> LoginSecrets:
    """Return a ``LoginSecrets`` that writes to the data plane with the namespaces of the teams."""
    params = {"context": "control", "kubeconfig": str(lab.kubeconfig), "request_timeout": 60, "members_timeout": 60}
    return LoginSecrets(Module(to_spec(OneContextSpec, params)), {PLANE: make_client(lab, PLANE)}, DATABASE, bool)


def get_secret(lab: Lab, namespace: str, name: str = NAME) -> Any:
    """Return a Secret of the data plane with the namespaces of the teams, or None if it does not exist."""
    return make_client(lab, PLANE).get(f"/api/v1/namespaces/{namespace}/secrets/{name}")


def test_only_the_secrets_that_were_written_are_deleted(lab: Lab) -> None:
    secrets = make_secrets(lab)
    secrets.write("shop", Login("password", "shop", ["team-a"]))
    text = kubectl(lab, PLANE, "get", "secret", "-n", "team-a", NAME, "-o", "yaml")
    text = "\n".join(line for line in text.splitlines() if "resourceVersion" not in line and "uid" not in line)
    for copy in (text.replace("team-a", "team-b"), text.replace(NAME, "mine")):
        kubectl(lab, PLANE, "create", "-f", "-", stdin=copy)
    secrets.delete_obsolete({"shop": Login("password", "shop", None)})  # a new control plane knows no namespaces
    secrets.delete_obsolete({})  # the record of logins is lost
    assert get_secret(lab, "team-a")
    secrets.delete_obsolete({"shop": Login("password", "shop", [])})
    assert not get_secret(lab, "team-a")
    assert get_secret(lab, "team-b") and get_secret(lab, "team-a", "mine") and secrets.failures == []


def test_no_new_secret_leads_to_a_database_that_is_not_ready(lab: Lab) -> None:
    """Check that no Secret is created for a database that is not ready, but an existing one gets the password."""
    secrets = make_secrets(lab)
    secrets.write("shop", Login("the old password", "shop", ["team-a"]))
    secrets.write("shop", Login(NEW, "shop", TEAMS), is_ready=False)
    assert decode_secret(get_secret(lab, "team-a"))["password"] == NEW and not get_secret(lab, "team-b")


def test_no_team_keeps_a_cluster_from_returning(lab: Lab) -> None:
    """Check that a team's Secret that can neither be changed nor replaced only causes warnings.

    The Secret of the other team still gets the new password.
    """
    secrets = make_secrets(lab)
    secrets.write("shop", Login("the old password", "shop", TEAMS))
    patch = ["patch", "secret", "-n", "team-a", NAME, "-p"]
    kubectl(lab, PLANE, *patch, json.dumps({"immutable": True, "metadata": {"finalizers": ["team.example/keep"]}}))
    cluster = make_cluster("logins", "db", ",".join(DATABASE.placement), componentSpecs=[{"name": "postgresql"}])
    try:
        with create_objects(lab, "control", make_record(DATABASE, {"shop": Login(NEW, "shop", TEAMS)})):
            assert rotation._update_database(
                secrets.module.with_spec(derive(FailoverSpec, secrets.module.spec, context="control")),
                secrets.clients,
                cluster,
            )
    finally:
        kubectl(lab, PLANE, *patch, json.dumps({"metadata": {"finalizers": None}}))
    assert decode_secret(get_secret(lab, "team-b"))["password"] == NEW
    immutable, failed = secrets.module.warnings
    assert "is immutable" in immutable and "may lack the present password" in failed
