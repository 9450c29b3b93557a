"""Check that both databases change to CAs that people provide, and keep them with a new control plane.

Clients write during the change.
"""

import json
import time

import pytest
import trustme

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import (
    CERTIFICATE,
    PENDING,
    SIGNERS,
)
from helpers.certificates import (
    BOTH,
    apply_both,
    await_clients,
    find_ca_risks,
    list_containers,
    make_ca_secret,
    read_secret,
    replace_secret,
    shorten_certificates,
)
from helpers.etcd_repairs import MESH, succeed
from helpers.failover import retry_until_unmarked, retry_while_uncertain, run_with_short_window
from helpers.kubeblocks import make_namespace
from helpers.lab_backups import create_store_secret
from helpers.labs import inject_faults
from helpers.playbooks import get_control_plane_uid, kubectl
from helpers.postgresql import MEMBERS, await_writes, check_rows
from helpers.postgresql_changes import kill_site, watching
from lab.faults import Fault, fail
from lab.settings import Lab

ROOT = trustme.CA()
AUTHORITIES = [ROOT.create_child_ca() for _database in BOTH]
SECRETS = [make_ca_secret(database, each, ROOT) for database, each in zip(BOTH, AUTHORITIES, strict=True)]
NAMESPACES = [each["namespace"] for each in BOTH]


@pytest.fixture(scope="module")
def own_authorities(lab: Lab) -> None:
    """Give both databases the CAs in ``AUTHORITIES``, with runs of site that are killed, and lose no row."""
    containers = list_containers(lab, *NAMESPACES)
    for secret in SECRETS:
        replace_secret(lab, secret)
    risks = find_ca_risks(json.dumps(apply_both(lab)))
    assert len(risks) == 2 and containers == list_containers(lab, *NAMESPACES)
    await_clients(lab)
    with watching(lab):
        kill_site(lab, "etcd/etcd: restart", "etcd/etcd: restart", accept=risks, tag="etcd")
        kill_site(lab, "postgresql/db: renew its certificates", "let its programs load", accept=risks)
        succeed(lab, "site", kubeblocks_accept_once=risks)


@pytest.mark.usefixtures("own_authorities")
def test_change_of_the_cas_is_killed_and_continued(lab: Lab) -> None:
    for database, authority in zip(BOTH, AUTHORITIES, strict=True):
        files = read_secret(lab, database, context="k8s-2")
        assert (files[SIGNERS], files[PENDING]) == (authority.cert_pem.bytes().decode(), "")


@pytest.mark.usefixtures("own_authorities")
def test_new_control_plane_with_the_keys(lab: Lab) -> None:
    lost, certificates = get_control_plane_uid(lab), [read_secret(lab, each)[CERTIFICATE] for each in BOTH]
    fail(lab, Fault("control", "rebuild"), print)
    for body in [*map(make_namespace, NAMESPACES), *SECRETS]:
        kubectl(lab, "control", "apply", "-f", "-", stdin=json.dumps(body))
    create_store_secret(lab)
    assert find_ca_risks(succeed(lab, "replace_control_plane", control_plane_lost=lost)) == []
    assert certificates == [read_secret(lab, each)[CERTIFICATE] for each in BOTH]


def test_cluster_returns_after_its_certificates_have_expired(lab: Lab) -> None:
    shorten_certificates(lab, 240 / 86400)
    expiry = time.time() + 240
    with inject_faults(lab, Fault("k8s-3", "partition")):
        marked = retry_while_uncertain(lambda: run_with_short_window(lab, "failover", **MESH))
        assert marked.code == 0, marked.output
        succeed(lab, "site")
        time.sleep(max(0, expiry - time.time()))
        await_writes(lab, ["k8s-1", "k8s-2"])
    retry_until_unmarked(lambda: run_with_short_window(lab, "failback", **MESH))
    await_writes(lab, MEMBERS)
    check_rows(lab)
