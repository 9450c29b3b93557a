"""Everything is removed, also Cilium. This comes last, because the lab has no network then."""

from __future__ import annotations

from helpers.etcd_repairs import run
from helpers.labs import inject_faults
from helpers.playbooks import SITE, PlaybookResult, kubectl
from helpers.postgresql import MEMBERS, VARIABLES, await_leader, await_writes, check_rows, start_writers, stop_writers
from lab import faults
from lab.settings import Lab


def test_postgresql_in_a_real_mesh(mesh_lab: Lab, mesh_site: PlaybookResult) -> None:
    site = run(mesh_lab, SITE, **VARIABLES)
    assert site.code == 0, site.output
    start_writers(mesh_lab)
    lost = await_leader(mesh_lab)
    with inject_faults(mesh_lab, faults.Fault(lost, "partition")):
        await_writes(mesh_lab, MEMBERS.keys() - {lost})
    check_rows(mesh_lab)
    stop_writers(mesh_lab)


def test_cilium_is_removed(mesh_lab: Lab, mesh_site: PlaybookResult) -> None:
    variables = {"uninstall_level": "cilium", "uninstall_accept": "uninstall.no_network"}
    removed = run(mesh_lab, "playbooks/uninstall.yml", uninstall_databases="etcd/etcd,postgresql/db", **variables)
    assert removed.code == 0, removed.output
    assert removed.output.index("no Pod of these clusters has a network") < removed.output.index(": delete ")
    for node in mesh_lab.nodes:
        assert kubectl(mesh_lab, node.name, "get", "deployments,daemonsets,secrets,pvc", "-A", "-o", "name") == ""
        assert "kb-system" not in kubectl(mesh_lab, node.name, "get", "namespaces")
