"""Test the program of the connectivity test over loopback, and the evaluation of its answers."""

import json
import os
import socket
import subprocess
import sys
import threading
from collections import Counter
from collections.abc import Iterator
from typing import Any
from xml.etree import ElementTree

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh import connectivity_pod
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules import connectivity
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.rules.connectivity import Result
from ansible_collections.kubeblocks.multicluster.plugins.modules import mesh_connectivity
from helpers.clock import Clock

LOOPBACK = "127.0.0.1"
PEERS = {"a": "192.0.2.1", "b": "192.0.2.2", "c": "192.0.2.3"}


@pytest.fixture
def port() -> Iterator[int]:
    """Run the servers of the connectivity test as the cluster ``a`` on a loopback address, and yield their port."""
    servers = connectivity_pod.serve("a", LOOPBACK, 0)
    yield int(servers[0].server_address[1])
    for server in servers:
        server.shutdown()
        server.server_close()


@pytest.fixture
def closed() -> int:
    """Return a loopback port on which nothing listens."""
    with socket.create_server((LOOPBACK, 0)) as server:
        return int(server.getsockname()[1])


def make_question(
    check: str, port: int, *expected: str, host: str = LOOPBACK, target: str = "a"
) -> connectivity_pod.Question:
    """Return a question for one check of a host and port.

    ``expected`` names the clusters that must respond, by default ``a``.
    """
    return {"check": check, "target": target, "host": host, "port": port, "expected": list(expected or "a")}


def run_check(check: str, port: int, *expected: str, host: str = LOOPBACK, retry_seconds: float = 0) -> dict[str, Any]:
    """Run one check of the connectivity test against a host and port, and return its answer.

    Checks that must succeed need ``retry_seconds``, since they may fail at first on a busy machine.
    """
    (answer,) = connectivity_pod.run_questions([make_question(check, port, *expected, host=host)], retry_seconds)
    return answer


# Questions and answers


@pytest.mark.parametrize("check", connectivity_pod.CHECKS)
def test_successful_check(port: int, check: str) -> None:
    answer = run_check(check, port, retry_seconds=30)
    assert (answer["ok"], answer["reason"]) == (True, "")
    assert (answer["value"] is not None) is bool(connectivity.CHECKS[check][1])
    assert not answer["value"] or answer["value"] > 0


@pytest.mark.parametrize("check", ["pod", "service"])
def test_response_of_another_cluster(port: int, check: str) -> None:
    assert run_check(check, port, "b") == {"ok": False, "value": None, "reason": "a responds instead of b"}


def test_missing_and_unexpected_responses(port: int) -> None:
    assert run_check("global", port, "a", "b")["reason"] == "b did not respond"
    assert run_check("global", port, "b")["reason"] == "b did not respond; a should not respond"


@pytest.mark.parametrize("check", [check for check in connectivity_pod.CHECKS if check not in ("dns", "packet")])
def test_closed_port(closed: int, check: str) -> None:
    assert run_check(check, closed) == {"ok": False, "value": None, "reason": "Connection refused"}


def test_unknown_name(port: int) -> None:
    assert not run_check("dns", port, host="unknown.invalid")["ok"]


@pytest.mark.parametrize("limit", [0, 600, 1400])
def test_a_large_packet_is_lost(limit: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that the answer names the largest packet that arrives if the network drops large ones.

    The server simulates that network by replying only to small datagrams.
    """
    monkeypatch.setattr(connectivity_pod, "TIMEOUT", 1.0)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((LOOPBACK, 0))
        server.settimeout(10)
        threading.Thread(target=_reply_to_small_datagrams, args=(server, limit), daemon=True).start()
        answer = run_check("packet", server.getsockname()[1])
    assert not answer["ok"]
    if limit:
        assert answer["value"] == limit + 28
        assert answer["reason"].endswith(f" bytes is lost, one of {limit + 28} bytes arrives")
    else:
        assert answer["value"] is None
        assert answer["reason"].endswith(" bytes is lost, and so is one of 576 bytes")


def _reply_to_small_datagrams(server: socket.socket, limit: int) -> None:
    while True:
        try:
            data, client = server.recvfrom(65535)
            if len(data) <= limit:
                server.sendto(b"%d" % len(data), client)
        except OSError:  # the test has closed the socket
            return


def test_failed_check_is_retried(closed: int) -> None:
    servers: list[Any] = []
    timer = threading.Timer(0.7, lambda: servers.extend(connectivity_pod.serve("a", LOOPBACK, closed)))
    timer.start()
    (answer,) = connectivity_pod.run_questions([make_question("pod", closed)], retry_seconds=10)
    timer.join()
    for server in servers:
        server.shutdown()
        server.server_close()
    assert answer["ok"]


def test_late_question_is_retried_too(monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that retries take 10 seconds for the first question, at least 5 for each later one, and 60 for all."""
    clock, tries = Clock(), Counter[str]()

    def check(question: connectivity_pod.Question) -> connectivity_pod.CheckResult:
        """Count the try, and succeed once the clock has reached the seconds in the question's ``port``."""
        tries[question["target"]] += 1
        return clock.now >= question["port"], None, ""

    monkeypatch.setattr(connectivity_pod, "time", clock)
    monkeypatch.setitem(connectivity_pod.CHECKS, "service", check)
    never = 10**9
    questions = [make_question("service", port, target=name) for name, port in (("a", never), ("b", 13), ("c", never))]
    questions += [make_question("service", never, target=f"d{number}") for number in range(50)]
    answers = connectivity_pod.run_questions(questions, 10)
    assert [answer["ok"] for answer in answers] == [False, True, False] + [False] * 50
    assert (tries["a"], tries["b"], tries["c"], tries["d0"], tries["d49"]) == (21, 7, 11, 11, 1)
    assert clock.now == 60


def test_checks_of_an_unreachable_pod_are_skipped(port: int, closed: int) -> None:
    questions = [make_question(check, closed) for check in ("pod", *connectivity_pod.NEEDS_CONNECTION)]
    questions += [make_question("throughput", port, target="b")]
    answers = connectivity_pod.run_questions(questions, retry_seconds=0)
    assert [answer["reason"] for answer in answers[1:4]] == [connectivity_pod.NOT_TRIED] * 3
    assert answers[4]["ok"]


# The questions of each cluster


def test_each_cluster_queries_all_others() -> None:
    questions_by_source = {name: connectivity_pod.make_questions(name, PEERS, "test-{}.space") for name in PEERS}
    assert [questions_by_source[name][0]["target"] for name in PEERS] == ["b", "c", "a"]
    for name, questions in questions_by_source.items():
        checks = [(each["check"], each["target"]) for each in questions]
        others = [other for other in PEERS if other != name]
        expected = {(check, other) for check in connectivity_pod.CHECKS if check != "global" for other in others}
        assert set(checks) == expected | {("global", connectivity_pod.ALL_CLUSTERS)}
        assert len(checks) == len(set(checks))
        assert all(each["expected"] == [each["target"]] for each in questions[:-1])
    questions = questions_by_source["a"]
    assert questions[-1]["expected"] == ["a", "b", "c"]
    hosts = {
        (each["check"], each["host"]) for each in questions if each["target"] in ("b", connectivity_pod.ALL_CLUSTERS)
    }
    by_name = {("dns", "test-of-b.space"), ("service", "test-of-b.space"), ("global", "test-all.space")}
    assert hosts == by_name | {(check, PEERS["b"]) for check in ("pod", *connectivity_pod.NEEDS_CONNECTION)}


def test_every_check_has_a_title() -> None:
    assert set(connectivity.CHECKS) == set(connectivity_pod.CHECKS)


def test_program_runs_like_in_a_pod() -> None:
    """Check that the program runs as it does in a Pod, and prints only its answers.

    Its source is in an environment variable, and its arguments are on the command line.
    """
    arguments = {"source": "a", "peers": {"a": LOOPBACK}, "service": "localhost"}
    command = [sys.executable, "-I", "-c", mesh_connectivity.RUN_PROGRAM, "ask", json.dumps(arguments)]
    environment = {
        **os.environ,
        "PROGRAM": mesh_connectivity.get_program().replace("RETRY_SECONDS = 10.0", "RETRY_SECONDS = 0.0"),
    }
    process = subprocess.run(command, capture_output=True, text=True, check=True, env=environment, timeout=30)
    assert process.stderr == ""
    (answer,) = json.loads(process.stdout)
    assert not answer["ok"]


# Evaluation of the answers


def make_answers(failures: dict[tuple[str, str, str], str] | None = None) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the questions of each cluster and made-up answers to them, both by the name of the cluster.

    ``failures`` maps the source, target and check of a question to the reason why it fails. Other checks succeed.
    """
    questions_by_source = {name: connectivity_pod.make_questions(name, PEERS, "test-{}.space") for name in PEERS}
    answers = {
        name: [
            {
                "ok": not reason,
                "value": None if reason or not connectivity.CHECKS[question["check"]][1] else 2.5,
                "reason": reason,
            }
            for question in questions
            for reason in [(failures or {}).get((name, question["target"], question["check"]), "")]
        ]
        for name, questions in questions_by_source.items()
    }
    return questions_by_source, answers


def test_a_healthy_mesh() -> None:
    results = connectivity.make_results(*make_answers())
    assert all(result.ok for result in results) and len(results) == 3 * 13
    assert connectivity.list_failures(results) == []
    lines = connectivity.format_results(results)
    assert lines[0].split() == ["CONNECTIVITY", "a", "b", "c", "all", "clusters"]
    assert lines[1].split("  ")[-1] == "2.5 clusters"
    assert "2.5 bytes, 2.5 ms, 2.5 Mbit/s" in lines[1]
    assert len(lines) == 4


def test_failed_connection_is_listed() -> None:
    results = connectivity.make_results(
        *make_answers({("a", "c", "pod"): "no answer", ("a", "c", "packet"): connectivity_pod.NOT_TRIED})
    )
    assert connectivity.list_failures(results) == ["a -> c: Pod to Pod: no answer"]
    lines = connectivity.format_results(results)
    assert [line.count("FAILED") for line in lines] == [0, 1, 0, 0, 0]
    assert lines[-1] == "a -> c: Pod to Pod: no answer"


@pytest.mark.parametrize("answers", ["the Pod did not start", [], [{"ok": True, "value": None, "reason": ""}]])
def test_cluster_without_answers_has_failed(answers: Any) -> None:
    questions, good_answers = make_answers()
    results = connectivity.make_results(questions, {**good_answers, "b": answers})
    reason = answers if isinstance(answers, str) else "it did not answer every question"
    assert connectivity.list_failures(results) == [f"b: {reason}"]
    assert not any(result.ok for result in results if result.source == "b")
    del good_answers["b"]
    results = connectivity.make_results(questions, good_answers)
    assert connectivity.list_failures(results) == ["b: it was not queried"]


def test_junit_report() -> None:
    report = connectivity.render_junit(connectivity.make_results(*make_answers({("a", "c", "pod"): "x < y"})))
    suite = ElementTree.fromstring(report)  # noqa: S314 - rendered by the test
    assert (suite.tag, suite.get("tests"), suite.get("failures")) == ("testsuite", "39", "1")
    (failed,) = [case for case in suite if case.find("failure") is not None]
    assert (failed.get("classname"), failed.get("name")) == ("a -> c", "Pod to Pod")
    assert failed.find("failure").get("message") == "x < y"  # type: ignore[union-attr]
    assert "2.5 Mbit/s" in [case.findtext("system-out") for case in suite]


def test_result_as_text() -> None:
    assert str(Result("a", "b", "throughput", False, None, "no answer")) == "a -> b: throughput: no answer"
