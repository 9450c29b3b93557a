"""Run a PostgreSQL in three simulated clusters, as plain processes.

Each cluster has a member, a member of the coordinator, a proxy and a writer. The Pods are made from the objects that
the collection creates. Each Pod has a network of its own.
"""

import base64
import builtins
import fcntl
import json
import os
import shutil
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules.configuration import make_config_map
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.election import (
    MEMBERS,
    PRIMARY,
    State,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election.peers import parse_state
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import (
    DISMISSED,
    GUARDED,
    OUTSIDERS,
    STOP,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import object_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.authority import create_authority
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.clusters import cluster_path
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.tls import TRUSTED, make_objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.cluster import make_setup
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.passwords import (
    make_passwords,
    set_passwords,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.patroni import (
    read_member,
    read_reports,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.backups import (
    get_folder,
    make_store_settings,
    record_store,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.members import Report
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.proxy import make_proxy
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.settings import (
    POSTGRESQL,
    make_guard_request,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.tls import (
    list_copies,
    list_names,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import (
    BackupSettings,
    PostgresqlSpec,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from helpers.containers import Body, Pod
from helpers.local_control_plane import NAMESPACE as OPERATOR
from helpers.local_control_plane import LocalControlPlane
from helpers.local_pods import LocalPod, LocalPods
from helpers.s3_store import CREDENTIALS, KEY
from helpers.specs import to_spec
from helpers.waiting import TIMEOUT, poll, wait_for, wait_until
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

# Writes must return in this time without a person. A test that waits longer could pass because its fault has ended.
RETURN_SECONDS = 60


@cache
def install_programs(*, with_backups: bool = False) -> None:
    """Install or build the programs that a local PostgreSQL needs, once in each process.

    With ``with_backups``, rclone is installed too. A lock file keeps the workers of pytest from doing this at the same
    time.
    """
    cache_root().mkdir(parents=True, exist_ok=True)
    with (cache_root() / ".local-postgresql.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # apt fails if another one runs
        postgresql.install(print)
        for name in ("etcd", "node"):  # the program node delays packets
            programs.build(programs.ALL[name], print)
        if with_backups:
            postgresql.RCLONE.install(print)


def make_member(definition: Body, cluster: Body, name: str) -> tuple[Body, list[Body]]:
    """Return the Pod of a member and its claims, as KubeBlocks makes them from a definition and a Cluster."""
    runtime, (component,) = definition["spec"]["runtime"], cluster["spec"]["componentSpecs"]
    volumes, claims = [*runtime["volumes"]], list[Body]()
    for template in component["volumeClaimTemplates"]:
        claim = f"{template['name']}-{name}"
        claims.append({"kind": "PersistentVolumeClaim", "metadata": {"name": claim}, "spec": template["spec"]})
        volumes.append({"name": template["name"], "persistentVolumeClaim": {"claimName": claim}})
    metadata = {"namespace": cluster["metadata"]["namespace"], "name": name}
    return {"metadata": metadata, "spec": {**runtime, "volumes": volumes}}, claims


@dataclass(frozen=True)
class LocalCluster:
    """Hold the Pods of one simulated Kubernetes cluster, and stand in for the client of that cluster.

    The collection can call ``execute``, ``get``, ``list``, ``apply``, ``patch`` and ``delete``. The other methods are
    for tests.
    """

    context: str
    member: Pod
    etcd: LocalPod
    proxy: Pod
    writer: Pod
    prefix: str  # the prefix of the database's keys in the coordinator
    deleted: set[str] = field(default_factory=set, compare=False)  # the UIDs of the Pods that count as being deleted

    @property
    def pods(self) -> builtins.list[Pod | LocalPod]:
        """Return the four Pods of the cluster: the member, the coordinator's member, the proxy and the writer."""
        return [self.member, self.etcd, self.proxy, self.writer]

    def execute(self, *arguments: Any) -> tuple[int, str]:
        """Run a command in the member's Pod as ``Client.execute`` does, and return the exit code and the output.

        Raises ApiError if the container does not run, or does not answer in time.
        """
        return self.member.execute(*arguments)

    def get(self, path: str, **options: bool) -> Any:
        """Return the member's Pod, its claim or the Secret with the passwords, depending on the path.

        Other paths are passed on to the coordinator's member. Each time that the member's container has ended and
        started again by itself, it counts as another Pod, with a new UID.
        """
        if path.endswith(f"/persistentvolumeclaims/data-{self.member.name}"):
            return {"metadata": {}, "spec": {}}
        if path.endswith("/secrets/db-passwords"):
            return self.member.objects["Secret", "db-passwords"]
        if not path.endswith(f"/pods/{self.member.name}"):
            return self.etcd.get(path, **options)
        container = self.member.containers[POSTGRESQL]
        uid, state = f"{self.member.name}-{container.restarts}", "running" if container.is_started else "terminated"
        metadata = {
            **self.member.body["metadata"],
            "uid": uid,
            "deletionTimestamp": "now" if uid in self.deleted else "",
        }
        status = {"containerStatuses": [{"name": POSTGRESQL, "state": {state: {"reason": "Error"}}}]}
        return {**self.member.body, "metadata": metadata, "status": status}

    def list(self, _path: str, labels: str) -> Sequence[Any]:
        """Return the member's Pod if the selector is that of the members, and otherwise an empty list.

        The proxy is never listed.
        """
        is_member = "app.kubernetes.io/instance=db" in labels
        return [self.get(f"/pods/{self.member.name}")] if is_member else []

    def apply(self, path: str, secret: Body) -> None:
        """Write the Secret with the passwords, and update the member's mounted files at once.

        The files stay as they are if the member's Pod is being deleted.
        """
        assert path.endswith("/secrets/db-passwords")
        self.member.objects["Secret", "db-passwords"] = secret
        if self.get(f"/pods/{self.member.name}")["metadata"]["deletionTimestamp"]:
            return
        folder = self.member.find_volume("passwords")
        for name, text in secret["data"].items():
            shutil.copy(folder / name, folder / "new")
            os.chown(folder / "new", 0, (folder / name).stat().st_gid)
            (folder / "new").write_bytes(base64.b64decode(text))
            (folder / "new").rename(folder / name)

    def patch(self, path: str, body: Body) -> None:
        """Accept and ignore an annotation for the member's Pod, which only serves to wake a kubelet."""
        assert path.endswith(f"/pods/{self.member.name}")
        assert body["metadata"].keys() == {"annotations"}

    def delete(self, path: str, uid: str) -> None:
        """Simulate the deletion of the member's Pod by ending its container, which then starts again.

        The files ``STOP`` and ``DISMISSED`` are removed, because a new Pod would not have them. Nothing happens if a
        test has stopped the container. Fails if ``uid`` is not that of the current Pod.
        """
        assert self.get(path)["metadata"]["uid"] == uid
        if self.member.containers[POSTGRESQL].is_started:
            self.deleted.add(uid)
            self.run("sh", "-c", f"rm -f {STOP} {DISMISSED}; kill 1")

    def run(self, *command: str) -> str:
        """Run a command in the member's container, and return its output, or fail if the command fails."""
        code, output = self.member.execute(NAMESPACE, self.member.name, POSTGRESQL, command, TIMEOUT)
        assert code == 0, output
        return output.strip()

    def query(self, statement: str) -> str:
        """Run SQL with psql in this cluster's member, and return the rows as unaligned text without headers."""
        return self.run("psql", "-XAtc", statement)

    def read_guard(self) -> State | None:
        """Return the state that the member's guard reports, or None if it does not respond within five seconds."""
        answer = self.member.containers[POSTGRESQL].execute([*make_guard_request("GET", "state"), "-m5"], TIMEOUT, "")
        return parse_state(json.loads(answer[1])) if answer and not answer[0] else None

    def is_serving(self) -> bool:
        """Ask the guard whether its member streams, or runs as a primary that is not read-only.

        Returns False if the guard does not respond.
        """
        state = self.read_guard()
        return state is not None and state.is_serving

    def is_primary(self) -> bool:
        """Ask the guard whether its member runs as a primary that is not read-only.

        Returns False if the guard does not respond.
        """
        state = self.read_guard()
        return state is not None and state.is_serving and state.role == PRIMARY

    def read_leader_key(self) -> str:
        """Return the name of the member that has the leader key, or "" if no member has it.

        The result is an error message of etcdctl if the coordinator's member in this cluster does not answer.
        """
        return self.etcd.try_etcdctl("get", f"{self.prefix}leader", "--print-value-only").strip()

    def await_role(self, *roles: str) -> State:
        """Wait until the member's guard reports one of these roles, and return its state."""
        state = wait_for(self.read_guard, lambda state: state and state.role in roles)
        assert state
        return state

    def await_replay(self, lsn: str) -> None:
        """Wait until the member has replayed the WAL up to this LSN, or is a primary."""
        has_replayed = f"SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '{lsn}'"
        wait_until(lambda: self.query(has_replayed) == "t", "the replay")

    def list_wal(self, pattern: str) -> builtins.list[Path]:
        """Return the sorted paths in the member's ``pg_wal`` that match a glob pattern."""
        return sorted(self.member.find_volume("data").glob(f"pgroot/files/pg_wal/{pattern}"))

    def read_log(self) -> str:
        """Return all that the guard, Patroni and PostgreSQL of the member have logged, also before restarts."""
        return self.member.containers[POSTGRESQL].log.read_text(errors="replace")

    def count_pauses(self) -> int:
        """Return how often the pooler in this cluster has paused so far."""
        return self.proxy.containers["pgbouncer"].log.read_text().count("PAUSE command issued")

    def watch_log(self, text: str) -> Callable[[], int]:
        """Return a function that counts how often this member has logged this text since now."""
        begin = len(self.read_log())
        return lambda: self.read_log().count(text, begin)


class LocalPostgreSQL:
    """Run the PostgreSQL ``postgresql/db`` as plain processes, with ``etcd`` as its coordinator.

    The constructor makes the Pods, and ``start`` starts them. ``options`` are those of the module postgresql_cluster,
    such as ``parameters``. ``restore`` is the field of that name in the setup. With ``has_timeouts``, each writer also
    has a client that cancels commits.
    """

    def __init__(
        self, folder: Path, etcd: LocalPods, restore: Body | None = None, *, has_timeouts: bool = False, **options: Any
    ) -> None:
        self._has_timeouts = has_timeouts
        self.folder, self.etcd, self.control = folder, etcd, LocalControlPlane(etcd.clients)
        params: dict[str, Any] = {"name": "db", "etcd": etcd.database.key, "storage": "1Gi"}
        params |= {"image": postgresql.IMAGES[0].reference, "proxy_image": postgresql.IMAGES[1].reference}
        self.database = Database(NAMESPACE, "db", POSTGRESQL, [*etcd.clients], MEMBERS)
        self.options: dict[str, Any] = params | {"namespace": NAMESPACE, "backup": None} | options
        self.setup = make_setup(to_spec(PostgresqlSpec, self.options), self.control.cluster, self.database.placement)
        self.setup = replace(self.setup, restore=restore or {})
        if self.options["backup"]:
            self.setup = record_store(self.setup, to_spec(BackupSettings, self.options["backup"]))
        self.rendering, self.passwords = objects.render(self.database, self.setup, "Delete"), make_passwords()
        self.cluster, self.secret = self.rendering.cluster, objects.make_secret(self.database, self.passwords)
        self.control.apply(object_path(self.secret), self.secret)
        self.control.apply(cluster_path(NAMESPACE, "db"), self.cluster)
        self.authority = create_authority()
        self.files = self.authority.make_files(list_names(self.database), has_clients=False)
        self.clusters = [self._make_cluster(number, pod) for number, pod in enumerate(etcd.pods, 1)]
        meshed = {(each.member.name, NAMESPACE): each.member.network.address for each in self.clusters}
        meshed |= {(pod.name, etcd.database.namespace): pod.address for pod in etcd.pods}
        for each in self.clusters:
            for pod in (each.member, each.proxy, each.writer):
                pod.set_services({**meshed, (self.database.name, NAMESPACE): each.proxy.network.address})

    def _make_cluster(self, number: int, etcd: LocalPod) -> LocalCluster:
        context = etcd.context
        (name,) = self.database.members_in(context)
        member, claims = make_member(self.rendering.definition, self.cluster, name)
        *others, deployment = make_proxy(self.database, self.setup, context, self.files[TRUSTED])
        own, of_etcd = list_copies(self.cluster)
        others += [*make_objects(self.database, [own], self.files, context), of_etcd.make_secret(self.etcd.files)]
        proxy = {"metadata": deployment["metadata"], "spec": deployment["spec"]["template"]["spec"]}

        store = objects.make_store_secret(self.database, self.make_store_settings() if self.setup.backup_image else "")

        def make_pod(body: Body, tens: int) -> Pod:
            network = self.etcd.switch.add_network(tens + number)
            return Pod(
                self.folder / context,
                context,
                network,
                body,
                [self.secret, store, *self.rendering.config_maps, *claims, *others],
            )

        writer = make_writer(name, has_timeouts=self._has_timeouts)
        pods = (make_pod(member, 10), etcd, make_pod(proxy, 20), make_pod(writer, 30))
        return LocalCluster(context, *pods, self.setup.prefix)

    @property
    def archive(self) -> str:
        """Return the folder of the database's archive in the bucket."""
        folder = get_folder(to_spec(BackupSettings, self.options["backup"]), self.database.key)
        return f"{folder}/{self.setup.scope}"

    def make_store_settings(self, key: str = KEY, **changed: Any) -> str:
        """Return the settings with which a Pod reaches the store, as the text for its Secret.

        ``key`` encrypts the backups. ``changed`` has changes to the module's option ``backup``.
        """
        backup = to_spec(BackupSettings, self.options["backup"] | changed)
        return make_store_settings(
            backup, self.archive, CREDENTIALS, key, Path(backup.bucket.ca_cert or "").read_text()
        )

    def start_members(self) -> None:
        """Start the three members without waiting for them, and start no proxy and no writer."""
        for each in self.clusters:
            each.member.start()

    def prepare(self, primary: LocalCluster) -> None:
        """Set the passwords that site sets, and create the table of the writers, on this primary."""
        passwords = {role: self.passwords[role] for role in OUTSIDERS}
        set_passwords(
            self.clients[primary.context],
            self.database,
            self.setup.version,
            primary.member.name,
            {"postgres", *GUARDED},
            passwords,
        )
        primary.query(CREATE_TABLE)

    def start(self) -> None:
        """Start the members, the proxies and the writers, and wait until all members work and all writers write."""
        self.start_members()
        self.prepare(self.await_healthy()[0])
        for each in self.clusters:
            each.proxy.start()
            each.writer.start()
        self.await_writes()

    def stop(self) -> None:
        """Delete the Pods of the writers, the proxies and the members, and leave the coordinator running."""
        for each in self.clusters:
            for pod in (each.writer, each.proxy, each.member):
                pod.delete()

    @property
    def clients(self) -> dict[str, Any]:
        """Return the clusters by context, as stand-ins for their clients."""
        return {each.context: each for each in self.clusters}

    def read_report(self, cluster: LocalCluster) -> Report | None:
        """Return the report that the collection reads in this cluster's member, or None if it does not respond."""
        client = {cluster.context: self.clients[cluster.context]}
        return read_reports(client, self.database).get(cluster.member.name)

    def read_samples(self, *clusters: LocalCluster) -> Any:
        """Return the samples that status reads in the members of these clusters, by default of all clusters.

        Each sample is the state of a member with its ``context``, its ``pod`` and an empty ``error``. Members that give
        no state are left out.
        """
        states = {
            each: read_member(self.clients[each.context], NAMESPACE, each.member.name, 10.0)
            for each in clusters or self.clusters
        }
        names = {each: {"context": each.context, "pod": each.member.name, "error": ""} for each in states}
        return [{**state, **names[each]} for each, state in states.items() if state]

    def await_healthy(self, timeout: float = TIMEOUT) -> list[LocalCluster]:
        """Wait until there is one primary, and both replicas are on its timeline and confirm its commits.

        Returns all clusters, with that of the primary first. Fails after ``timeout`` seconds.
        """

        def is_healthy(reports: Mapping[str, Report]) -> bool:
            healthy = [each for each in reports.values() if each.is_healthy and each.guard]
            confirming = [len(each.confirming) for each in healthy if each.is_primary]
            return (len(healthy), confirming, len({each.timeline for each in healthy})) == (MEMBERS, [2], 1)

        def is_running(state: State | None) -> bool:
            return state is not None and (state.is_serving or state.role == PRIMARY)  # a primary may be read-only

        # The guards are asked first, because a report takes much more of the processor.
        end = time.monotonic() + timeout
        poll(lambda: all(is_running(each.read_guard()) for each in self.clusters), timeout=timeout, pause=0.3)
        left = end - time.monotonic()
        reports = poll(lambda: read_reports(self.clients, self.database), is_healthy, timeout=left, pause=1)
        assert is_healthy(reports), f"not all members work after {timeout:g} s: {reports}"
        return sorted(self.clusters, key=lambda each: not reports[each.member.name].is_primary)

    def await_started(self) -> None:
        """Wait until the Patronis of all members report the state ``running``.

        A member can stream before its Patroni knows that it runs. Until then, Patroni reloads no parameter.
        """
        wait_for(
            lambda: [each.state for each in read_reports(self.clients, self.database).values()],
            lambda states: states == MEMBERS * ["running"],
        )

    def move_etcd_leader(self, target: LocalCluster) -> None:
        """Make the coordinator's member in this cluster the leader of the coordinator, and wait until it leads."""
        own = json.loads(target.etcd.etcdctl("endpoint", "status", "-w", "json"))[0]["Status"]["header"]["member_id"]
        endpoints = ",".join(f"https://{each.etcd.address}:2379" for each in self.clusters)
        wait_until(
            lambda: (
                target.etcd.try_etcdctl(f"--endpoints={endpoints}", "move-leader", f"{own:x}")
                and target.etcd.is_leader()
            )
        )

    def read_rows(self, clusters: Collection[LocalCluster] = (), last: int = 0) -> list[Row]:
        """Return the rows that were acknowledged to the writers in these clusters, by default in all clusters.

        With ``last``, only so many lines at the end of each writer's log are read.
        """
        rows = []
        for each in clusters or self.clusters:
            with each.writer.containers["writer"].log.open("rb") as log:
                log.seek(max(0, log.seek(0, os.SEEK_END) - 400 * last) if last else 0)
                *lines, _unfinished = log.read().decode().split("\n")
            rows += parse_rows(each.context, "\n".join(lines[-last:]))
        return rows

    def await_writes(self, *clusters: LocalCluster, timeout: float = TIMEOUT) -> None:
        """Wait until HAProxy and PgBouncer acknowledge a new row in each of these clusters, by default in all.

        Fails after ``timeout`` seconds.
        """
        since, contexts = time.time(), [each.context for each in clusters or self.clusters]
        wait_until(
            lambda: have_written(self.read_rows(clusters, 30), contexts, since),
            f"writes in {contexts}",
            timeout=timeout,
        )

    def await_winner(self, replicas: Sequence[LocalCluster]) -> list[LocalCluster]:
        """Wait until the clusters of these two replicas take writes, and return both with the new primary first.

        Fails after ``RETURN_SECONDS``.
        """
        self.await_writes(*replicas, timeout=RETURN_SECONDS)
        return sorted(replicas, key=lambda each: each.query("SELECT pg_is_in_recovery()") == "t")

    def check_no_writes(self, seconds: float, since: float = 0) -> None:
        """Watch the writers for so many seconds, and fail if a row that is sent from now on is acknowledged.

        With ``since``, in seconds since the epoch, the rows that were sent after that time count.
        """
        since = since or time.time()
        rows = poll(lambda: [row for row in self.read_rows(last=30) if row.began > since], timeout=seconds, pause=1)
        assert not rows, f"{rows[0].server} has acknowledged a commit"

    def check_rows(self, *clusters: LocalCluster) -> None:
        """Fail if a member of these clusters lacks an acknowledged row, or if there were ever two primaries.

        The first of the clusters must have the primary. By default, this waits until all members work, and checks each
        of them.
        """
        members = clusters or self.await_healthy()
        rows, lsn = self.read_rows(), members[0].query("SELECT pg_current_wal_flush_lsn()")
        for each in members:
            each.await_replay(lsn)
            check_written(rows, each.query(LIST_KEYS))

    def call[T](
        self, function: Callable[[Module[Any]], T], spec: type[SharedSpec] = PostgresqlSpec, **params: Any
    ) -> T:
        """Call a step of the collection with a ``Module`` that has these options of ``spec``, and return its result.

        During the call, the clients of the control plane and of the data planes are the local stand-ins.
        """
        common = {
            "contexts": [],
            "request_timeout": 60.0,
            "accept": [],
            "operator_namespace": OPERATOR,
            "run_id": "a run",
            "namespace": NAMESPACE,
            "name": self.database.name,
        }
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Contexts, "clients", lambda _contexts: self.clients)
            patch.setattr(Module, "client", lambda _module: self.control)
            return function(Module(to_spec(spec, {**common, **params}), output=print))


@contextmanager
def make_postgresql(folder: Path, **options: Any) -> Iterator[LocalPostgreSQL]:
    """Yield a new ``LocalPostgreSQL`` of which only the coordinator runs yet, and stop everything at the end.

    ``options`` are those of ``LocalPostgreSQL``. The logs are the files ``*.log`` below the folder.
    """
    install_programs(with_backups="backup" in options)
    with ExitStack() as stack:
        etcd = LocalPods(folder, MEMBERS)
        stack.callback(etcd.stop)
        # This etcd gets the collection's own timeouts, because they decide how long a failover takes.
        etcd.configuration = make_config_map("db", "one", "first", has_tls=True)["data"]["etcd.conf"]
        database = LocalPostgreSQL(folder, etcd, **options)
        stack.callback(database.stop)
        etcd.start()
        yield database
