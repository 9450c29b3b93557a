# Private to this collection.
"""The Lease that only one run of a playbook can hold, and the Helm releases that it protects."""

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

LEASE_OPTIONS: dict[str, Any] = {
    "accept": {"type": "list", "elements": "str", "default": []},
    "run_id": {"type": "str", "default": ""},
}
_HELM_WAIT_SECONDS = 600


@contextmanager
def hold_lock(module: Module, client: Client, namespace: str, releases: list[str]) -> Iterator[None]:
    """Hold the Lease while the block runs. Releases that an interrupted run of this collection left pending are cleared
    first.

    Releases of others are not checked: a context can be marked without Helm. If the block fails, the Lease is released
    and its annotation keeps the names of the releases that Helm left pending, so that the next run may clear them.
    Inside another such block, nothing happens: the Lease is held already.
    """
    if WRITE_CHECKS:
        yield
        return
    run_id, accept = module.params["run_id"] or str(get_run_id()), module.params["accept"]

    def find_interrupted() -> set[str]:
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
    """A function that takes the Lease until the stack is closed. So a run that finds nothing to do takes none."""
    return cache(
        lambda: stack.enter_context(hold_lock(module, module.client(), module.params["operator_namespace"], []))
    )


@dataclass
class _HeldLease:
    """The Lease of this run. ``successor``: who has taken it over. ``unreachable_until``: monotonic time."""

    client: Client
    namespace: str
    run_id: str
    successor: str = ""
    unreachable_until: float = 0.0

    def read(self) -> dict[str, Any]:
        lease = read_lease(self.client, self.namespace) or {"spec": {}}
        if (holder := lease["spec"].get("holderIdentity")) != self.run_id:
            self.successor = holder or "nobody"
        return lease

    def require(self) -> None:
        """Raises ModuleError if it was taken over. A control plane that does not respond gives it to nobody else, and
        must not stop the repair of a database."""
        if not self.successor and time.monotonic() >= self.unreachable_until:
            try:
                run_limited(self.read, _CHECK_SECONDS)
            except (ApiError, TimeoutError):
                self.unreachable_until = time.monotonic() + _SKIP_SECONDS
        if self.successor:
            raise make_lost_lease_error(self.client, self.namespace, self.successor)

    def renew_until(self, ended: threading.Event) -> None:
        while not ended.wait(RENEW_SECONDS):
            with suppress(ApiError, ModuleError):  # the next attempt is still in time, or the next write reports it
                lease = self.read()
                self.require()
                lease["spec"]["renewTime"] = _format_time(datetime.datetime.now(datetime.UTC))
                self.client.replace(f"{_lease_collection_path(self.namespace)}/{LEASE}", lease)


@contextmanager
def _keep_lease(lease: _HeldLease) -> Iterator[None]:
    """Check the Lease before each write of the block. Renew it, because users choose how long the block waits."""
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
    return ModuleError(
        f"{client.context}: Lease {namespace}/{LEASE} was taken over, and is held by {holder} now. So this run has "
        "stopped, and changes nothing more. Run it again when the other one has ended."
    )


def wait_for_helm(module: Module, client: Client, releases: list[str]) -> None:
    """Wait for helm processes of a killed playbook. Two at once would damage the release's record."""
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
    return [f"process {number}" for number in find_helm_processes(client, release)]


LEASE = "kubeblocks-multicluster"
LEASE_SECONDS = 1200
RENEW_SECONDS = 300.0  # between two renewals by a module that holds the Lease while it works
_CHECK_SECONDS, _SKIP_SECONDS = 3.0, 10.0  # how long a write waits for the Lease, and how long none does after that
RELEASES = "kubeblocks.multicluster/releases"  # annotation: the Helm releases that the holder is changing


def read_lease(client: Client, namespace: str) -> dict[str, Any] | None:
    lease: dict[str, Any] | None = client.get(f"{_lease_collection_path(namespace)}/{LEASE}")
    return lease


def get_lease_holder(lease: dict[str, Any] | None, now: datetime.datetime) -> str:
    """The holder of the Lease. Empty if it was released, has expired, or its process is known to have ended."""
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
    """Helm releases that were being changed by this run, by a run that no longer holds the Lease, or by one that has
    ended according to ``accept``."""
    holder = get_lease_holder(lease, now)
    return get_named_releases(lease) if holder in ("", run_id) or make_risk(holder) in accept else set()


def get_named_releases(lease: dict[str, Any] | None) -> set[str]:
    """The Helm releases that the holder of the Lease changes, or that its last holder has not finished."""
    names = ((lease or {}).get("metadata") or {}).get("annotations", {}).get(RELEASES, "")
    return {name for name in names.split(",") if name}


def list_unfinished(client: Client, namespace: str, releases: Sequence[str]) -> list[str]:
    """Those of the releases that helm left pending, because it failed or was stopped."""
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
    """Acquire the Lease and record which releases will be changed. Raises ModuleError if another run holds it.
    ``accept``: may have the risk of taking it over."""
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
    """The Lease, if there is one. Raises ModuleError if another run holds it that may not have ended."""
    lease = read_lease(client, namespace)
    holder = get_lease_holder(lease, datetime.datetime.now(datetime.UTC))
    if holder in ("", run_id) or make_risk(holder) in accept:
        return lease
    raise ModuleError(
        f"{client.context}: cannot acquire Lease {namespace}/{LEASE}: run {holder} holds it. Wait until that run has "
        f"ended. If it was killed, the Lease expires within {get_lease_minutes(lease)} minutes. If you are sure that "
        f"it has ended, add {make_risk(holder)} to kubeblocks_accept (site) or to the variable of the playbook, such "
        f"as failover_accept or repair_accept. [{make_risk(holder)}]"
    )


def release_lease(client: Client, namespace: str, run_id: str, interrupted: Sequence[str] = ()) -> None:
    """Release the Lease if this run holds it. ``interrupted``: releases that may be half done."""
    lease = read_lease(client, namespace)
    if lease is None or lease.get("spec", {}).get("holderIdentity") != run_id:
        return
    now = datetime.datetime.now(datetime.UTC)
    body = _make_lease(namespace, "", now, list(interrupted))
    body["metadata"]["resourceVersion"] = lease["metadata"]["resourceVersion"]
    client.replace(f"{_lease_collection_path(namespace)}/{LEASE}", body)


def _lease_collection_path(namespace: str) -> str:
    return f"/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"


def get_lease_minutes(lease: dict[str, Any] | None) -> int:
    """After how many minutes the Lease of a killed run expires at the latest."""
    return _get_duration(lease) // 60


def _get_duration(lease: dict[str, Any] | None) -> int:
    return int((lease or {}).get("spec", {}).get("leaseDurationSeconds") or LEASE_SECONDS)


def _make_lease(
    namespace: str, holder: str, now: datetime.datetime, releases: list[str], duration: int = LEASE_SECONDS
) -> dict[str, Any]:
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
    return moment.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def find_helm_processes(client: Client, release: str) -> list[int]:
    """Process IDs of helm on this host that still work on a release. They survive a killed playbook.

    A context in another kubeconfig can have the same name. Processes are ignored only if server and CA are known to
    differ.
    """
    pids = []
    for folder in Path("/proc").iterdir():
        if not folder.name.isdigit():
            continue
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
    """Whether a helm process was started for this cluster, according to the environment that kubernetes.core sets."""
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
