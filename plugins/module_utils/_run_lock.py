# Private to this collection.
"""Manage the Lease that only one run of a playbook can hold, and the Helm releases that it protects."""

from __future__ import annotations

import datetime
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from typing import Any

from ._helm.releases import list_releases, release_secret_path
from ._kube.client import WRITE_CHECKS, Client
from ._kube.errors import ApiError, ModuleError
from ._kube.kubeconfig import get_server_and_ca
from ._kube.parallel import run_limited
from ._kube.wait import wait_until
from ._module import Module
from ._run import RunId, get_run_id, is_run_alive, make_risk, read_command_line

_HELM_WAIT_SECONDS = 600


@contextmanager
def hold_lock(module: Module, client: Client, namespace: str, releases: list[str]) -> Iterator[None]:
    """Hold the Lease in this namespace while the block runs, so that no other run makes changes meanwhile.

    The Lease is renewed during the block, checked before each write, and released at the end, also after an error.
    Inside another such block nothing happens. Check mode is not considered: the caller must not enter the block then.
    Raises ModuleError if another run holds the Lease or takes it over, or if an earlier helm does not end.

    ``releases`` are the names of the Helm releases that the block will change, if any. If the block fails and leaves
    some pending, the Lease keeps their names. So this first waits for the helm processes of an interrupted run, and
    deletes the pending revisions that it has left. Releases that another Helm has left pending are ignored.
    """
    if WRITE_CHECKS:
        yield
        return
    run_id = module.spec.run_id or str(get_run_id())
    accept = module.spec.accept

    def find_interrupted() -> set[str]:
        """Read the Lease, and return the names of the Helm releases that an interrupted run may have left pending."""
        now = datetime.datetime.now(datetime.UTC)
        return find_interrupted_releases(read_lease(client, namespace), now, run_id, accept)

    wait_for_helm(module, client, sorted({*releases, *find_interrupted()}))
    interrupted = find_interrupted()
    acquire_lease(client, namespace, releases, run_id, accept=accept)
    for record in list_releases(client, namespace):
        if record["name"] in interrupted and record["status"].startswith("pending-"):
            client.delete(release_secret_path(namespace, record["secret"]))
    of_others = list_unfinished(client, namespace, releases)
    try:
        with _keep_lease(_HeldLease(client, namespace, run_id)):
            yield
    except Exception:
        with suppress(ApiError):  # report the first error, not this one
            unfinished = list_unfinished(client, namespace, releases)
            release_lease(client, namespace, run_id, [name for name in unfinished if name not in of_others])
        raise
    release_lease(client, namespace, run_id)


def make_lock(module: Module, stack: ExitStack) -> Callable[[], None]:
    """Return a function whose first call takes the Lease, which is then held until the stack is closed.

    So a run that finds nothing to do takes no Lease. Later calls do nothing. The Lease is that in the operator's
    namespace of the task's cluster, and is taken in check mode too. The function raises ModuleError if another run
    holds the Lease.
    """
    return cache(lambda: stack.enter_context(hold_lock(module, module.client(), module.spec.operator_namespace, [])))


@dataclass
class _HeldLease:
    """Watch and renew the Lease that this run holds."""

    client: Client
    namespace: str
    run_id: str
    successor: str = ""  # the run that has taken the Lease over, or "nobody" if it is free. Empty while it is ours
    unreachable_until: float = 0.0  # the monotonic time until which the Lease is not checked, after a failed check

    def read(self) -> dict[str, Any]:
        """Read and return the Lease, and note its new holder in ``successor`` if this run no longer holds it.

        A missing Lease is returned as ``{"spec": {}}``. The successor of a missing or released Lease is ``nobody``.
        Raises ApiError.
        """
        lease = read_lease(self.client, self.namespace) or {"spec": {}}
        if (holder := lease["spec"].get("holderIdentity")) != self.run_id:
            self.successor = holder or "nobody"
        return lease

    def require(self) -> None:
        """Raise ModuleError if this run no longer holds the Lease.

        This reads the Lease. The check passes if that fails or takes more than three seconds, and the Lease is then not
        read for ten seconds. A control plane that does not respond gives the Lease to nobody else, and must not stop
        the repair of a database.
        """
        if not self.successor and time.monotonic() >= self.unreachable_until:
            try:
                run_limited(self.read, _CHECK_SECONDS)
            except ApiError, TimeoutError:
                self.unreachable_until = time.monotonic() + _SKIP_SECONDS
        if self.successor:
            raise make_lost_lease_error(self.client, self.namespace, self.successor)

    def renew_until(self, ended: threading.Event) -> None:
        """Renew the Lease every five minutes until the event is set, and ignore the attempts that fail."""
        while not ended.wait(RENEW_SECONDS):
            with suppress(ApiError, ModuleError):  # the next attempt is still in time, or the next write reports it
                lease = self.read()
                self.require()
                lease["spec"]["renewTime"] = _format_time(datetime.datetime.now(datetime.UTC))
                self.client.replace(f"{_lease_collection_path(self.namespace)}/{LEASE}", lease)


@contextmanager
def _keep_lease(lease: _HeldLease) -> Iterator[None]:
    """Check the Lease before each write of the block, and renew it every five minutes in a background thread.

    A write of any client raises ModuleError once the Lease is lost. The renewal is needed because users choose how long
    a block waits. The Lease is neither acquired nor released here.
    """
    ended = threading.Event()
    thread = threading.Thread(target=lease.renew_until, args=(ended,), daemon=True)
    thread.start()
    WRITE_CHECKS.append(lease.require)
    try:
        yield
    finally:
        WRITE_CHECKS.remove(lease.require)
        ended.set()
        thread.join()


def make_lost_lease_error(client: Client, namespace: str, holder: str) -> ModuleError:
    """Return the error that says that this run stops because ``holder`` has taken its Lease over."""
    return ModuleError(
        f"{client.context}: Lease {namespace}/{LEASE} was taken over, and is held by {holder} now. So this run has "
        "stopped, and changes nothing more. Run it again when the other one has ended."
    )


def wait_for_helm(module: Module, client: Client, releases: list[str]) -> None:
    """Wait until no helm process of a killed playbook on this host works on one of these releases.

    Two helm processes at once would damage the record of the release. Raises ModuleError if a process is still there
    after ten minutes.
    """
    for release in releases:
        subject = f"{client.context}: waiting for helm of an earlier run to finish with release {release}"
        processes = wait_until(
            partial(_describe_helm_processes, client, release), _HELM_WAIT_SECONDS, module.display, subject=subject
        )
        if processes:
            raise ModuleError(
                f"{client.context}: cannot use Helm release {release}: helm ({processes[0]}) of an earlier run is "
                f"still running after {_HELM_WAIT_SECONDS} s. Wait until it has ended, or stop it."
            )


def _describe_helm_processes(client: Client, release: str) -> list[str]:
    """Return a text such as ``process 123`` for each helm process on this host that works on this release.

    Only processes that work on the cluster of ``client`` count.
    """
    return [f"process {number}" for number in find_helm_processes(client, release)]


LEASE = "kubeblocks-multicluster"
LEASE_SECONDS = 1200
RENEW_SECONDS = 300.0  # between two renewals by a module that holds the Lease while it works
_CHECK_SECONDS, _SKIP_SECONDS = 3.0, 10.0  # how long a write waits for its check, and no write after a failed check
RELEASES = "kubeblocks.multicluster/releases"  # annotation: the Helm releases that the holder is changing


def read_lease(client: Client, namespace: str) -> dict[str, Any] | None:
    """Read the Lease of the playbooks in this namespace, or return None if it does not exist."""
    lease: dict[str, Any] | None = client.get(f"{_lease_collection_path(namespace)}/{LEASE}")
    return lease


def get_lease_holder(lease: dict[str, Any] | None, now: datetime.datetime) -> str:
    """Return the ID of the run that holds the Lease, or "" if the Lease is free.

    A Lease is free if it does not exist, was released, has expired, or if its process is known to have ended. It does
    not expire while its process is known to run on this host.
    """
    spec = (lease or {}).get("spec", {})
    name: str = spec.get("holderIdentity") or ""
    if not name:
        return ""
    run = RunId.parse(name)
    alive = is_run_alive(run) if run else None
    if alive is not None:
        return name if alive else ""
    if not spec.get("renewTime"):
        return name  # without renewTime it never expires
    renewed = datetime.datetime.fromisoformat(spec["renewTime"].replace("Z", "+00:00"))
    limit = datetime.timedelta(seconds=_get_duration(lease))
    return name if now < renewed + limit else ""


def find_interrupted_releases(
    lease: dict[str, Any] | None, now: datetime.datetime, run_id: str, accept: Collection[str] = ()
) -> set[str]:
    """Return the names of the Helm releases that the Lease notes as being changed, if no other run holds it ``now``.

    The set is empty while another run than ``run_id`` holds the Lease, unless ``accept`` has ``lease.held=RUN`` for
    that run, which says that it has ended. Whether the releases are really pending is not checked.
    """
    holder = get_lease_holder(lease, now)
    return get_named_releases(lease) if holder in ("", run_id) or make_risk(holder) in accept else set()


def get_named_releases(lease: dict[str, Any] | None) -> set[str]:
    """Return the Helm releases that the holder of the Lease changes, or that its last holder has not finished.

    The names come from an annotation of the Lease. The set is empty if ``lease`` is None or has no such annotation.
    """
    names = ((lease or {}).get("metadata") or {}).get("annotations", {}).get(RELEASES, "")
    return {name for name in names.split(",") if name}


def list_unfinished(client: Client, namespace: str, releases: Sequence[str]) -> list[str]:
    """Return those of these Helm releases that are pending in this namespace, as after a helm that was stopped."""
    records = list_releases(client, namespace)
    return [item["name"] for item in records if item["name"] in releases and item["status"].startswith("pending-")]


def acquire_lease(
    client: Client,
    namespace: str,
    releases: list[str],
    run_id: str,
    duration: int = LEASE_SECONDS,
    accept: Collection[str] = (),
) -> None:
    """Create or take the Lease for the run ``run_id``, and note in it which Helm releases the run will change.

    ``duration`` is the seconds after which the Lease expires without a renewal. This does not wait: it raises
    ModuleError if another run holds the Lease, unless ``accept`` has ``lease.held=RUN`` for that run.
    """
    lease = require_free_lease(client, namespace, run_id, accept)
    body = _make_lease(namespace, run_id, datetime.datetime.now(datetime.UTC), releases, duration)
    try:
        if lease is None:
            client.create(_lease_collection_path(namespace), body)
        else:
            body["metadata"]["resourceVersion"] = lease["metadata"]["resourceVersion"]
            client.replace(f"{_lease_collection_path(namespace)}/{LEASE}", body)
    except ApiError as error:
        if error.status != 409:
            raise
        acquire_lease(client, namespace, releases, run_id, duration, accept)  # another run was faster, and is named


def require_free_lease(
    client: Client, namespace: str, run_id: str, accept: Collection[str] = ()
) -> dict[str, Any] | None:
    """Read the Lease, and raise ModuleError if another run than ``run_id`` holds it.

    A holder does not count if its Lease has expired, if its process is known to have ended, or if ``accept`` has
    ``lease.held=RUN`` for it. Returns the Lease, or None if it does not exist. The Lease is not taken.
    """
    lease = read_lease(client, namespace)
    holder = get_lease_holder(lease, datetime.datetime.now(datetime.UTC))
    if holder in ("", run_id) or make_risk(holder) in accept:
        return lease
    raise ModuleError(
        f"{client.context}: cannot acquire Lease {namespace}/{LEASE}: run {holder} holds it. Wait until that run has "
        f"ended. If it was killed, the Lease expires within {get_lease_minutes(lease)} minutes. If you are sure that "
        f"it has ended, add {make_risk(holder)} to kubeblocks_accept_once. [{make_risk(holder)}]"
    )


def release_lease(client: Client, namespace: str, run_id: str, interrupted: Sequence[str] = ()) -> None:
    """Release the Lease if this run holds it, by clearing its holder.

    ``interrupted`` are the Helm releases that may be half done. The Lease keeps their names for the next run.
    """
    lease = read_lease(client, namespace)
    if lease is None or lease.get("spec", {}).get("holderIdentity") != run_id:
        return
    now = datetime.datetime.now(datetime.UTC)
    body = _make_lease(namespace, "", now, list(interrupted))
    body["metadata"]["resourceVersion"] = lease["metadata"]["resourceVersion"]
    client.replace(f"{_lease_collection_path(namespace)}/{LEASE}", body)


def _lease_collection_path(namespace: str) -> str:
    """Return the API path of the Leases in this namespace."""
    return f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"


def get_lease_minutes(lease: dict[str, Any] | None) -> int:
    """Return the duration of the Lease in whole minutes, within which the Lease of a killed run expires.

    This is the whole duration, and not the time that is left. It is 20 if ``lease`` is None or has no duration.
    """
    return _get_duration(lease) // 60


def _get_duration(lease: dict[str, Any] | None) -> int:
    """Return ``leaseDurationSeconds`` of the Lease, or 1200 if it has none or ``lease`` is None."""
    return int((lease or {}).get("spec", {}).get("leaseDurationSeconds") or LEASE_SECONDS)


def _make_lease(
    namespace: str, holder: str, now: datetime.datetime, releases: list[str], duration: int = LEASE_SECONDS
) -> dict[str, Any]:
    """Return the manifest of the Lease with this holder, renewed at ``now``, and with these Helm releases."""
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {
            "namespace": namespace,
            "name": LEASE,
            "annotations": {RELEASES: ",".join(sorted(releases))},
        },
        "spec": {"holderIdentity": holder, "leaseDurationSeconds": duration, "renewTime": _format_time(now)},
    }


def _format_time(moment: datetime.datetime) -> str:
    """Format ``moment``, which must be in UTC, as ``2026-01-31T12:00:00.000000Z``, for ``renewTime`` of a Lease."""
    return moment.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def find_helm_processes(client: Client, release: str) -> list[int]:
    """Return the IDs of the helm processes on this host that work on this release in the client's cluster.

    Such processes survive a killed playbook. A context in another kubeconfig can have the same name, so a process with
    that context is only ignored if its server and its CA are known to differ.
    """
    pids = []
    for folder in Path("/proc").glob("[0-9]*"):  # nothing on a system without /proc
        command = read_command_line(int(folder.name))
        if (
            command
            and Path(command[0]).name.startswith("helm")
            and release in command
            and _uses_cluster(folder, client)
        ):
            pids.append(int(folder.name))
    return pids


def _uses_cluster(folder: Path, client: Client) -> bool:
    """Check whether a helm process works on the client's cluster, by the variables that kubernetes.core sets.

    ``folder`` is the folder of the process in ``/proc``. The result is False if its environment cannot be read, or
    names another context. With the same context it is True, unless the kubeconfig of the process is known to have
    another server, and does not have the same CA.
    """
    try:
        entries = (folder / "environ").read_bytes().decode(errors="replace").split("\0")
    except OSError:
        return False
    environment = dict(entry.partition("=")[::2] for entry in entries)
    context = client.config.context
    if environment.get("HELM_KUBECONTEXT") != context:
        return False
    kubeconfig = environment.get("KUBECONFIG", "")
    if not Path(kubeconfig).is_file():
        return True
    server, authority = get_server_and_ca(kubeconfig, context)
    our_server, our_authority = get_server_and_ca(client.config.kubeconfig, context)
    return server in ("", our_server) or (authority != "" and authority == our_authority)
