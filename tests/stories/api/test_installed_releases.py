"""Test that preflight refuses a pending Helm release, and a KubeBlocks that it must not replace."""

from collections.abc import Iterator
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run_lock import acquire_lease
from helpers.kubeblocks import make_client
from helpers.objects import create_objects, write_objects
from helpers.preflight import check_refusal, make_namespace
from lab.settings import Lab

NAMESPACE = "kb-system"
ANOTHER_RUN = "another-host/boot/42/99/1"
PENDING = f"control: Helm release {NAMESPACE}/kubeblocks is pending-upgrade"


@pytest.fixture
def namespace(api_lab: Lab) -> Iterator[None]:
    """Create the operator's namespace in the control plane for one test."""
    with create_objects(api_lab, "control", make_namespace(NAMESPACE)):
        yield


@pytest.fixture
def pending_release(api_lab: Lab, namespace: None) -> None:
    """Create the Secret by which Helm records that an upgrade of the release ``kubeblocks`` is pending."""
    labels = {"owner": "helm", "name": "kubeblocks", "status": "pending-upgrade", "version": "3"}
    metadata = {"namespace": NAMESPACE, "name": "sh.helm.release.v1.kubeblocks.v3", "labels": labels}
    secret = {"apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "metadata": metadata}
    write_objects(api_lab, "control", secret)


@pytest.mark.usefixtures("pending_release")
def test_release_that_another_helm_left_pending(api_lab: Lab) -> None:
    check_refusal(
        api_lab,
        [
            f"{PENDING}, and not by an interrupted run of this collection. Helm does not change a pending release, and "
            "another Helm may still be running. Wait for the other Helm, or clear the release: helm rollback "
            "kubeblocks -n kb-system, or helm uninstall if it was never deployed. [release.pending]"
        ],
    )


@pytest.mark.usefixtures("pending_release")
def test_release_that_another_run_is_changing(api_lab: Lab) -> None:
    acquire_lease(make_client(api_lab), NAMESPACE, ["kubeblocks"], ANOTHER_RUN)
    check_refusal(
        api_lab,
        [
            f"{PENDING}: run {ANOTHER_RUN} of this collection is changing it. Two runs must not change a release at "
            "the same time. Wait until that run has ended. If it was killed, its Lease expires within 20 minutes. "
            f"If you are sure that it has ended, accept this. [lease.held={ANOTHER_RUN}]"
        ],
    )


def make_operator(release: str, version: str) -> dict[str, Any]:
    """Return the manifest of the operator's Deployment, with the labels of this release and chart version."""
    labels = {"app.kubernetes.io/name": "kubeblocks", "app.kubernetes.io/component": "apps"}
    labels |= {"app.kubernetes.io/instance": release}
    pod = {"containers": [{"name": "manager", "image": "docker.io/apecloud/kubeblocks:own-tag"}]}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {
            "namespace": NAMESPACE,
            "name": release,
            "labels": {**labels, "helm.sh/chart": f"kubeblocks-{version}"},
        },
        "spec": {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}},
    }


@pytest.mark.parametrize(
    ("release", "version", "finding"),
    [
        (
            "databases",
            "1.0.1",
            "KubeBlocks 1.0.1 is already installed here, as Helm release kb-system/databases. Both operators would "
            "manage the same databases, and the CRDs of the other one would be replaced. Set kubeblocks_namespace to "
            "kb-system and kubeblocks_release to databases to update that one. Otherwise uninstall it first. "
            "[operator.other_release]",
        ),
        (
            "kubeblocks",
            "1.0.10",
            "KubeBlocks 1.0.10 is installed, and site would replace it by 1.0.2. The newer version may have written "
            "objects that the older one cannot read. Set kubeblocks_version to 1.0.10. [operator.newer]",
        ),
    ],
)
@pytest.mark.usefixtures("namespace")
def test_installed_operator(api_lab: Lab, release: str, version: str, finding: str) -> None:
    write_objects(api_lab, "control", make_operator(release, version))
    check_refusal(api_lab, [f"control: {finding}"])
