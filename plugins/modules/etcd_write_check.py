#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Writes numbered keys to an etcd for a while, and checks afterwards that no acknowledged write was lost."""

from __future__ import annotations

DOCUMENTATION = r"""
module: etcd_write_check
short_description: Write to an etcd for a while, and check that no acknowledged write is lost
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Writes numbered keys, each through a new connection, as a client does after a failover. Records which writes were
    acknowledged and when, and so how long no write was possible.
  - If an endpoint refuses a write or does not respond, the same number is tried through the next one. The endpoint that
    responded last is tried first.
  - At the end it reads the keys back with linearizable reads, and fails if an acknowledged one is missing or has
    another value.
  - It uses etcd's JSON gateway. It needs Kubernetes only for O(credentials_secret).
  - Start it with C(async) and C(poll=0) before a change that must not lose writes, and end it with O(stop_file).
notes:
  - A write without a response may still be executed after the end, when the member that received it returns. Its key
    then remains.
extends_documentation_fragment:
  - kubeblocks.multicluster._attributes
attributes:
  check_mode:
    description: Can run in C(check_mode) and return what it would do, without writing anything.
    support: partial
    details: It only checks that an endpoint responds to a linearizable read.
  diff_mode:
    description: Returns what changes, or would change, when in diff mode.
    support: none
  idempotent:
    description: A second run right after the first changes nothing.
    support: none
    details: Each run writes new keys.
options:
  endpoints:
    description: Addresses of the members or of a proxy, each as C(host:port) or as an HTTP or HTTPS URL.
    type: list
    elements: str
    required: true
  seconds:
    description: How long to write in seconds, up to 3600.
    type: float
    default: 60.0
  pause:
    description: Seconds between two writes, up to 60. After a failed write it is at least 0.05.
    type: float
    default: 0.05
  most:
    description:
      - Maximum number of acknowledged writes, up to 100000.
      - Failed writes do not count.
    type: int
    default: 20000
  prefix:
    description: Prefix of the keys. A unique ID of the run is appended.
    type: str
    default: kubeblocks.multicluster/write-check/
  request_timeout:
    description: Seconds that one request may take, up to 60.
    type: float
    default: 2.0
  check_timeout:
    description: Seconds to wait for a response to the reads before the first and after the last write, up to 600.
    type: float
    default: 30.0
  stop_file:
    description: Writing ends as soon as this file exists. It must not exist at the start.
    type: path
  progress_file:
    description: A file that is updated with the number of acknowledged writes. Other tasks can wait for it.
    type: path
  ca_cert:
    description: File with the trusted CA certificates. By default those of the system.
    type: path
  client_cert:
    description: File with the client certificate.
    type: path
  client_key:
    description: File with its key, unencrypted. By default the key is read from O(client_cert).
    type: path
  tls_secret:
    description: The Secret C(NAME-tls) of this etcd in the control plane, in place of these three files.
    type: dict
    suboptions:
      kubeconfig: {description: As in O(credentials_secret)., type: path}
      context: {description: Context of its cluster., type: str, required: true}
      namespace: {description: Its namespace., type: str, required: true}
      name: {description: Its name., type: str, required: true}
  credentials_secret:
    description:
      - Secret with C(username) and C(password), if etcd has authentication enabled.
      - The user needs the permission to read and write the keys under O(prefix).
    type: dict
    suboptions:
      kubeconfig:
        description: Path of the kubeconfig file. By default E(KUBECONFIG) or C(~/.kube/config).
        type: path
      context:
        description: Name of the context in the kubeconfig.
        type: str
        required: true
      namespace:
        description: Namespace of the Secret.
        type: str
        required: true
      name:
        description: Name of the Secret.
        type: str
        required: true
  clean:
    description: Whether to delete the keys after the check. They are kept as evidence if a write is lost or altered.
    type: bool
    default: true
"""

EXAMPLES = r"""
- name: Write during a failover drill
  kubeblocks.multicluster.etcd_write_check:
    endpoints: [192.0.2.11:2379, 192.0.2.12:2379, 192.0.2.13:2379]
    seconds: 1800
    stop_file: /tmp/drill/stop
    progress_file: /tmp/drill/written
  async: 2000
  poll: 0
  register: writing

- name: Wait until it has started
  ansible.builtin.wait_for:
    path: /tmp/drill/written
    search_regex: "[0-9]{2,}"

# the drill itself

- name: Stop writing
  ansible.builtin.file:
    path: /tmp/drill/stop
    state: touch
    mode: "0600"

- name: Read the result
  ansible.builtin.async_status:
    jid: "{{ writing.ansible_job_id }}"
  register: written
  until: written is finished
  retries: 60
  delay: 1
"""

RETURN = r"""
summary:
  description: The result in one sentence.
  returned: when a check was made, or could not be made
  type: str
  sample: 253 writes acknowledged, none lost, longest gap 2.1 s
figures:
  description:
    - "Number of writes by outcome. C(acknowledged); C(refused), certainly not stored; C(unknown), without a response;
      C(retried), with more than one attempt. C(attempts) counts all requests."
    - "Result of reading back. C(lost), acknowledged but missing; C(altered), with another value; C(rewritten), written
      more than once, for example by a retry; C(unexpected), refused but stored. Null if the keys could not be read."
    - "Seconds without an acknowledged write. C(longest_gap) since the first attempt; C(longest_gap_began), its start in
      seconds after the first attempt; C(longest_gap_to_the_end), whether it lasted until the end. C(gap_p50),
      C(gap_p95) and C(gap_max) are times between acknowledged writes."
  returned: when a check was made, or could not be made
  type: dict
lost:
  description: The first twenty acknowledged numbers that are missing.
  returned: when a check was made, or could not be made
  type: list
  elements: int
altered:
  description: The first twenty numbers with another value.
  returned: when a check was made, or could not be made
  type: list
  elements: int
rewritten:
  description: The first twenty numbers that were written more than once.
  returned: when a check was made, or could not be made
  type: list
  elements: int
unexpected:
  description: The first twenty numbers that were refused but are stored.
  returned: when a check was made, or could not be made
  type: list
  elements: int
endpoints:
  description: "Endpoint to number of C(acknowledged), C(refused) and C(unknown) attempts, and C(reason) of the last
    failed attempt."
  returned: when a check was made, or could not be made
  type: dict
cluster_ids:
  description: Cluster IDs of the endpoints. More than one means that they belong to different etcds.
  returned: when a check was made, or could not be made
  type: list
  elements: str
prefix:
  description: Prefix of the keys of this run. Empty in check mode.
  returned: when a check was made, or could not be made
  type: str
began:
  description: When writing began.
  returned: when it wrote
  type: str
ended_by:
  description: Which option ended the writing (V(seconds), V(most) or V(stop_file)).
  returned: when it wrote
  type: str
cleaned:
  description: Whether its keys were deleted.
  returned: when a check was made, or could not be made
  type: bool
"""

import datetime
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.gateway import (
    USER_REQUIRED,
    Gateway,
    RequestError,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.gateway_options import make_gateway
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.rules import write_history as rules
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._etcd.writer import (
    NumberedWriter,
    StopReason,
    make_progress_callback,
    make_unique_prefix,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.credentials import (
    CREDENTIALS_SECRET_OPTION,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module

ARGUMENT_SPEC: dict[str, Any] = {
    "endpoints": {"type": "list", "elements": "str", "required": True},
    "seconds": {"type": "float", "default": 60.0},
    "pause": {"type": "float", "default": 0.05},
    "most": {"type": "int", "default": 20000},
    "prefix": {"type": "str", "default": "kubeblocks.multicluster/write-check/"},
    "request_timeout": {"type": "float", "default": 2.0},
    "check_timeout": {"type": "float", "default": 30.0},
    "stop_file": {"type": "path"},
    "progress_file": {"type": "path"},
    "ca_cert": {"type": "path"},
    "client_cert": {"type": "path"},
    "client_key": {"type": "path", "no_log": False},  # a path, not the key itself
    "tls_secret": CREDENTIALS_SECRET_OPTION,
    "credentials_secret": CREDENTIALS_SECRET_OPTION,
    "clean": {"type": "bool", "default": True},
}
# Option → minimum, whether the minimum itself is allowed, and maximum.
_LIMITS = {
    "seconds": (0, False, 3600),
    "pause": (0, True, 60),
    "most": (1, True, 100_000),
    "request_timeout": (0, False, 60),
    "check_timeout": (0, True, 600),
}


def run(module: Module) -> dict[str, Any]:
    """Write numbered keys until the end is reached, read them back, compare, and delete them."""
    params = module.params
    _check_options(params)
    gateway = make_gateway(params)
    writer = NumberedWriter(gateway, make_unique_prefix(params["prefix"]))
    try:
        writer.read(params["check_timeout"])
    except RequestError as problem:
        hint = (
            "Set credentials_secret to a Secret with a user of this etcd."
            if USER_REQUIRED in str(problem)
            else "Check the addresses, whether they use TLS, and whether this host can reach them."
        )
        raise ModuleError(
            f"{_format_endpoints(gateway)}: no endpoint responds to a read: {problem}. Nothing was written. {hint}"
        ) from problem
    if module.check_mode:
        answering = gateway.ordered_endpoints()[0]
        return _make_result(writer, writer.history({})) | {
            "prefix": "",
            "summary": f"{answering} responds to a linearizable read; nothing was written",
        }
    began = datetime.datetime.now(datetime.UTC).isoformat(timespec="milliseconds")
    on_progress = make_progress_callback(params["progress_file"], module.warn)
    stop_reason = writer.write(_make_stop_condition(params, writer), params["pause"], on_progress)
    return _evaluate(module, writer, {"began": began, "ended_by": stop_reason})


def _check_options(params: Mapping[str, Any]) -> None:
    """Raises ModuleError if an option is out of range."""
    for name, (minimum, is_inclusive, maximum) in _LIMITS.items():
        value = params[name]
        if not ((value >= minimum if is_inclusive else value > minimum) and value <= maximum):
            bound = f"at least {minimum}" if is_inclusive else f"above {minimum}"
            raise ModuleError(f"{name}: {value} is out of range: it must be {bound} and at most {maximum}.")
    if params["stop_file"] and Path(params["stop_file"]).exists():
        raise ModuleError(
            f"stop_file: cannot start: {params['stop_file']} already exists, so the check would stop at once. "
            "Delete it."
        )


def _make_stop_condition(params: Mapping[str, Any], writer: NumberedWriter) -> StopReason:
    end = time.monotonic() + params["seconds"]
    stop_file = Path(params["stop_file"]) if params["stop_file"] else None

    def get_stop_reason() -> str:
        if stop_file is not None and stop_file.exists():
            return "stop_file"
        if time.monotonic() >= end:
            return "seconds"
        return "most" if writer.acknowledged >= params["most"] else ""

    return get_stop_reason


def _evaluate(module: Module, writer: NumberedWriter, run_info: Mapping[str, str]) -> dict[str, Any]:
    """Read the keys back and compare. Raises ModuleError if acknowledged writes were lost or changed, or if the keys
    cannot be read."""
    seconds, endpoints = module.params["check_timeout"], _format_endpoints(writer.gateway)
    try:
        history = writer.history(writer.read(seconds))
    except RequestError as problem:
        history = writer.history(None)
        raise ModuleError(
            (
                f"{endpoints}: cannot read {writer.prefix} back within {seconds:g} s: {problem}. {history.summary}. "
                f"The keys were kept. When etcd responds again, read them: etcdctl get --prefix {writer.prefix}"
            ),
            **_make_result(writer, history, run_info),
        ) from problem
    module.display(history.summary)
    result = _make_result(writer, history, run_info)
    if len(writer.gateway.cluster_ids) > 1:
        module.warn(
            f"{endpoints}: these endpoints belong to {len(writer.gateway.cluster_ids)} different etcd clusters."
        )
    if not history.is_intact:
        raise ModuleError(rules.describe_lost_writes(endpoints, writer.prefix, history), **result)
    if module.params["clean"]:
        result["cleaned"] = _delete_keys(module, writer)
    if not history.counts[rules.ACKNOWLEDGED]:
        reasons = "; ".join(
            f"{name}: {entry['reason']}" for name, entry in result["endpoints"].items() if entry["reason"]
        )
        raise ModuleError(
            (
                f"{endpoints}: cannot write: no write was acknowledged in {writer.ended:.1f} s: "
                f"{reasons or 'no write was attempted'}. See endpoints in the result."
            ),
            **result,
        )
    return result


def _delete_keys(module: Module, writer: NumberedWriter) -> bool:
    try:
        writer.delete_keys(module.params["check_timeout"])
    except RequestError as problem:
        module.warn(
            f"{_format_endpoints(writer.gateway)}: cannot delete the keys under {writer.prefix}: {problem}. Delete "
            f"them: etcdctl del --prefix {writer.prefix}"
        )
        return False
    return True


def _make_result(
    writer: NumberedWriter, history: rules.WriteHistory, run_info: Mapping[str, str] | None = None
) -> dict[str, Any]:
    names = [str(endpoint) for endpoint in writer.gateway.endpoints]
    return {
        **(run_info or {}),
        "changed": any(attempt.outcome != rules.REFUSED for attempt in writer.attempts),
        "prefix": writer.prefix,
        "figures": history.figures,
        "lost": list(history.lost[: rules.MAX_SHOWN]),
        "altered": list(history.altered[: rules.MAX_SHOWN]),
        "rewritten": list(history.rewritten[: rules.MAX_SHOWN]),
        "unexpected": list(history.unexpected[: rules.MAX_SHOWN]),
        "summary": history.summary,
        "endpoints": rules.count_by_endpoint(writer.attempts, names),
        "cluster_ids": sorted(writer.gateway.cluster_ids),
        "cleaned": False,
    }


def _format_endpoints(gateway: Gateway) -> str:
    return ", ".join(map(str, gateway.endpoints))


def main() -> None:
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
