"""A PostgreSQL in three clusters, as plain processes. Each cluster has a member, an etcd member, a proxy and a writer.

The Pods are made of the objects that the collection creates. Each has a network of its own.
"""

from __future__ import annotations

import fcntl
import time
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Any

import pytest
import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.configuration import make_config_map
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.store import EtcdStore
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.cluster import make_setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.passwords import make_passwords
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import read_reports
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import Report
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.proxy import make_proxy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    MEMBERS,
    POSTGRESQL,
)
from helpers.containers import Body, Pod
from helpers.local_control_plane import LocalControlPlane
from helpers.local_pods import LocalPod, LocalPods
from helpers.waiting import TIMEOUT, wait_for, wait_until
from helpers.written_rows import (
    CREATE_TABLE,
    LIST_KEYS,
    NAMESPACE,
    Row,
    check_written,
    have_written,
    make_writer,
    parse_rows,
)
from lab.build import postgresql, programs
from lab.settings import cache_root

_DEFAULTS = Path(__file__).parents[2] / "roles/postgresql/defaults/main.yml"


@cache
def install_programs() -> None:
    cache_root().mkdir(parents=True, exist_ok=True)
    with (cache_root() / ".local-postgresql.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # apt fails if another one runs
        postgresql.install(print)
        programs.build(programs.ALL["etcd"], print)


def make_member(definition: Body, cluster: Body, name: str) -> tuple[Body, list[Body]]:
    """A Pod and its claims, as KubeBlocks makes them: each container also gets the variables of the component."""
    runtime, (component,) = definition["spec"]["runtime"], cluster["spec"]["componentSpecs"]
    containers = [{**each, "env": [*each.get("env", []), *component["env"]]} for each in runtime["containers"]]
    volumes, claims = [*runtime["volumes"], *component.get("volumes", [])], list[Body]()
    for template in component["volumeClaimTemplates"]:
        claim = f"{template['name']}-{name}"
        claims.append({"kind": "PersistentVolumeClaim", "metadata": {"name": claim}, "spec": template["spec"]})
        volumes.append({"name": template["name"], "persistentVolumeClaim": {"claimName": claim}})
    metadata = {"namespace": cluster["metadata"]["namespace"], "name": name}
    return {"metadata": metadata, "spec": {**runtime, "containers": containers, "volumes": volumes}}, claims


@dataclass(frozen=True)
class LocalCluster:
    """The Pods of one Kubernetes cluster."""

    context: str
    member: Pod
    etcd: LocalPod
    proxy: Pod
    writer: Pod

    @property
    def pods(self) -> list[Pod | LocalPod]:
        return [self.member, self.etcd, self.proxy, self.writer]

    def run(self, *command: str) -> str:
        """In the container of its member."""
        code, output = self.member.execute(NAMESPACE, self.member.name, POSTGRESQL, command, TIMEOUT)
        assert code == 0, output
        return output.strip()

    def query(self, statement: str) -> str:
        return self.run("psql", "-XAtc", statement)

    def read_log(self) -> str:
        """Of Patroni and PostgreSQL."""
        return self.member.containers[POSTGRESQL].log.read_text(errors="replace")


class LocalPostgreSQL:
    """``options``: of the module postgresql_cluster, such as ``parameters``."""

    def __init__(self, folder: Path, etcd: LocalPods, **options: Any) -> None:
        self.folder, self.etcd, self.control = folder, etcd, LocalControlPlane(etcd.clients)
        defaults = yaml.safe_load(_DEFAULTS.read_text())
        params = {name: defaults[f"postgresql_{name}"] for name in ("version", "resources", "parameters")}
        params |= {"name": "db", "etcd": etcd.database.key, "image": postgresql.IMAGES[0].reference}
        self.setup = make_setup({**params, "storage": "1Gi", "storage_class": "", **options})
        self.database = Database(NAMESPACE, "db", POSTGRESQL, [*etcd.clients], MEMBERS)
        self.cluster = objects.make_cluster(self.database, self.setup, self.control.cluster, "Delete")
        self.secret = objects.make_secret(self.database, make_passwords())
        self.control.apply(object_path(self.secret), self.secret)
        self.clusters = [self._make_cluster(number, pod) for number, pod in enumerate(etcd.pods, 1)]
        meshed = {(each.member.name, NAMESPACE): each.member.network.address for each in self.clusters}
        meshed |= {(pod.name, etcd.database.namespace): pod.address for pod in etcd.pods}
        for each in self.clusters:
            for pod in (each.member, each.proxy, each.writer):
                pod.set_services({**meshed, (self.database.name, NAMESPACE): each.proxy.network.address})

    def _make_cluster(self, number: int, etcd: LocalPod) -> LocalCluster:
        context = etcd.context
        (name,) = self.database.members_in(context)
        member, claims = make_member(objects.make_definition(self.setup), self.cluster, name)
        *others, deployment = make_proxy(self.cluster, context, postgresql.IMAGES[1].reference, [])
        proxy = {"metadata": deployment["metadata"], "spec": deployment["spec"]["template"]["spec"]}

        def make_pod(body: Body, tens: int) -> Pod:
            network = self.etcd.switch.add_network(tens + number)
            return Pod(self.folder / context, context, network, body, [self.secret, *claims, *others])

        return LocalCluster(context, make_pod(member, 10), etcd, make_pod(proxy, 20), make_pod(make_writer(name), 30))

    def start_first_member(self) -> None:
        first = self.clusters[0]
        first.member.start()
        wait_until(lambda: "initialized a new cluster" in first.read_log(), "the first member")

    def start(self) -> None:
        """Until all members work, and all writers write."""
        self.start_first_member()  # members that find no primary would only look again after seconds
        for each in self.clusters[1:]:
            each.member.start()
        self.await_healthy()[0].query(CREATE_TABLE)
        for each in self.clusters:
            each.proxy.start()
            each.writer.start()
        self.await_writes()

    def stop(self) -> None:
        for each in self.clusters:
            for pod in (each.writer, each.proxy, each.member):
                pod.delete()

    @property
    def clients(self) -> dict[str, Any]:
        return {each.context: each.member for each in self.clusters}

    def read_report(self, cluster: LocalCluster) -> Report | None:
        """What the collection reads in a member. None if Patroni does not respond."""
        client = {cluster.context: self.clients[cluster.context]}
        return read_reports(client, self.database).get(cluster.member.name)

    def await_healthy(self) -> list[LocalCluster]:
        """Until there is one primary, and both replicas confirm its commits. Returns all, the primary's first."""

        def is_healthy(reports: Mapping[str, Report]) -> bool:
            primaries = [each for each in reports.values() if each.is_primary and each.is_healthy and each.is_confirmed]
            replicas = [each for each in reports.values() if each.is_streaming and each.is_in_quorum]
            return (len(primaries), len(replicas), len({each.timeline for each in reports.values()})) == (1, 2, 1)

        # Each reading starts a dozen programs.
        reports = wait_for(lambda: read_reports(self.clients, self.database), is_healthy, pause=2)
        return sorted(self.clusters, key=lambda each: not reports[each.member.name].is_primary)

    def read_rows(self, clusters: Collection[LocalCluster] = (), last: int = 0) -> list[Row]:
        """Those that were acknowledged in these clusters, by default in all. ``last``: only so many of each."""
        rows = []
        for each in clusters or self.clusters:
            *lines, _unfinished = each.writer.containers["writer"].log.read_text().split("\n")
            rows += parse_rows(each.context, "\n".join(lines[-last:]))
        return rows

    def await_writes(self, *clusters: LocalCluster) -> None:
        """Until HAProxy and PgBouncer acknowledge a new row in each of these clusters, by default in all."""
        since, contexts = time.time(), [each.context for each in clusters or self.clusters]
        wait_until(lambda: have_written(self.read_rows(clusters, 30), contexts, since), f"writes in {contexts}")

    def check_rows(self, primary: LocalCluster) -> None:
        """It has every acknowledged row, and there were never two primaries."""
        rows = self.read_rows()
        check_written(rows, primary.query(LIST_KEYS))

    def call(self, function: Callable[[Module, Any, Body, EtcdStore], bool]) -> tuple[bool, str]:
        """Run a step of the collection, such as ``resume``. Returns its result, and its messages and warnings."""
        lines = list[str]()
        module = Module({"contexts": [], "request_timeout": 60.0, "accept": []}, output=lines.append)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Contexts, "clients", lambda _contexts: self.clients)
            result = function(module, self.control, self.cluster, EtcdStore(self.etcd.clients, self.etcd.database, ()))
        return result, "\n".join([*lines, *module.warnings])


@contextmanager
def make_postgresql(folder: Path, **options: Any) -> Iterator[LocalPostgreSQL]:
    """A new one, of which only the etcd runs yet. The logs are files ``*.log`` below the folder."""
    install_programs()
    with ExitStack() as stack:
        etcd = LocalPods(folder, MEMBERS)
        stack.callback(etcd.stop)
        # With the collection's own timeouts, because they decide how long a failover takes.
        etcd.configuration = make_config_map(etcd.database.namespace, etcd.database.name, "first")["data"]["etcd.conf"]
        database = LocalPostgreSQL(folder, etcd, **options)
        stack.callback(database.stop)
        etcd.start()
        yield database
