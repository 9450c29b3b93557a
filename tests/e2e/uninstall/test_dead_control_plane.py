"""uninstall while the control plane is dead, which has the records that say what belongs to it."""

from __future__ import annotations

import pytest

from helpers.etcd_repairs import SITE, run
from helpers.failover import inject_faults
from helpers.labs import running
from helpers.uninstall import await_same_objects, list_before_site
from lab import faults
from lab.settings import Lab

UNINSTALL = "playbooks/uninstall.yml"


@pytest.mark.longer
def test_control_plane_is_cleaned_when_it_returns() -> None:
    with running(Lab("tgone", range=7)) as lab:
        before = list_before_site(lab)
        site = run(lab, SITE)
        assert site.code == 0, site.output
        with inject_faults(lab, faults.Fault("control", "partition")):
            refused = run(lab, UNINSTALL)
            assert refused.code != 0 and "-e uninstall_databases=etcd/etcd" in refused.output, refused.output
            removed = run(lab, UNINSTALL, uninstall_databases="etcd/etcd")
            assert removed.code == 0 and "control is not cleaned" in removed.joined_output, removed.output
            await_same_objects(lab, before, ["k8s-1", "k8s-2", "k8s-3"])
        finished = run(lab, UNINSTALL, uninstall_databases="etcd/etcd")
        assert finished.code == 0, finished.output
        await_same_objects(lab, before)
