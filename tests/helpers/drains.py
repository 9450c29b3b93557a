"""Evict and end the Pods of a lab, as happens at night when nobody runs a playbook."""

from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from typing import Any, NamedTuple

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import POOL_PORT
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.keeper_pod import is_ready
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.keepers import KEEPER_LABEL
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.objects import LABEL
from helpers.kubeblocks import make_client
from helpers.playbooks import kubectl
from helpers.postgresql import MEMBERS, NAMESPACE
from helpers.waiting import wait_until
from lab.cluster.api import Api
from lab.settings import Lab

DRAIN_SECONDS = 90  # how long a member may wait for its turn. In the lab, another member is back after about 40 s
_ESTABLISHED = "01"  # the state of an open connection in /proc/net/tcp


class PodName(NamedTuple):
    """Name a Pod by its context, its namespace and its name."""

    context: str
    namespace: str
    name: str

    @property
    def path(self) -> str:
        """Return the path of the Pod in the Kubernetes API."""
        return f"/api/v1/namespaces/{self.namespace}/pods/{self.name}"


def list_members(context: str) -> list[PodName]:
    """Return the members of etcd and of PostgreSQL in this cluster, in that order."""
    member = MEMBERS[context]
    return [PodName(context, "etcd", f"etcd-etcd-{member[-1]}"), PodName(context, NAMESPACE, member)]


def read_pod(lab: Lab, pod: PodName) -> Any:
    """Return the object of a Pod, or None if the Pod does not exist."""
    return Api(lab.node(pod.context), timeout=60).get(pod.path)


def read_uid(lab: Lab, pod: PodName) -> str:
    """Return the UID of a Pod, or "" if the Pod does not exist."""
    body = read_pod(lab, pod)
    return str(body["metadata"]["uid"]) if body else ""


def await_new_pod(lab: Lab, pod: PodName, old_uid: str) -> float:
    """Wait until a Pod of this name has another UID, and return the seconds that it took."""
    return wait_until(lambda: read_uid(lab, pod) not in ("", old_uid), f"a new Pod for {pod.name}")


def await_ready_members(lab: Lab) -> None:
    """Wait until the Pods of all members of etcd and PostgreSQL are ready, without asking the control plane."""

    def are_ready() -> bool:
        bodies = [read_pod(lab, pod) for context in MEMBERS for pod in list_members(context)]
        return all(body and is_ready(body) for body in bodies)

    wait_until(are_ready, "the new Pods of the members")


def list_pods(lab: Lab, context: str, label: str) -> list[PodName]:
    """Return the Pods with this label that are not being deleted."""
    found = [each["metadata"] for each in make_client(lab, context).list("/api/v1/pods", labels=label)]
    return [PodName(context, each["namespace"], each["name"]) for each in found if "deletionTimestamp" not in each]


def choose_proxy(lab: Lab, context: str) -> list[PodName]:
    """Choose a proxy in this cluster to which the writer has no connection on port 6432.

    So the writer's pooler stays when the chosen proxy is evicted. Returns a list with that one proxy, or an empty list
    if there is no such proxy.
    """
    command = ("exec", "-n", NAMESPACE, "writer", "--", "cat", "/proc/net/tcp")
    own = [line.split() for line in kubectl(lab, context, *command).splitlines()[1:]]
    sources = {fields[1] for fields in own if fields[2].endswith(f":{POOL_PORT:X}") and fields[3] == _ESTABLISHED}
    for proxy in list_pods(lab, context, LABEL):
        if read_pod(lab, proxy)["status"]["phase"] != "Running":
            return [proxy]
        listing = kubectl(lab, context, "exec", "-n", NAMESPACE, proxy.name, "-c", "haproxy", "--", *command[-2:])
        if not any(source in listing for source in sources):
            return [proxy]
    return []


@contextmanager
def unless_gone() -> Iterator[None]:
    """Ignore in the block that a Pod is not found, because a keeper can delete an ended Pod at any moment."""
    try:
        yield
    except ApiError as problem:
        if problem.status != HTTPStatus.NOT_FOUND:
            raise


def evict(lab: Lab, pod: PodName) -> None:
    """Request the eviction of a Pod, without waiting for its end."""
    body = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod.name}}
    make_client(lab, pod.context).create(f"{pod.path}/eviction", body)


def drain(lab: Lab, context: str) -> None:
    """Evict both members, their keepers and one proxy, and wait until these Pods are gone, as kubectl drain does."""
    pods = [*choose_proxy(lab, context), *list_pods(lab, context, KEEPER_LABEL), *list_members(context)]
    uids = {pod: uid for pod in pods if (uid := read_uid(lab, pod))}
    for pod in uids:
        with unless_gone():
            evict(lab, pod)
    wait_until(lambda: all(read_uid(lab, pod) != uid for pod, uid in uids.items()), f"the drain of {context}")


@contextmanager
def cordoned(lab: Lab, context: str) -> Iterator[None]:
    """Cordon the only node of this cluster, so that it takes no new Pods until the block ends."""
    kubectl(lab, context, "cordon", "--selector=kubernetes.io/hostname")
    try:
        yield
    finally:
        kubectl(lab, context, "uncordon", "--selector=kubernetes.io/hostname")


def end_pod(lab: Lab, pod: PodName) -> None:
    """Let a Pod fail, as when its node is shut down."""
    make_client(lab, pod.context).patch(pod.path, {"spec": {"activeDeadlineSeconds": 1}})


@contextmanager
def without_keepers(lab: Lab, context: str, *namespaces: str) -> Iterator[None]:
    """Scale the keepers in these namespaces to 0 until the block ends, so that a member stays without a Pod.

    The block begins when the Pods of the keepers are gone.
    """

    def scale(replicas: int) -> None:
        for namespace in namespaces:
            kubectl(lab, context, "scale", "deployments", "-n", namespace, "-l", KEEPER_LABEL, f"--replicas={replicas}")

    def list_running() -> list[str]:
        return [
            each
            for name in namespaces
            if (each := kubectl(lab, context, "get", "pods", "-n", name, "-l", KEEPER_LABEL, "-o", "name"))
        ]

    scale(0)
    try:
        wait_until(lambda: not list_running(), "the end of the keepers")
        yield
    finally:
        scale(1)
