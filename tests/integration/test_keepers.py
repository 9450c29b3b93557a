"""Test a keeper with its own token on a real API server.

No kubelet runs, so the tests give the Pods their states.
"""

import logging
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks import keeper_pod, keepers
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.restores import Restore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.roll import get_pod_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.keepers import (
    get_keeper_name,
    make_keeper,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.volumes import get_claim_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.kubeblocks import make_client, make_namespace
from helpers.objects import await_default_account, create_objects, create_token
from helpers.waiting import wait_until
from lab.settings import Lab

CONTEXT, MEMBER = "k8s-1", "etcd-etcd-0"
OWNER = {"apiVersion": "workloads.kubeblocks.io/v1", "kind": "InstanceSet", "name": "etcd-etcd", "uid": "in control"}
HELD = {"metadata": {"finalizers": ["example.com/held"]}}


@dataclass
class Member:
    """Hold one member of a database, its keeper, and the client of an administrator of their cluster."""

    client: Client
    database: Database
    keeper: keeper_pod.Keeper

    @property
    def pod_path(self) -> str:
        """Return the API path of the member's Pod."""
        return get_pod_path(self.database, MEMBER)

    @property
    def claim_path(self) -> str:
        """Return the API path of the member's PersistentVolumeClaim."""
        return get_claim_path(self.database, MEMBER)

    def create_claim(self) -> None:
        """Create the member's PersistentVolumeClaim."""
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        self.client.create(self.claim_path.rpartition("/")[0], {"metadata": {"name": f"data-{MEMBER}"}, "spec": spec})

    def create_pod(self) -> None:
        """Create the member's Pod, with an InstanceSet as its owner, as the operator does."""
        volume = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{MEMBER}"}}
        spec = {"containers": [{"name": "etcd", "image": "etcd"}], "volumes": [volume]}
        owners = [OWNER | {"controller": True, "blockOwnerDeletion": True}]
        metadata = {"name": MEMBER, "labels": self.database.labels, "ownerReferences": owners}
        self.client.create(self.pod_path.rpartition("/")[0], {"metadata": metadata, "spec": spec})

    def end_pod(self) -> None:
        """Set the phase of the member's Pod to ``Failed``."""
        self.client.patch(f"{self.pod_path}/status", {"status": {"phase": "Failed"}})

    def keep(self) -> Any:
        """Let the keeper take enough steps for anything that it would do, and return the Pod, or None."""
        for _step in range(4):
            self.keeper.take_step()
        return self.client.get(self.pod_path)


def is_allowed(keeper: keeper_pod.Keeper) -> bool:
    """Return whether the keeper can read its objects, which shows that its permissions are in effect."""
    try:
        keeper.read()
    except OSError:
        return False
    return True


def is_refused(member: Member) -> bool:
    """Return whether the API server refuses a dry run that creates the Pod which the keeper has saved."""
    saved = member.keeper.read().saved
    assert saved
    try:
        member.client.create(member.pod_path.rpartition("/")[0], saved.pod, dry_run=True)
    except ApiError:
        return True
    return False


@pytest.fixture
def member(
    api_lab: Lab, request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Member]:
    """Yield a member in a namespace of its own, whose keeper has already saved its Pod.

    The keeper runs in the process of the test, and does not wait for the operator to create a missing Pod.
    """
    namespace = re.sub(r"[^a-z]+", "-", request.node.name)[:50].strip("-")
    client, database = make_client(api_lab, CONTEXT), Database(namespace, "etcd", "etcd", [CONTEXT, "k8s-2"], 2)
    name, node = get_keeper_name(database), api_lab.node(CONTEXT)
    with create_objects(api_lab, CONTEXT, make_namespace(namespace)):
        await_default_account(client, namespace)
        for body in make_keeper(database, CONTEXT, "python", {}):
            client.apply(object_path(body), body)
        (tmp_path / "namespace").write_text(namespace)
        (tmp_path / "token").write_text(create_token(api_lab, CONTEXT, namespace, name))
        (tmp_path / "ca.crt").write_text((node.folder / "pki/ca.crt").read_text())
        monkeypatch.setattr(keeper_pod, "_ACCOUNT", tmp_path)
        monkeypatch.setattr(keeper_pod, "OPERATOR_SECONDS", 0)
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", node.address)
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(urlsplit(node.server).port))
        made = Member(client, database, keeper_pod.Keeper(keeper_pod.Api(), name, MEMBER))
        wait_until(lambda: is_allowed(made.keeper), "the rights of the keeper")
        made.create_claim()
        made.create_pod()
        made.keep()
        yield made


def test_pod_that_has_ended_is_replaced_by_its_like(member: Member) -> None:
    old = member.client.get(member.pod_path)
    member.end_pod()
    new = member.keep()
    assert new["metadata"]["uid"] != old["metadata"]["uid"] and new["status"]["phase"] == "Pending"
    assert (new["spec"], new["metadata"]["labels"]) == (old["spec"], old["metadata"]["labels"])
    assert new["metadata"]["ownerReferences"] == [OWNER | {"controller": True}]


def test_operator_may_be_first(member: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(keeper_pod, "OPERATOR_SECONDS", 3600)
    member.client.delete(member.pod_path)
    assert member.keep() is None


def test_pod_that_stays_terminating_is_left_alone(member: Member) -> None:
    uid = member.client.patch(member.pod_path, HELD)["metadata"]["uid"]
    member.client.delete(member.pod_path)
    member.end_pod()
    assert member.keep()["metadata"]["uid"] == uid
    member.client.patch(member.pod_path, {"metadata": {"finalizers": None}})
    assert member.keep()["metadata"]["uid"] != uid


def test_no_pod_is_created_for_another_claim(member: Member) -> None:
    member.client.delete(member.pod_path)
    member.client.delete(member.claim_path)
    wait_until(lambda: member.client.get(member.claim_path) is None, "the deletion of the claim")
    assert member.keep() is None
    member.create_claim()
    assert member.keep() is None


def test_pod_that_keeps_a_deleted_claim_stays(member: Member) -> None:
    def is_reported() -> bool:
        lines = keepers.check_keeper(member.client, member.database, is_marked=False)
        return any(f"the volume claim of {MEMBER} in {CONTEXT} is being deleted" in str(line) for line in lines)

    assert not is_reported()
    member.client.patch(member.claim_path, HELD)
    member.client.delete(member.claim_path)
    member.end_pod()
    assert member.keep()["status"]["phase"] == "Failed"
    assert is_reported()
    member.client.patch(member.claim_path, {"metadata": {"finalizers": None}})


def test_member_that_was_given_up_gets_no_pod_until_its_data_is_gone(member: Member) -> None:
    client, database, module = member.client, member.database, Module(SharedSpec())
    restore = Restore(uid="", by="", since="", source="etcd-etcd-1", revision=1, token="", finished=True)
    restore["given_up"] = {MEMBER: CONTEXT}
    assert keepers.update_pauses(module, client, database, {database.key: restore})
    client.delete(member.pod_path)
    assert member.keep() is None
    (line,) = keepers.check_keeper(client, database, is_marked=True)
    assert line.advice.startswith(f"the keeper in {CONTEXT} is paused for {MEMBER}: a restore has given up its data")
    restore["emptied"] = [MEMBER]
    assert keepers.update_pauses(module, client, database, {database.key: restore})
    assert member.keep() and keepers.check_keeper(client, database, is_marked=True) == []


@pytest.mark.parametrize(
    ("phase", "claim_is_deleted", "is_withdrawn"),
    [("Pending", False, True), ("Running", False, False), ("Pending", True, False)],
    ids=["waiting", "running", "last copy"],
)
def test_old_pod_goes(member: Member, phase: str, claim_is_deleted: bool, is_withdrawn: bool) -> None:
    """Check that the Pod of a member that was given up is only deleted if it has not started yet.

    Such a member must not start later, but the data of a member that runs can be set aside. The Pod also stays if its
    PersistentVolumeClaim is being deleted.
    """
    client, database, module = member.client, member.database, Module(SharedSpec())
    client.patch(f"{member.pod_path}/status", {"status": {"phase": phase}})
    if claim_is_deleted:
        client.patch(member.claim_path, HELD)
        client.delete(member.claim_path)
    keepers.withdraw_pods(module, client, database, {})
    assert client.get(member.pod_path)
    restore = Restore(uid="", by="", since="", source="etcd-etcd-1", revision=1, token="", finished=False)
    restore |= {"given_up": {MEMBER: CONTEXT}, "cluster_id": "1"}
    keepers.update_pauses(module, client, database, {database.key: restore})
    keepers.withdraw_pods(module, client, database, {database.key: restore})
    assert (member.keep() is None) is is_withdrawn
    client.patch(member.claim_path, {"metadata": {"finalizers": None}})


def test_log_says_why_a_pod_is_refused(member: Member, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    caplog.handler.setFormatter(logging.Formatter(keeper_pod.LOG_FORMAT))

    def read_problem() -> str:
        keeper_pod.take_round([member.keeper], has_failed=True)
        return keeper_pod.parse_problem(caplog.text.splitlines()[-1])

    namespace = f"/api/v1/namespaces/{member.database.namespace}"
    member.client.delete(member.pod_path)
    member.client.patch(namespace, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    wait_until(lambda: is_refused(member), "the admission knows the label")
    assert read_problem().startswith(f'cannot keep {MEMBER}: POST pods: pods "{MEMBER}" is forbidden: violates')
    member.client.patch(namespace, {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": None}}})
    wait_until(lambda: not read_problem(), "the keeper works again")
    assert member.client.get(member.pod_path)


def test_keeper_has_no_other_rights(member: Member) -> None:
    refused = [("GET", "secrets"), ("GET", "pods"), ("DELETE", "pods/other"), ("GET", "configmaps/kube-root-ca.crt")]
    for method, path in [*refused, ("DELETE", f"persistentvolumeclaims/data-{MEMBER}")]:
        with pytest.raises(OSError, match="forbidden"):
            member.keeper.api.call(method, path)


def test_deleted_keeper_creates_nothing(member: Member) -> None:
    (found,) = (each for each in keepers.list_keepers(member.client) if each.key == member.database.key)
    keepers.delete_keeper(member.client, found)
    assert not any(member.client.get(object_path(body)) for body in make_keeper(member.database, CONTEXT, "", {}))
    assert "has no keeper" in keepers.check_keeper(member.client, member.database, is_marked=False)[0].advice
    wait_until(lambda: not is_allowed(member.keeper), "the end of its rights")
