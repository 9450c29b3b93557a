"""Check the first run of site, and status, with clusters that answer late but have not failed."""

import os
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from helpers.etcd_repairs import run
from helpers.kubeblocks import make_client
from helpers.labs import inject_faults
from helpers.playbooks import SITE
from helpers.postgresql import MEMBERS, NAMESPACE, check_rows
from helpers.waiting import wait_until
from lab.cluster import machine
from lab.faults import Fault
from lab.settings import Lab

REQUEST_SECONDS = 15
# When one of these objects appears in k8s-1, the API server of k8s-2 answers nobody for longer than a request may take.
MOMENTS = (
    "/apis/networking.k8s.io/v1/namespaces/etcd/networkpolicies/etcd-etcd-ports",
    "/api/v1/namespaces/etcd/pods/etcd-etcd-0",
    f"/api/v1/namespaces/{NAMESPACE}/secrets/db-passwords",
    f"/api/v1/namespaces/{NAMESPACE}/pods/{MEMBERS['k8s-1']}",
)


def test_two_clusters_are_too_few(empty_lab: Lab) -> None:
    refused = run(empty_lab, SITE, postgresql_placement=["k8s-1", "k8s-2"], preflight_in_cluster="never")
    assert refused.code != 0 and refused.output.count("[postgresql.domains]") == 1, refused.output


def test_first_site_goes_on_after_timeouts(empty_lab: Lab) -> None:
    client = make_client(empty_lab, "k8s-1")
    with ThreadPoolExecutor() as pool:
        site = pool.submit(run, empty_lab, SITE, kubeblocks_request_timeout=REQUEST_SECONDS)
        for path in MOMENTS:
            while not (site.done() or client.get(path)):
                time.sleep(0.1)
            with inject_faults(empty_lab, Fault("k8s-2", "api")):
                time.sleep(REQUEST_SECONDS + 5)
    result = site.result()
    assert result.code == 0 and "This task is repeated" in result.output, result


def test_status_does_not_know_whether_members_work(lab: Lab) -> None:
    """Check that status calls the state unknown, and advises no repair, while no command reaches a member.

    The kubelets hang, but the members and their clients go on.
    """
    with ExitStack() as stack:
        for context in MEMBERS:
            states = machine.supervisor(lab.node(context)).states()
            assert states
            os.kill(states["kubelet"]["pid"], signal.SIGSTOP)
            stack.callback(os.kill, states["kubelet"]["pid"], signal.SIGCONT)
        result = run(lab, "playbooks/status.yml")
    assert result.code and "it is unknown whether postgresql/db can write" in result.joined_output, result
    assert not re.search(r"[Rr]un (repair|restore)|cannot write|no writes", result.joined_output), result
    wait_until(lambda: run(lab, "playbooks/status.yml").code == 0)
    check_rows(lab)
