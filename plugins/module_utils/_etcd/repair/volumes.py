# Private to this collection.
"""Give an etcd member a new volume in place of one that is full, broken, lost or too small."""

from __future__ import annotations

from ..._kube.client import Client
from ..._kube.errors import ModuleError
from ..._kube.ownership import is_being_deleted
from ..._kube.quantities import parse_size
from ..._kubeblocks.clusters import cluster_path
from ..._kubeblocks.roll import get_pod_path
from ..._kubeblocks.rules.cluster_object import get_storage
from ..._kubeblocks.volumes import Volumes, await_volume, get_claim_path, is_size_new
from ..._module import Module
from ..._spec.operations import RepairSpec
from ..etcdctl import choose_container
from ..leader import EtcdLeaderMove
from ..update import get_component
from .observe import Observation, Observer
from .repair import await_quorum
from .rules.state import EtcdFacts
from .rules.volume import find_volume_obstacle


def plan_volumes(
    module: Module[RepairSpec], control: Client, observer: Observer, observation: Observation
) -> dict[str, str]:
    """Return the size of the new volume for each Pod in the option ``new_volumes``, with broken members first.

    A member that works only gets a new volume if that is larger, so a second run changes nothing. The result is by Pod,
    and each size is a text such as ``2Gi``: the larger of the Cluster's size and the option ``storage``. A line is
    displayed for each member that keeps its volume. Raises ModuleError if a Pod is no member or is in a marked cluster,
    or if the volumes would grow and not all members are named.
    """
    database = observer.database
    sizes = {}
    members = {each.pod: each for each in observation.facts.members}
    for pod in module.spec.new_volumes:
        if pod not in members:
            raise ModuleError(
                f"{database.key}: it has no member {pod} (it has: {', '.join(members)}). Correct the name."
            )
        if members[pod].context in observer.unmanaged:
            raise ModuleError(
                f"{pod}: cannot replace its volume: nobody would create its Pod in a marked cluster. Run failback "
                "first."
            )
        cluster = control.get(cluster_path(database.namespace, database.name), missing_ok=False)
        spec = get_component(cluster)[1]["volumeClaimTemplates"][0]["spec"]
        existing = observer.clients[members[pod].context].get(get_claim_path(database, pod))
        present = get_storage(existing["spec"]) if existing and not is_being_deleted(existing) else ""
        size = max(get_storage(spec), module.spec.storage, key=parse_size)
        if parse_size(size) <= parse_size(present) and members[pod].is_healthy:
            module.display(f"{pod}: it works, and keeps its volume of {size}. For a larger one, increase etcd_storage")
        else:
            sizes[pod] = size
        if size != get_storage(spec) and members.keys() - {*module.spec.new_volumes}:
            raise ModuleError(
                f"{database.key}: all volumes must grow to {size}. Set repair_new_volumes={','.join(members)}"
            )
    return {pod: sizes[pod] for pod in sorted(sizes, key=lambda pod: members[pod].is_healthy)}


def describe_volume(pod: str, size: str) -> str:
    """Return the line of a repair's plan which says that a Pod gets a new volume of this size."""
    return f"{pod}: delete its volume, and give it a new one of {size}"


def require_unneeded_volume(observer: Observer, facts: EtcdFacts, pod: str) -> None:
    """Raise ModuleError if a member's volume may have data that the others lack, or the quorum needs the member.

    Every member is refused while the alarm CORRUPT is set, or while a restore is interrupted or has given-up members
    that are not repaired yet. A working member is also refused while another is broken.
    """
    obstacle = (
        "it may have writes that a restore has given up" if observer.keeps_data else find_volume_obstacle(facts, pod)
    )
    if obstacle:
        raise ModuleError(
            f"{pod}: will not delete its volume: {obstacle}. Run repair without repair_new_volumes first."
        )


def replace_volume(module: Module, control: Client, observer: Observer, pod: str, size: str) -> None:
    """Delete the volume and the Pod of a member, and wait until a new Pod runs with a volume of this size.

    It first checks that the volume is not needed, and moves the leadership away from the member. Afterwards the member
    has an empty disk, and is still in the member list. Raises ApiError and ModuleError.
    """
    database = observer.database
    observation = await_quorum(module, observer)
    require_unneeded_volume(observer, observation.facts, pod)
    module.display(describe_volume(pod, size))
    if pod in observation.statuses and observation.statuses[pod].is_leader:
        move = EtcdLeaderMove(
            observer.clients, database, requested=observation.choose_survivor(pod), credentials=observer.credentials
        )
        move.apply(move.choose())
    if observer.unmanaged and is_size_new(control, database, size):
        raise ModuleError(
            f"{database.key}: cannot enlarge its volumes while a cluster is marked. Use the old etcd_storage."
        )
    client = observer.clients[database.get_context(pod)]
    path = get_pod_path(database, pod)
    volumes = Volumes(module, control, observer.available_clients, database, size)
    volumes.replace(pod, force=True)  # if its node returns, the old Pod is no longer a member
    await_volume(module, pod, lambda: [] if choose_container(client.get(path) or {}) else ["its new Pod does not run"])
