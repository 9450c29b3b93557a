# Private to this collection.
"""Change the settings of an etcd that has its own configuration, and restart its members one at a time."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._kube.client import Client
from .._kube.errors import ApiError, ModuleError, get_reason
from .._kube.parallel import query_all
from .._kube.probe_pod import CONNECT_SCRIPT, make_connect_environment, parse_connect_times
from .._kube.release_series import ETCD_SETTINGS
from .._kubeblocks.rules.agreement import choose_version, list_versions
from .._module import Module
from .._run_lock import hold_lock
from .._spec.etcd import EtcdSpec
from .._spec.shared import DatabaseSpec
from .rules.configuration import get_config_map_name
from .rules.settings import (
    EACH_WRITE,
    QUOTA,
    SNAPSHOTS,
    RequestedSettings,
    change_settings,
    choose_settings,
    find_invalid_settings,
    find_tight_quota,
    find_unusable_quota,
    get_round_trip,
    read_settings,
    repair_snapshots,
)
from .running import RunningEtcd, find_etcd
from .volume import read_sizes

_FILE = "etcd.conf"
_SECONDS = 10.0
_READ_SCRIPT = 'cat "$FOLDER/etcd.conf"'  # the file with which the member was started
_MOUNTED_SCRIPT = "cat /etc/etcd/etcd.conf"
# Prints etcd.conf, and then the times of connections to the other members. etcd's own metric of round trips is not
# used, because it begins with low values, and later contains the time for new connections.
_MEASURE_SCRIPT = (
    _READ_SCRIPT
    + r""" || exit
while read -r key value; do
  [ "$key" = initial-cluster: ] || continue
  for peer in ${value//,/ }; do
    address=${peer#*://}
    [ "${peer%%=*}" = "$MEMBER" ] || TARGETS+=" ${peer%%=*},${address%:*},${address##*:}"
  done
done <"$FOLDER/etcd.conf"
"""
    + CONNECT_SCRIPT
)


@dataclass(frozen=True)
class ConfiguredEtcd(RunningEtcd):
    """Read and change the settings of a running etcd.

    Its etcd.conf is in a ConfigMap in the control plane, which is called the source. Each data plane with members has a
    copy of that configuration, which the Pods mount.
    """

    def read_source(self) -> str:
        """Return the text of etcd.conf in the control plane, or "" if this etcd has no configuration of its own.

        The operator makes the configuration of the members from this text.
        """
        config_map = self.control.get(self._source_path)
        return str(config_map["data"][_FILE]) if config_map else ""

    def read_members(self) -> tuple[dict[str, dict[str, str]], float]:
        """Read the settings with which each member was started, and measure the round trips between the members.

        Returns the settings by Pod, and the longest typical round trip between two members in milliseconds, or 0 if
        that is unknown. Raises ModuleError if a member cannot be asked.
        """
        texts, errors = query_all(
            self.database.pods,
            lambda name: self.get_pod(name).run_script(
                "a script that reads settings", _MEASURE_SCRIPT, _SECONDS, MEMBER=name, **make_connect_environment({})
            ),
            2 * _SECONDS,
        )
        self._raise([f"{name}: {get_reason(error)}" for name, error in errors.items()])
        times = [parse_connect_times(text, self.database.pods) for text in texts.values()]
        return {name: read_settings(text) for name, text in texts.items()}, max(map(get_round_trip, times))

    def read_sizes(self) -> dict[str, dict[str, int]]:
        """Return, by Pod, a dictionary with the ``free``, ``database`` and ``log`` bytes of each member's volume.

        Raises ModuleError if a volume cannot be measured, because a new quota might not fit into it.
        """
        sizes, problems = query_all(self.database.pods, lambda name: read_sizes(self.get_pod(name)), 2 * _SECONDS)
        if problems:
            lines = "".join(f"\n  {pod}: {get_reason(problem)}" for pod, problem in problems.items())
            raise ModuleError(
                f"{self.database.key}: cannot check whether the new quota fits, so nothing was changed. Run again when "
                f"the volumes of these members can be measured:{lines}"
            )
        return sizes

    def list_outdated(self, used: Mapping[str, Mapping[str, str]], settings: Mapping[str, str]) -> list[str]:
        """List the Pods of the members that were started with other values than ``settings``, with the leader last.

        ``used`` has, by Pod, the settings with which each member was started. The list is empty with fewer than three
        members, because a restart would stop writes. Raises ModuleError if a cluster does not respond.
        """
        outdated = [pod for pod, its in used.items() if its != settings]
        if not outdated or self.would_stop_writes():
            return []
        return self.sort_for_restart(outdated)

    def _raise(self, problems: Sequence[str]) -> None:
        """Raise ModuleError if there are any ``problems`` with reading the settings of the members."""
        if problems:
            raise ModuleError(f"{self.database.key}: cannot read its settings: {'; '.join(problems)}. Run again later.")

    def find_old_copies(
        self, settings: Mapping[str, str], *, copies_only: bool = False
    ) -> list[tuple[Client, str, str]]:
        """Return the client, path and text of each ConfigMap whose etcd.conf has other settings than these.

        The data planes are included, because the operator only copies the configuration when it creates members. The
        control plane comes last, so that a run that was killed is continued. ``copies_only`` leaves the control plane
        out. Raises ApiError.
        """
        places = [(client, self._copy_path) for client in self.clients.values()]
        places += [] if copies_only else [(self.control, self._source_path)]
        texts = [(client, path, client.get(path, missing_ok=False)["data"][_FILE]) for client, path in places]
        return [(client, path, text) for client, path, text in texts if read_settings(text) != settings]

    def write(self, settings: Mapping[str, str], *, copies_only: bool = False) -> None:
        """Write these settings into etcd.conf in the ConfigMaps of the data planes, and then of the control plane.

        ``copies_only`` leaves the control plane out. No member is restarted. Raises ApiError.
        """
        for client, path, text in self.find_old_copies(settings, copies_only=copies_only):
            client.patch(path, {"data": {_FILE: change_settings(text, settings)}})

    def find_interrupted_update(self) -> dict[str, str]:
        """Return the settings to put back if a killed update has left its temporary value in a data plane.

        That value is ``snapshot-count: 1``. The result is empty if no data plane has it. Raises ModuleError if the data
        planes do not agree on the other settings.
        """
        is_interrupted = any(settings[SNAPSHOTS] == EACH_WRITE for settings in self._read_copies().values())
        return self.read_common_settings() if is_interrupted else {}

    def restart(self, settings: Mapping[str, str], timeout: float) -> list[str]:
        """Restart the members that run with other values than ``settings``, one at a time, and return their Pods.

        Call ``write`` first. Before each restart, this waits until the Pod has the new etcd.conf and all members work.
        The leader is the last. ``timeout`` is the seconds for each wait. With fewer than three members, it only
        displays that none is restarted, because writes would stop. Raises ApiError, and ModuleError if a member does
        not come back.
        """
        if self.would_stop_writes():
            self.module.display(
                f"{self.database.key}: its members get the new settings when they restart. They are not restarted now, "
                "because no writes would be possible meanwhile"
            )
            return []
        restarted = []
        for name in self.list_outdated(self.read_members()[0], settings):
            self.await_member(name, partial(self._find_old_file, name, settings), timeout)
            self.await_member(name, self.find_problems, timeout)
            self.module.display(f"{self.database.key}: restart {name} ({self.database.get_context(name)})")
            self.get_pod(name).restart_etcd()
            self.await_member(name, partial(self._find_unfinished, name, settings), timeout)
            restarted.append(name)
        return restarted

    def read_common_settings(self) -> dict[str, str]:
        """Read etcd.conf from the ConfigMap in each data plane, and return the settings that most of them have.

        The temporary ``snapshot-count: 1`` of an update counts as the default. Raises ModuleError if there is no
        majority, because the result will be written to all data planes.
        """
        versions = list_versions({context: repair_snapshots(each) for context, each in self._read_copies().items()})
        common = versions[0] if len(versions) == 1 else choose_version(versions, len(self.clients), ())
        if common is None:
            lines = "".join(f"\n  {', '.join(version.contexts)}: {version.content}" for version in versions)
            raise ModuleError(
                f"{self.database.key}: cannot change its settings, because its data planes have different ones. Make "
                f"them equal in ConfigMap {self.database.workload}-config:{lines}"
            )
        return dict(common.content)

    def _read_copies(self) -> dict[str, dict[str, str]]:
        """Return the settings in each data plane's ConfigMap, from which its members get theirs, by context."""
        return {
            context: read_settings(client.get(self._copy_path, missing_ok=False)["data"][_FILE])
            for context, client in self.clients.items()
        }

    @property
    def _copy_path(self) -> str:
        """Return the API path of the ConfigMap with etcd.conf in a data plane."""
        return f"/api/v1/namespaces/{self.database.namespace}/configmaps/{self.database.workload}-config"

    @property
    def _source_path(self) -> str:
        """Return the API path of the ConfigMap with etcd.conf in the control plane."""
        name = get_config_map_name(self.database.name)
        return f"/api/v1/namespaces/{self.database.namespace}/configmaps/{name}"

    def _read_file(self, pod: str, script: str) -> dict[str, str]:
        """Run a script that prints an etcd.conf in a member's Pod, and return the settings in its output."""
        return read_settings(self.get_pod(pod).run_script("a script that reads etcd.conf", script, _SECONDS))

    def _find_old_file(self, pod: str, settings: Mapping[str, str]) -> list[str]:
        """Return a line if the etcd.conf that is mounted in a Pod does not have these settings yet.

        Kubernetes updates the files of a Pod within about a minute.
        """
        return (
            [] if self._read_file(pod, _MOUNTED_SCRIPT) == settings else ["its configuration file is still the old one"]
        )

    def _find_unfinished(self, pod: str, settings: Mapping[str, str]) -> Sequence[str]:
        """Return lines that say why a member does not run with these settings yet, or why the etcd is not healthy.

        The list is empty when the restart is complete. An ApiError from the member's Pod becomes a line too.
        """
        try:
            is_new = self._read_file(pod, _READ_SCRIPT) == settings
        except ApiError as problem:
            return [problem.reason]
        return self.find_problems() if is_new else ["it has not restarted yet"]


def apply_settings(module: Module[EtcdSpec]) -> dict[str, Any]:
    """Give the etcd of the module's options the requested settings, and timeouts that fit its round trips.

    This writes etcd.conf, and restarts the members that run with other settings, one at a time and under the Lease.
    Returns ``changed``, ``settings``, ``round_trip`` in milliseconds, and the Pods that were ``restarted``, or would be
    in check mode. Raises ApiError, and ModuleError if etcd would not work with the settings, or a member does not come
    back.

    The etcd is left alone, and ``settings`` is empty, if it does not exist yet, has members in a cluster that is marked
    or not in the inventory, or has no configuration of its own. In the last case, the ``snapshot-count: 1`` of a killed
    update is still removed.
    """
    etcd, obstacle = find_etcd(module, ConfiguredEtcd)
    source = etcd.read_source() if etcd else ""
    if etcd and source:
        return change_settings_of(module, etcd, source)
    if etcd and ETCD_SETTINGS not in etcd.database.series.lacks and (settings := etcd.find_interrupted_update()):
        used, round_trip = etcd.read_members()
        return _apply(module, etcd, settings, used, copies_only=True) | {"round_trip": round(round_trip, 1)}
    if ETCD_SETTINGS not in module.client().series.lacks:
        module.display(f"{_get_name(module)}: {obstacle or 'it has no configuration of its own'}: settings not changed")
    return {"changed": False, "settings": {}, "round_trip": 0.0, "restarted": []}


def change_settings_of(module: Module[EtcdSpec], etcd: ConfiguredEtcd, source: str) -> dict[str, Any]:
    """Choose and check new settings for an etcd, write them, and restart the members that need them.

    ``source`` is the present etcd.conf in the control plane. Returns ``changed``, ``settings``, the ``restarted`` Pods,
    ``round_trip`` in milliseconds, and ``diff``. It warns if a volume has no room for two databases as large as a new
    quota. In check mode nothing is changed. Raises ModuleError before any change if the settings are invalid, or if a
    new quota is not known to fit the data and the volumes.
    """
    spec = module.spec
    current = read_settings(source)
    used, round_trip = etcd.read_members()
    requested = RequestedSettings(spec.heartbeat_interval, spec.election_timeout, spec.quota, spec.retention)
    settings = choose_settings(current, requested, round_trip)
    problems = find_invalid_settings(requested, settings)
    if not problems and settings[QUOTA] != current[QUOTA]:
        quota = int(settings[QUOTA])
        sizes = etcd.read_sizes()
        problems = find_unusable_quota(quota, sizes)
        if not problems:
            for line in find_tight_quota(quota, sizes):
                module.warn(f"{etcd.database.key}: {line}.")
    if problems:
        raise ModuleError(f"{etcd.database.key}: etcd would not work, so nothing was changed: {'; '.join(problems)}.")
    result = _apply(module, etcd, settings, used)
    return result | {"round_trip": round(round_trip, 1), "diff": {"before": current, "after": settings}}


def _apply(
    module: Module,
    etcd: ConfiguredEtcd,
    settings: Mapping[str, str],
    used: Mapping[str, Mapping[str, str]],
    *,
    copies_only: bool = False,
) -> dict[str, Any]:
    """Write the settings and restart the outdated members under the Lease, and return the module's result.

    ``used`` has the settings with which each member was started. ``copies_only`` leaves the ConfigMap in the control
    plane as it is. The result has ``changed``, the ``settings`` and the ``restarted`` Pods. Check mode changes nothing,
    and names the Pods that would be restarted.
    """
    spec = module.spec
    outdated = etcd.list_outdated(used, settings)
    is_written = not etcd.find_old_copies(settings, copies_only=copies_only)
    if (outdated or not is_written) and not module.check_mode:
        with hold_lock(module, etcd.control, spec.operator_namespace, [spec.operator_release]):
            etcd.write(settings, copies_only=copies_only)
            outdated = etcd.restart(settings, spec.wait_timeout)
    return {"changed": not is_written or bool(outdated), "settings": settings, "restarted": outdated}


def _get_name(module: Module[DatabaseSpec]) -> str:
    """Return ``namespace/name`` of the etcd in the module's options."""
    return module.spec.key
