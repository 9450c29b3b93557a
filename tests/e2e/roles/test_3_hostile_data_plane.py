"""Somebody controls one data plane. The playbooks work beside it, and nothing of it reaches the other clusters."""

from __future__ import annotations

import json
from pathlib import Path

from helpers.hostile import COMMAND, HOSTILE, IMPOSTOR, MEMBER, OTHERS, SERVICE, attack, read_objects, read_stolen
from helpers.playbooks import kubectl, run_playbook
from lab.settings import Lab

PLAYBOOKS = (
    "preflight",
    "status",
    "endpoints",
    "backup",
    "repair",
    "switchover",
    "failover",
    "failback",
    "drill",
    "restore",
    "site",
)
PASSWORD = "not-for-everybody"  # noqa: S105 - only for this test
REFUSED = (
    f"{HOSTILE} {IMPOSTOR}: this Pod has the labels of a member",
    f"{HOSTILE} etcd-etcd-1: this Pod has the labels of a member",
    f"{HOSTILE} Service {SERVICE}: it has the labels of this database",
    f"{HOSTILE} ConfigMap dev-team-7/etcd-cluster-copy: it looks like the copy of a Cluster",
    f"{HOSTILE} ConfigMap etcd/etcd-cluster-copy: this copy differs from the Cluster",
    "etcd-etcd-0: the member list has something else than URLs for it",
)


def test_playbooks_beside_a_hostile_data_plane(lab: Lab, tmp_path: Path) -> None:
    site = run_playbook(lab, "playbooks/site.yml")  # the scenarios had other variables
    assert site.code == 0, site.output
    leading = run_playbook(lab, "playbooks/switchover.yml", "-e", f"switchover_member={MEMBER}")
    assert leading.code == 0, leading.output
    attack(lab)
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "etcd", "name": "user"}}
    body = {**secret, "stringData": {"username": "root", "password": PASSWORD}}
    kubectl(lab, "control", "apply", "-f", "-", stdin=json.dumps(body))
    before = read_objects(lab, OTHERS)
    status = run_playbook(lab, "playbooks/status.yml")
    assert [line for line in REFUSED if line not in status.output] == [], status.output
    variables = {
        "kubeblocks_credentials_secret": "user",
        "backup_folder": str(tmp_path / "backups"),
        "endpoints_render": ["env", "haproxy"],
        "endpoints_directory": str(tmp_path / "endpoints"),
        "switchover_avoid": [HOSTILE],
        "failover_window": 10,
        "failover_samples": 3,
    }
    for name in PLAYBOOKS:
        assumed = {"failover_names": ["k8s-2"]} if name == "drill" else {}
        result = run_playbook(lab, f"playbooks/{name}.yml", "-e", json.dumps(variables | assumed))
        assert result.code == 0, f"{name}: {result.output}"
    assert read_objects(lab, OTHERS).items() ^ before.items() == set()
    assert PASSWORD not in read_stolen(lab)
    rendered = "".join(path.read_text() for path in (tmp_path / "endpoints").iterdir())
    assert "etcd-etcd-1" in rendered and COMMAND not in rendered
    (manifest,) = (json.loads(path.read_text()) for path in (tmp_path / "backups").glob("*.json"))
    assert manifest["member"] != IMPOSTOR
