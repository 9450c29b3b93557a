"""Test that the start script of the lab's etcd addon behaves like that of the public addon.

The members run on this machine as if in Pods of several clusters.
"""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
import trustme

from helpers.local_pods import LocalPod, LocalPods
from helpers.waiting import wait_until

Create = Callable[..., LocalPods]
SECTIONS = ("client-transport-security:", "peer-transport-security:")


@pytest.fixture
def create(tmp_path: Path) -> Iterator[Create]:
    """Provide a function that returns an etcd with so many members and without TLS, which does not run yet.

    All these etcds are stopped after the test.
    """
    created: list[LocalPods] = []

    def create_etcd(members: int, module: str = "etcd") -> LocalPods:
        created.append(LocalPods(tmp_path, members, module, has_tls=False))
        return created[-1]

    yield create_etcd
    for etcd in created:
        etcd.stop()


def read_configuration(pod: LocalPod) -> list[str]:
    """Return the lines of the file ``etcd.conf`` that the start script has written for this member."""
    return (pod.folder / "etcd.conf").read_text().splitlines()


def restart(pod: LocalPod) -> None:
    """Restart the container of this member, and wait until it has a new process."""
    previous = pod.container
    pod.restart()
    wait_until(lambda: pod.container is not previous, "a new process")


def test_template_is_copied_at_each_start(create: Create) -> None:
    """Check that each start writes the configuration from the template, and only keeps initial-cluster-state.

    The script sets names and addresses, except in lines with a quoted key.
    """
    etcd = create(1)
    etcd.configuration += "max-txn-ops: 128\n"
    etcd.start()
    (pod,) = etcd.pods
    lines = read_configuration(pod)
    assert f"name: {pod.name}" in lines and "max-txn-ops: 128" in lines
    assert f"initial-cluster: {pod.name}=http://{pod.address}:2380" in lines
    assert [line for line in lines if "initial-cluster-token" in line] == ['"initial-cluster-token": "one"']
    assert not {*SECTIONS} & {*lines}
    edited = "\n".join(lines).replace("initial-cluster-state: new", "initial-cluster-state: existing")
    (pod.folder / "etcd.conf").write_text(edited.replace("max-txn-ops: 128", "max-txn-ops: 64"))
    restart(pod)
    wait_until(lambda: etcd.can_read(pod), "the member works again")
    assert {"initial-cluster-state: existing", "max-txn-ops: 128"} <= {*read_configuration(pod)}


def create_with_unquoted_token(create: Create) -> LocalPods:
    """Start and return an etcd with one member whose template has ``initial-cluster-token`` without quotes.

    The addon's own configuration has it in that form.
    """
    etcd = create(1)
    etcd.configuration = etcd.configuration.replace('"initial-cluster-token": "one"', "initial-cluster-token: mine")
    etcd.start()
    return etcd


def test_unquoted_cluster_token_is_replaced(create: Create) -> None:
    etcd = create_with_unquoted_token(create)
    assert f"initial-cluster-token: {etcd.pods[0].environment['CLUSTER_NAME']}" in read_configuration(etcd.pods[0])


@pytest.mark.parametrize("sides", ["client peer", "client", "peer"])
def test_certificates(create: Create, sides: str) -> None:
    etcd = create(2)
    authority = trustme.CA()
    certificate = authority.issue_cert("localhost", "127.0.0.1", *(pod.address for pod in etcd.pods))
    for pod in etcd.pods:
        folder = pod.folder / "tls"
        folder.mkdir()
        authority.cert_pem.write_to_path(folder / "ca.pem")
        certificate.private_key_pem.write_to_path(folder / "key.pem")
        certificate.cert_chain_pems[0].write_to_path(folder / "cert.pem")
        pod.settings = {"TLS_ENABLED": "true"}
        pod.settings |= {f"TLS_{side.upper()}": str(side in sides).lower() for side in ("client", "peer")}
        if "client" in sides:
            files = {"CACERT": "ca.pem", "CERT": "cert.pem", "KEY": "key.pem"}
            pod.settings |= {f"ETCDCTL_{name}": str(folder / file) for name, file in files.items()}
            pod.settings["ETCDCTL_ENDPOINTS"] = "https://127.0.0.1:2379"
    etcd.start()
    for pod in etcd.pods:
        lines = read_configuration(pod)
        assert [section for section in SECTIONS if section in lines] == [
            section for section in SECTIONS if section.split("-")[0] in sides
        ]
        schemes = ["https" if side in sides else "http" for side in ("client", "peer")]
        addresses = [f"{schemes[0]}://{pod.address}:2379", f"{schemes[1]}://{pod.address}:2380"]
        assert f"advertise-client-urls: {addresses[0]}" in lines
        assert f"initial-advertise-peer-urls: {addresses[1]}" in lines


def test_snapshot_in_the_folder_backup_is_restored(create: Create) -> None:
    """Check that the script restores a snapshot in the folder ``backup`` only if the member has no data.

    The restored data gets no higher revision, and the folder is deleted afterwards.
    """
    etcd = create_with_unquoted_token(create)
    (pod,) = etcd.pods
    backup = pod.folder / "backup"
    pod.etcdctl("put", "saved", "it")
    pod.etcdctl("snapshot", "save", str(pod.folder / "snapshot"))
    pod.etcdctl("put", "later", "it")
    backup.mkdir()
    (pod.folder / "snapshot").rename(backup / "snapshot")
    restart(pod)
    wait_until(lambda: etcd.can_read(pod), "the member works again")
    assert backup.exists() and pod.etcdctl("get", "later") == "later\nit\n"
    pod.lose_disk()
    wait_until(lambda: not backup.exists() and etcd.can_read(pod), "the snapshot is restored")
    assert (pod.etcdctl("get", "saved"), pod.etcdctl("get", "later")) == ("saved\nit\n", "")
    assert '"revision":2,' in pod.etcdctl("get", "saved", "-w", "json")
