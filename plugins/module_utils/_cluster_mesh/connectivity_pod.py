# Private to this collection.
"""Test the connections to the other test Pods of a mesh, and respond to their tests.

The text of this file is passed to the Pods as their program, so it may only use the standard library of Python 3.10. It
supports only IPv4. One test is a question with ``check``, ``target``, ``host``, ``port`` and ``expected``. Its answer
has ``ok``, ``value`` and ``reason``.
"""

from __future__ import annotations

import json
import socket
import socketserver
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

TIMEOUT = 2.0  # seconds for one answer
PORT = 8080
ALL_CLUSTERS = "all clusters"  # target of the Service that has a backend in every cluster
ONE_PREFIX, ALL_SUFFIX = "of-", "all"  # in the names of Services: of one cluster's Pod, and of all Pods
RETRY_SECONDS = 10.0  # failed tests are retried for this time, because new Pods are not known everywhere at once
# Each question may be retried for half of this time, however late it comes, because one failure on a busy host proves
# nothing. All questions together may take six times as long.
ROUND_TRIPS = 20  # round trips, of which the median is reported
MAX_CONNECTIONS = 100  # the most connections that one test makes to a global Service
STREAM_SECONDS = 1.0  # seconds of a throughput test
NOT_TRIED = "skipped: the Pod is not reachable"
_HEADERS = 28  # bytes of the IPv4 and UDP headers
_LARGEST = 65507  # maximum payload of a datagram
_SMALLEST = 548  # payload that every network must support
_CHUNK = bytes(65536)
Question = dict[str, Any]
CheckResult = tuple[bool, "float | None", str]  # ok, value, reason
# Linux: do not fragment, and read the path MTU.
_IP_MTU_DISCOVER = 10
_IP_PMTUDISC_DO = 2
_IP_MTU = 14


class StreamHandler(socketserver.StreamRequestHandler):
    """Serve one TCP connection from another test Pod."""

    def handle(self) -> None:
        """Read the request in the first line of the connection, and respond to it.

        ``name`` returns the name of this cluster, ``echo`` sends every further line back, and ``sink`` reads to the end
        and reports how many bytes have arrived.
        """
        request = self.rfile.readline().strip()
        if request == b"name":
            self.wfile.write(self.server.name.encode() + b"\n")  # type: ignore[attr-defined]
        elif request == b"echo":
            for line in self.rfile:
                self.wfile.write(line)
        elif request == b"sink":
            received = 0
            while True:
                data = self.rfile.read1(len(_CHUNK))
                if not data:
                    break
                received += len(data)
            self.wfile.write(b"%d\n" % received)


class DatagramHandler(socketserver.BaseRequestHandler):
    """Serve one UDP datagram from another test Pod."""

    def handle(self) -> None:
        """Reply to a datagram with its length in bytes."""
        data, connection = self.request
        connection.sendto(b"%d" % len(data), self.client_address)


class StreamServer(socketserver.ThreadingTCPServer):
    """Accept TCP connections, each in its own thread, and hold the name of this cluster."""

    allow_reuse_address = True
    daemon_threads = True
    name = ""


class DatagramServer(socketserver.UDPServer):
    """Receive UDP datagrams up to the largest possible size."""

    max_packet_size = _LARGEST


def serve(name: str, host: str = "", port: int = PORT) -> tuple[StreamServer, DatagramServer]:
    """Start a TCP and a UDP server on one port in background threads, and return both servers.

    The servers respond until they are stopped. ``name`` is the cluster that the TCP server says it is in.
    """
    streams = StreamServer((host, port), StreamHandler)
    streams.name = name
    datagrams = DatagramServer((host, streams.server_address[1]), DatagramHandler)
    for server in (streams, datagrams):
        threading.Thread(target=server.serve_forever, daemon=True).start()
    return streams, datagrams


def make_questions(source: str, peers: dict[str, str], service: str) -> list[Question]:
    """Return the tests that the Pod in the cluster ``source`` runs against the other clusters.

    Each is a dictionary with ``check``, ``target``, ``host``, ``port`` and ``expected``. Every other cluster gets the
    checks ``dns``, ``pod``, ``service``, ``packet``, ``round_trip`` and ``throughput``, and a last one, ``global``, is
    for the Service of all Pods. They start with the next cluster in alphabetical order, so that no two clusters query
    the same one at once.

    ``peers`` maps each cluster, including ``source``, to the address of its Pod. ``service`` is the name of the
    Services, with ``{}`` for ``of-<cluster>`` or ``all``.
    """
    names = sorted(peers)
    first = names.index(source)
    questions = [
        {"check": check, "target": target, "host": host, "port": PORT, "expected": [target]}
        for target in [*names[first + 1 :], *names[:first]]
        for check, host in (
            ("dns", service.format(ONE_PREFIX + target)),
            ("pod", peers[target]),
            ("service", service.format(ONE_PREFIX + target)),
            *((check, peers[target]) for check in NEEDS_CONNECTION),
        )
    ]
    host = service.format(ALL_SUFFIX)
    return [*questions, {"check": "global", "target": ALL_CLUSTERS, "host": host, "port": PORT, "expected": names}]


def run_questions(questions: Sequence[Question], retry_seconds: float = RETRY_SECONDS) -> list[dict[str, Any]]:
    """Run these tests one after the other, and return their answers in the same order.

    An answer has ``ok``, ``value`` and ``reason``. A failed test is retried until ``retry_seconds`` after the start of
    all tests, or for half that time if that is later, but never after six times ``retry_seconds``. If the Pod of a
    cluster cannot be reached, its tests of packet size, round trip and throughput are skipped, and count as failed.
    """
    began = time.monotonic()
    answers = list[dict[str, Any]]()
    unreachable = set[str]()
    for question in questions:
        if question["check"] in NEEDS_CONNECTION and question["target"] in unreachable:
            answers.append({"ok": False, "value": None, "reason": NOT_TRIED})
            continue
        question_end = min(time.monotonic() + retry_seconds / 2, began + 6 * retry_seconds)
        until = max(began + retry_seconds, question_end)
        answer = _run_question(question)
        while not answer["ok"] and time.monotonic() < until:
            time.sleep(0.5)
            answer = _run_question(question)
        if question["check"] == "pod" and not answer["ok"]:
            unreachable.add(question["target"])
        answers.append(answer)
    return answers


def _run_question(question: Question) -> dict[str, Any]:
    """Run the test that a question names as ``check`` once, and return ``ok``, ``value`` and ``reason``.

    A timeout or another network error is not raised, and gives ``ok`` False with the reason.
    """
    ok = False
    value = None
    reason = ""
    try:
        ok, value, reason = CHECKS[question["check"]](question)
    except TimeoutError:
        reason = f"no answer within {TIMEOUT:g} s"
    except OSError as problem:
        reason = problem.strerror or str(problem)
    return {"ok": ok, "value": value, "reason": reason}


def _connect(question: Question) -> socket.socket:
    """Open a TCP connection to the host and port of a question."""
    return socket.create_connection((question["host"], question["port"]), TIMEOUT)


def _read_name(question: Question) -> str:
    """Ask the test Pod at the address of a question for the name of its cluster."""
    with _connect(question) as connection:
        connection.sendall(b"name\n")
        return connection.makefile().readline().strip()


def check_one(question: Question) -> CheckResult:
    """Check that the Pod of the expected cluster responds at the address of a question.

    Returns whether it does, no value, and the reason of a failure. Raises OSError if the connection fails.
    """
    expected = question["expected"][0]
    name = _read_name(question)
    return name == expected, None, "" if name == expected else f"{name or 'nothing'} responds instead of {expected}"


def check_all(question: Question) -> CheckResult:
    """Check that the Pods of all expected clusters, and no others, respond at the address of one Service.

    The test connects until exactly the expected clusters have responded, and at most MAX_CONNECTIONS times. Returns
    whether it has succeeded, how many expected clusters have responded, and the reason of a failure. Raises OSError if
    a connection fails.
    """
    expected = set(question["expected"])
    answered = set()
    for _number in range(MAX_CONNECTIONS):
        answered.add(_read_name(question))
        if answered == expected:
            break
    parts = [("did not respond", expected - answered), ("should not respond", answered - expected)]
    reason = "; ".join(f"{', '.join(sorted(names))} {what}" for what, names in parts if names)
    return not reason, len(answered & expected), reason


def check_dns(question: Question) -> CheckResult:
    """Check that the host name of a question resolves, and return True, no value and an empty reason.

    Raises OSError if the name does not resolve.
    """
    addresses = socket.getaddrinfo(question["host"], question["port"], type=socket.SOCK_STREAM)
    return bool(addresses), None, ""


def check_packet_size(question: Question) -> CheckResult:
    """Check that a UDP packet of the full path MTU reaches another test Pod without being fragmented.

    Returns whether it does, the bytes of the largest packet that has arrived (None if none has), and the reason of a
    failure. After a failure, smaller packets are sent to find that size. Raises OSError if the socket cannot be
    connected.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as connection:
        connection.setsockopt(socket.IPPROTO_IP, _IP_MTU_DISCOVER, _IP_PMTUDISC_DO)
        connection.connect((question["host"], question["port"]))
        path_mtu = connection.getsockopt(socket.IPPROTO_IP, _IP_MTU)
        full = min(path_mtu - _HEADERS, _LARGEST)
        if _is_delivered(connection, full):
            return True, full + _HEADERS, ""
        largest = _find_largest(connection, full)
    lost = f"a packet of {full + _HEADERS} bytes is lost"
    if not largest:
        return False, None, f"{lost}, and so is one of {_SMALLEST + _HEADERS} bytes"
    return False, largest + _HEADERS, f"{lost}, one of {largest + _HEADERS} bytes arrives"


def _find_largest(connection: socket.socket, full: int) -> int:
    """Find by bisection the largest payload below ``full`` bytes that arrives, or 0 if even the smallest is lost."""
    low = _SMALLEST
    high = full
    if not _is_delivered(connection, low):
        return 0
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (middle, high) if _is_delivered(connection, middle) else (low, middle)
    return low


def _is_delivered(connection: socket.socket, size: int) -> bool:
    """Return whether the other Pod confirms a datagram of ``size`` bytes.

    There are three attempts, because a datagram may get lost for other reasons than its size.
    """
    connection.settimeout(TIMEOUT / 4)
    for _try in range(3):
        try:
            connection.send(bytes(size))
            while True:
                answer = connection.recv(32)
                if answer == b"%d" % size:
                    return True
        except TimeoutError:
            continue
        except OSError:
            return False
    return False


def measure_round_trip(question: Question) -> CheckResult:
    """Measure the median round trip to another test Pod in milliseconds, over one TCP connection.

    Returns whether that has worked, the milliseconds, and the reason of a failure. Raises OSError if the connection
    fails.
    """
    with _connect(question) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.sendall(b"echo\n")
        stream = connection.makefile("rb")
        times = list[float]()
        for number in range(ROUND_TRIPS):
            started = time.perf_counter()
            connection.sendall(b"%d\n" % number)
            if stream.readline() != b"%d\n" % number:
                return False, None, "the connection was closed"
            times.append(time.perf_counter() - started)
    return True, round(1000 * sorted(times)[len(times) // 2], 3), ""


def measure_throughput(question: Question) -> CheckResult:
    """Measure the throughput of one TCP stream to another test Pod in Mbit/s, as that Pod receives it.

    Returns whether that has worked, the Mbit/s, and the reason of a failure. Raises OSError if the connection fails.
    """
    with _connect(question) as connection:
        connection.sendall(b"sink\n")
        started = time.perf_counter()
        while time.perf_counter() - started < STREAM_SECONDS:
            connection.sendall(_CHUNK)
        connection.shutdown(socket.SHUT_WR)
        received = connection.makefile().readline().strip()
        seconds = time.perf_counter() - started
    if not received.isdigit():
        return False, None, "the connection was closed"
    return True, round(int(received) * 8 / seconds / 1e6, 1), ""


CHECKS: dict[str, Callable[[Question], CheckResult]] = {
    "dns": check_dns,
    "pod": check_one,
    "service": check_one,
    "global": check_all,
    "packet": check_packet_size,
    "round_trip": measure_round_trip,
    "throughput": measure_throughput,
}
NEEDS_CONNECTION = ("packet", "round_trip", "throughput")


def main() -> None:
    """Serve for ever if the first argument is ``serve``, or else run the tests and print the answers as JSON.

    The second argument is the name of this cluster, or for the tests the arguments of ``make_questions`` as JSON.
    """
    if sys.argv[1] == "serve":
        serve(sys.argv[2])
        threading.Event().wait()
    json.dump(run_questions(make_questions(**json.loads(sys.argv[2]))), sys.stdout)


if __name__ == "__main__":
    main()
