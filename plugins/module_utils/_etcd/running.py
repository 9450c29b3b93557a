# Private to this collection.
"""Check the members of a running etcd, and restart them one at a time."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError, get_reason
from .._kube.parallel import query_all
from .._kube.wait import wait_until
from .._kubeblocks.clusters import cluster_path
from .._kubeblocks.marks import read_unavailable_contexts
from .._kubeblocks.members import read_members
from .._kubeblocks.roll import get_pod_path
from .._kubeblocks.rules.cluster_object import parse_database
from .._kubeblocks.rules.database import Database
from .._kubeblocks.rules.members import MemberSample, select_members
from .._module import Module
from .._spec.shared import DatabaseSpec
from .etcdctl import ETCD_CONTAINER, MemberPod
from .members import read_member
from .rules.members import find_member_problems
from .rules.placement import get_failure_tolerance


@dataclass(frozen=True)
class RunningEtcd:
    """Ask the members of an existing etcd for their state, and restart them."""

    module: Module
    control: Client
    clients: Mapping[str, Client]  # the clients of the clusters with its members, by context
    database: Database

    def find_problems(self) -> list[str]:
        """Ask all members, and return a line for each reason why no member may restart now, or none if etcd is healthy.

        The reasons are clusters that do not respond, missing members, failed linearizable reads, disagreement about IDs
        or the leader, and a wrong member list.
        """
        samples, problems = self.read_samples()
        return problems + find_member_problems(samples, self.database.replicas)

    def read_samples(self) -> tuple[list[MemberSample], list[str]]:
        """Ask all members for their state, and return a list of samples and a line for each cluster that fails.

        A member that does not answer has a sample with an ``error``. A member has no sample if it has no Pod, or if its
        cluster does not respond. Pods that only have the labels of a member are left out.
        """
        answers, errors = query_all(
            self.clients,
            lambda context: read_members(self.clients[context], self.database, ETCD_CONTAINER, read_member),
            60.0,
        )
        problems = [f"{context}: {get_reason(error)}" for context, error in errors.items()]
        samples = [sample for samples in answers.values() for sample in samples]
        return select_members(self.database, samples)[0], problems

    def list_working_members(self) -> list[str]:
        """List the Pods of the members that answer a linearizable read.

        Members in clusters that do not respond are left out, without an error.
        """
        return [sample["pod"] for sample in self.read_samples()[0] if sample["linearizable"]]

    def get_pod(self, name: str) -> MemberPod:
        """Return a MemberPod that runs programs in the container of etcd in the Pod with this name."""
        client = self.clients[self.database.get_context(name)]
        return MemberPod(client, self.database.namespace, name, ETCD_CONTAINER)

    def would_stop_writes(self) -> bool:
        """Check whether the etcd has fewer than three members, and so accepts no writes while one restarts.

        Only the number of replicas counts, and not whether the members work now.
        """
        return get_failure_tolerance(self.database.replicas) == 0

    def sort_for_restart(self, pods: Collection[str]) -> list[str]:
        """Return these Pods with the present leader last, or raise ModuleError if a cluster does not respond."""
        samples, problems = self.read_samples()
        if problems:
            raise ModuleError(f"{self.database.key}: cannot find its leader: {'; '.join(problems)}. Run again later.")
        leaders = {sample["pod"] for sample in samples if sample["member_id"] == sample["leader_id"]}
        return sorted(pods, key=lambda pod: pod in leaders)

    def await_member(self, pod: str, find_missing: Callable[[], Sequence[str]], timeout: float) -> None:
        """Wait until ``find_missing`` returns nothing, or raise ModuleError after ``timeout`` seconds.

        ``find_missing`` is called repeatedly, and returns a line for each thing that is not ready, which is displayed
        as progress. ``pod`` only names the member in these messages.
        """
        subject = f"{self.database.key} {pod}"
        missing = wait_until(find_missing, timeout, self.module.display, subject=subject)
        if missing:
            raise ModuleError(
                f"{subject}: not ready after {timeout:g} s: {'; '.join(missing)}. The members after it were not "
                "restarted. Check its log, then run again. The run continues from here."
            )

    def restart_member(self, pod: str, timeout: float) -> None:
        """Restart etcd in a Pod, and wait until Kubernetes has started the new process, which may not respond yet.

        Raises ApiError, and ModuleError if the old process is still there after ``timeout`` seconds.
        """
        self.module.display(f"{self.database.key}: restart {pod} ({self.database.get_context(pod)})")
        before = self._identify_process(pod)
        self.get_pod(pod).restart_etcd()
        self.await_member(pod, partial(self._find_old_process, pod, before), timeout)

    def _identify_process(self, pod: str) -> tuple[str, int]:
        """Return the UID of a Pod and the restart count of its etcd, which together change with each restart."""
        body = self.get_pod(pod).client.get(get_pod_path(self.database, pod), missing_ok=False)
        statuses = [each for each in body["status"].get("containerStatuses", []) if each["name"] == ETCD_CONTAINER]
        return body["metadata"]["uid"], sum(each.get("restartCount", 0) for each in statuses)

    def _find_old_process(self, pod: str, before: tuple[str, int]) -> list[str]:
        """Return a line if a Pod still has the etcd process that ``before`` identifies, or cannot be read."""
        try:
            return ["it has not restarted yet"] if self._identify_process(pod) == before else []
        except ApiError as problem:
            return [problem.reason]


def find_etcd[Etcd: RunningEtcd](module: Module[DatabaseSpec], kind: type[Etcd]) -> tuple[Etcd | None, str]:
    """Find the etcd that the module's options name, if its members may be restarted now.

    Returns an instance of ``kind`` and "". Returns None and the reason if the etcd does not exist yet, or has members
    in a cluster that is marked or not in the inventory. The health of the members is not checked. Raises ApiError.
    """
    spec = module.spec
    client = module.client()
    cluster = client.get(cluster_path(spec.namespace, spec.name))
    database = parse_database(cluster, "etcd") if cluster else None
    if database is None or not database.placement:
        return None, "it does not exist yet"
    marked = [
        context
        for context in read_unavailable_contexts(client, spec.operator_namespace)
        if context in database.placement
    ]
    if marked:
        return None, f"it has members in {', '.join(marked)}, which is marked as unavailable"
    clients = Contexts(spec).clients()
    missing = [context for context in database.placement if context not in clients]
    if missing:
        return None, f"it has members in {', '.join(missing)}, which the inventory does not have"
    return kind(module, client, {name: clients[name] for name in database.placement}, database), ""
