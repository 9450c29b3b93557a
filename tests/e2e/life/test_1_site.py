"""Test the first run of ``site.yml`` on empty clusters, and the run after it."""

import json
import sys
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from helpers.etcd_repairs import check_write_and_read, run
from helpers.failover import (
    OPERATOR_NAMESPACE,
    get_object,
    run_helm,
)
from helpers.labs import running
from helpers.playbooks import (
    SITE,
    AuditLog,
    PlaybookResult,
    kubectl,
    run_playbook,
)
from helpers.postgresql import (
    NAMESPACE,
)
from lab.settings import Lab


@pytest.fixture(scope="module")
def site(lab: Lab) -> PlaybookResult:
    """Run ``site.yml`` for the first time, with ``-vvv`` and ``--diff``, and provide its result.

    As in AWX, the environment has the address and the token of an administrator of another cluster, which
    kubernetes.core would use instead of the kubeconfig. The fixture fails if that cluster gets a request with the
    token.
    """
    with running(Lab("tfifth", range=7, data_planes=1, profile="servers")) as other:
        account = ("serviceaccount", "other", "--namespace", "default")
        kubectl(other, "control", "create", *account)
        binding = ("clusterrolebinding", "other", "--clusterrole=cluster-admin", "--serviceaccount=default:other")
        kubectl(other, "control", "create", *binding)
        credential: dict[str, Any] = {
            "K8S_AUTH_HOST": f"https://{other.nodes[0].address}:6443",
            "K8S_AUTH_API_KEY": kubectl(other, "control", "create", "token", "other"),
            "K8S_AUTH_VERIFY_SSL": "False",
        }
        audit = AuditLog(other, "system:serviceaccount:default:other")
        interpreter = f"ansible_python_interpreter={sys.executable}"
        result = run_playbook(lab, SITE, "-vvv", "--diff", "-e", interpreter, **credential)
        assert audit.events("control") == []
        return result


def test_site_creates_one_etcd(lab: Lab, site: PlaybookResult) -> None:
    assert site.code == 0, site.output
    check_write_and_read(lab)


def test_output_has_no_secrets(lab: Lab, site: PlaybookResult) -> None:
    credentials = get_object(lab, "secrets", "kubeblocks-contexts", OPERATOR_NAMESPACE)
    assert set(credentials["data"]) == {"kubeconfig", "token-k8s-1", "token-k8s-2", "token-k8s-3"}
    assert "eyJ" not in site.output  # every token begins with these letters
    assert "SCRAM-SHA-256$" not in site.output
    assert "PRIVATE KEY" not in site.output
    for name in ("db-ca", "db-tls"):
        data = get_object(lab, "secrets", name, NAMESPACE)["data"]
        assert [key for key, value in data.items() if value and value in site.output] == []
    for secret in (credentials, get_object(lab, "secrets", "db-passwords", NAMESPACE)):
        values = [*secret["data"].values(), *decode_secret(secret).values()]
        assert [value for value in values if value and value in site.output] == []


def test_second_site_changes_nothing(lab: Lab) -> None:
    audit, site = AuditLog(lab), run(lab, SITE)
    assert site.code == 0 and {*site.changed.values()} == {0}, site.output
    assert [line for lines in audit.writes().values() for line in lines if "/leases/" not in line] == []


def test_helm_does_not_use_server_side_apply(lab: Lab) -> None:
    """Check that a later upgrade of the operator's release can change the fields that failover has patched."""
    assert json.loads(run_helm(lab, "get", "metadata", "kubeblocks", "-o", "json"))["applyMethod"] == "csa"


def test_operator_has_all_permissions(lab: Lab) -> None:
    for deployment in ("kubeblocks", "kubeblocks-dataprotection"):
        log = kubectl(lab, "control", "logs", "-n", "kb-system", f"deployment/{deployment}", "--all-containers")
        assert "forbidden" not in log.lower()
    account = "system:serviceaccount:kb-system:kubeblocks-operator"
    for node in lab.nodes[1:]:
        audit = AuditLog(lab, account)
        audit._start[node.name] = 0
        events = audit.events(node.name)
        assert events, "the operator has not used its token here"
        assert [event["requestURI"] for event in events if event["responseStatus"].get("code") == 403] == []
