# Private to this collection.
"""Test from where the client addresses of a database are reachable, and how fast.

The vantages are this host, the Pods of members, and probe Pods in clusters without a running member.
"""

from __future__ import annotations

import datetime
import socket
import ssl
import statistics
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any

from .._contexts import Contexts
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.networks import format_host_port
from .._kube.parallel import query_all
from .._kube.probe_pod import (
    CONNECT_COMMAND,
    CONNECT_SCRIPT,
    ProbeError,
    ProbePod,
    make_connect_environment,
    parse_connect_times,
    run_probe,
)
from .._kubeblocks.engine import Engine
from .._kubeblocks.rules.engine import Target, Times
from .._kubeblocks.rules.pod_settings import PodSettings, adapt_pod_settings
from .._module import Module
from .._spec.checks import EndpointsSpec
from .rules import addresses as rules

with suppress(ImportError):  # without it the expiry of a certificate stays unknown
    from cryptography import x509

_DEADLINE_MARGIN = 0.3  # seconds of the deadline reserved for deleting the Job


def probe_addresses(
    module: Module[EndpointsSpec],
    contexts: Contexts,
    clusters: Mapping[str, Mapping[str, Any]],
    members: Sequence[rules.ReachableMember],
) -> tuple[dict[str, dict[str, str]], dict[str, str]]:
    """Test all addresses of the members from this host and from inside every cluster that answered, all at once.

    The times are saved in ``reached`` of each address, in milliseconds. ``clusters`` has what was read from each
    context before. A cluster without a running member may get a temporary probe Pod.

    Returns two dictionaries. The first has the ``method`` by which each vantage was queried, and the ``reason`` if that
    was not possible. The second has the protocol that this host detected at each ``host:port``.
    """
    addresses = [address for member in members for address in member["addresses"]]
    targets = list({format_host_port(address): address for address in addresses}.values())
    protocols: dict[str, str] = {}
    record: dict[str, dict[str, str]] = next(
        (entry["record"] for entry in clusters.values() if entry.get("record")), {}
    )
    operator: PodSettings = next((entry["operator_pod"] for entry in clusters.values() if "operator_pod" in entry), {})

    def query(vantage: str) -> tuple[str, str, Times]:
        if vantage == rules.HOST:
            times, found_protocols = probe_from_host(targets, 1.0, module.spec.deadline - _DEADLINE_MARGIN)
            protocols.update(found_protocols)
            return "host", "", times
        settings = adapt_pod_settings(operator, module.spec, in_control_plane=vantage == contexts.control)
        client = contexts.client(vantage, module.spec.deadline)
        return _probe_from_cluster(module, client, clusters[vantage], record, settings, targets)

    sources = [rules.HOST, *(context for context in contexts if not clusters[context]["error"])]
    answers, problems = query_all(sources, query, module.spec.deadline) if targets else ({}, {})
    for address in addresses:
        target = format_host_port(address)
        address["reached"] = {vantage: answer[2].get(target) for vantage, answer in answers.items() if answer[2]}
    vantages = {vantage: {"method": answer[0], "reason": answer[1]} for vantage, answer in answers.items()}
    vantages |= {
        vantage: {"method": "no_answer", "reason": get_probe_reason(problem)} for vantage, problem in problems.items()
    }
    unreachable = {context: entry["error"] for context, entry in clusters.items() if entry["error"]}
    return vantages | {
        context: {"method": "no_answer", "reason": reason} for context, reason in unreachable.items()
    }, protocols


def _probe_from_cluster(
    module: Module[EndpointsSpec],
    client: Client,
    cluster: Mapping[str, Any],
    record: Mapping[str, Mapping[str, str]],
    pod_settings: PodSettings,
    targets: Sequence[Target],
) -> tuple[str, str, Times]:
    """Measure the connection times from a member's Pod in one cluster, or else from a temporary probe Pod there.

    Returns the method, the reason why nothing was measured or "", and the milliseconds by ``host:port``, which are
    empty if there is such a reason. The method is ``member`` or ``probe``, or ``not_checked`` if no Pod may be created,
    or ``no_answer`` if the query has failed. ``cluster`` is what was read from this context before. ``record`` is the
    record of contexts, because only the recorded cluster may get a Pod.
    """
    spec = module.spec
    running = [sample["pod"] for sample in cluster.get("samples", []) if not sample["error"]]
    try:
        if running:
            return "member", "", _probe_from_member(module, cluster["engine"], client, running[0], targets)
        reason = _find_reason_for_no_pod(module, cluster, record.get(client.context, {}))
        if reason:
            return "not_checked", reason, {}
        probe = ProbePod(spec.operator_namespace, spec.probe_image, [], {}, pod_settings)
        return "probe", "", _probe_from_pod(client, probe, targets, spec.deadline - _DEADLINE_MARGIN)
    except (ProbeError, ApiError) as problem:
        return "no_answer", get_probe_reason(problem), {}


def _find_reason_for_no_pod(
    module: Module[EndpointsSpec], cluster: Mapping[str, Any], recorded: Mapping[str, str]
) -> str:
    """Return why no probe Pod may be created in a cluster, or "" if it may be created.

    A Pod needs the option ``in_cluster`` to be ``always``, and no check mode. The ``uid`` in ``cluster``, which was
    read from the context, must also equal that in ``recorded``, its entry in the record of contexts.
    """
    if module.spec.in_cluster != "always":
        return "it has no running member, and creating Pods is disabled"
    if module.check_mode:
        return "check mode creates no Pods"
    return "" if recorded.get("uid") == cluster["uid"] else "the context may lead to another cluster than recorded"


_ATTEMPTS = 3
_PLAIN = "plain"
_TLS = "tls"


def probe_from_host(targets: Sequence[Target], timeout: float, deadline: float) -> tuple[Times, dict[str, str]]:
    """Connect to each address from this host, and return the connection times and the detected protocols.

    Both dictionaries have ``host:port`` as keys. A time is the median of three TCP connections in milliseconds, or None
    if the address was not reached. A protocol is ``plain``, ``tls`` or ``tls, N days left``, and is missing if it is
    unknown.

    ``timeout`` limits each connection and ``deadline`` the whole test, both in seconds. So a name that does not resolve
    delays the result only until the deadline.
    """
    by_name = {format_host_port(target): target for target in targets}
    answers, _timed_out = query_all(
        by_name, lambda name: _connect(by_name[name]["host"], by_name[name]["port"], timeout), deadline
    )
    times = {name: answers[name][0] if name in answers else None for name in by_name}
    return times, {name: answers[name][1] for name in answers if answers[name][1]}


def _connect(host: str, port: int, timeout: float) -> tuple[float | None, str]:
    """Return the median milliseconds of three TCP connections and the server's protocol, or None and "" on failure."""
    times: list[float] = []
    try:
        while len(times) < _ATTEMPTS:
            began = time.monotonic()
            with socket.create_connection((host, port), timeout):
                times.append((time.monotonic() - began) * 1000)
        return statistics.median(times), _detect_protocol(host, port, timeout)
    except OSError:
        return None, ""


def _detect_protocol(host: str, port: int, timeout: float) -> str:
    """Try a TLS handshake, and return ``tls`` with the certificate's remaining days, ``plain``, or "" if unknown.

    The certificate is not verified, and nothing but the handshake is sent.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    try:
        with socket.create_connection((host, port), timeout) as raw, context.wrap_socket(raw) as secure:
            return _TLS + _describe_expiry(secure.getpeercert(binary_form=True) or b"")
    except TimeoutError:  # no response, so the protocol is unknown
        return ""
    except ssl.SSLError as problem:
        # A server that requires a client certificate speaks TLS too.
        return _TLS if "ALERT" in str(problem.reason or "") else _PLAIN
    except OSError:  # the server closed the connection on a TLS handshake: plain HTTP, like etcd
        return _PLAIN


def _describe_expiry(certificate: bytes) -> str:
    """Return ``, N days left`` for a certificate in DER format, or "" if the certificate cannot be read."""
    try:
        end = x509.load_der_x509_certificate(certificate).not_valid_after_utc
    except NameError, AttributeError, ValueError:
        return ""
    return f", {(end - datetime.datetime.now(datetime.UTC)).days} days left"


def _probe_from_pod(client: Client, probe: ProbePod, targets: Sequence[Target], timeout: float) -> Times:
    """Create a temporary Pod in a cluster, and return the times in which that Pod connects to the targets.

    The result maps each ``host:port`` to the median in milliseconds, or to None if the target was not reached.
    ``timeout`` is in seconds. Raises ProbeError or ApiError. ``probe`` describes the Pod, whose command and environment
    are replaced.
    """
    pod = replace(probe, command=["bash", "-c", CONNECT_COMMAND], environment=_make_environment(targets))
    return _parse_times(run_probe(client, pod, timeout), targets)


def _probe_from_member(
    module: Module[EndpointsSpec], engine: Engine, client: Client, pod: str, targets: Sequence[Target]
) -> Times:
    """Run a command in the Pod of a member, and return the times in which that Pod connects to the targets.

    The result maps each ``host:port`` to milliseconds, or to None if the target was not reached. Raises ApiError if the
    Pod does not answer in time.
    """
    namespace = module.spec.namespace
    seconds = module.spec.deadline - _DEADLINE_MARGIN
    if times := engine.time_addresses(client, namespace, pod, targets, seconds):
        return times
    command = ["env", *map("=".join, _make_environment(targets).items()), "bash", "-c", CONNECT_SCRIPT]
    return _parse_times(client.execute(namespace, pod, engine.name, command, seconds)[1], targets)


def _make_environment(targets: Sequence[Target]) -> dict[str, str]:
    """Return the environment variables that give the connection script its targets, named by their positions.

    Each target has ``host`` and ``port``, and its name is ``0``, ``1`` and so on. The script connects three times to
    each.
    """
    addresses = {str(number): (str(target["host"]), int(target["port"])) for number, target in enumerate(targets)}
    return make_connect_environment(addresses, tries=_ATTEMPTS, limit=1)


def _parse_times(output: str, targets: Sequence[Target]) -> Times:
    """Parse the connection script's output into median milliseconds by ``host:port``, with None if not reached."""
    times = parse_connect_times(output, [str(number) for number in range(len(targets))]).values()
    return {
        format_host_port(target): statistics.median(own) if own else None
        for target, own in zip(targets, times, strict=True)
    }


def get_probe_reason(problem: Exception) -> str:
    """Return the reason why a vantage gave no result, from the exception that its query raised.

    That is the exception's attribute ``reason`` if it has one and is no ProbeError, and otherwise its text.
    """
    return str(problem) if isinstance(problem, ProbeError) else getattr(problem, "reason", str(problem))


def get_protocol(protocols: Mapping[str, str], target: str, scheme: str) -> str:
    """Return the protocol that was detected at an address, or else the one that its advertised scheme implies.

    ``target`` is the address as ``host:port``. A protocol that was not detected is ``tls, as advertised`` or ``plain,
    as advertised``.
    """
    return protocols.get(target) or (f"{_TLS}, as advertised" if scheme == "https" else f"{_PLAIN}, as advertised")
