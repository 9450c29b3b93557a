# Private to this collection.
"""Runs a short-lived Pod that answers one question.

It belongs to a Job with a deadline, so the cluster deletes it if this host cannot. The answer is the Pod's termination
message, so no permission to read logs is needed.
"""

from __future__ import annotations

import json
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from .client import Client
from .errors import ApiError
from .pod_template import make_template
from .rbac import Permission
from .wait import wait_until

# busybox's timeout leaves a process to the first process of the container. A database's first process does not reap it,
# so it would stay a zombie. In this function all processes belong to Bash, which waits for them.
TIMEOUT_FUNCTION = r"""
exec 9<> <(:) # open, and never with anything to read
# limited SECONDS COMMAND...: its status, or that of its end by a signal. Its errors are not shown.
limited() {
  local job alarm status
  "${@:2}" &
  job=$!
  { read -r -t "$1" -u 9; kill "$job"; } &
  alarm=$!
  wait "$job"
  status=$?
  kill "$alarm"
  wait "$alarm"
  return "$status"
} 2>/dev/null
"""


CONNECT_SCRIPT = (
    TIMEOUT_FUNCTION
    + r"""
# A connection is opened and closed, and nothing else is in the time between.
times() {
  local line=$1
  for ((try = 0; try < TRIES; try++)); do
    began=${EPOCHREALTIME//[!0-9]/}
    true 3<>"/dev/tcp/$2/$3" || break
    line+=" $(( ${EPOCHREALTIME//[!0-9]/} - began ))"
  done
  echo "$line"
}
for target in $TARGETS; do
  IFS=, read -r name host port <<< "$target"
  limited "$LIMIT" times "$name" "$host" "$port" &
done
wait
"""
)
# For a Pod that runs only this script.
CONNECT_COMMAND = f"{{ {CONNECT_SCRIPT} }} > /dev/termination-log"


def make_connect_environment(
    targets: Mapping[str, tuple[str, int]], *, tries: int = 5, limit: int = 4
) -> dict[str, str]:
    """``targets``: name without blanks → host and port. ``limit``: seconds for all attempts at one target."""
    words = " ".join(f"{name},{host},{port}" for name, (host, port) in targets.items())
    return {"TARGETS": words, "TRIES": str(tries), "LIMIT": str(limit)}


def parse_connect_times(text: str, names: Sequence[str]) -> dict[str, list[float]]:
    """Parses lines ``name microseconds…`` into milliseconds per attempt. Empty for a name that is missing."""
    lines = {words[0]: words[1:] for line in text.splitlines() if (words := line.split())}
    tries = {name: [word for word in lines.get(name, []) if word.isdigit()] for name in names}
    return {name: [int(word) / 1000 for word in words] for name, words in tries.items()}


PROBE_LABEL = "kubeblocks.multicluster/probe"
# A sidecar would never end, and would delay the first connections. Istio and Kuma read the labels, Linkerd and Consul
# the annotations.
WITHOUT_SIDECAR = {
    "labels": {"sidecar.istio.io/inject": "false", "kuma.io/sidecar-injection": "disabled"},
    "annotations": {"linkerd.io/inject": "disabled", "consul.hashicorp.com/connect-inject": "false"},
}
PROBE_CONTAINER, PROBE_PREFIX = "probe", "kubeblocks-multicluster-probe-"
_DEFAULT_DEADLINE = 40  # deadline of the Pod, unless the caller waits longer
_IMAGE_ERRORS = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable")


@dataclass(frozen=True)
class ProbePod:
    """The command, image and environment of the Pod, in an existing namespace. ``settings``: such as
    imagePullSecrets and tolerations, see ``make_template``. ``memory``: its limit. ``folders``: path → one more
    volume."""

    namespace: str
    image: str
    command: Sequence[str]
    environment: Mapping[str, str]
    settings: Mapping[str, Any] = field(default_factory=dict)
    memory: str = "256Mi"
    folders: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)


AnswerReader = Callable[
    [Mapping[str, Any], Mapping[str, Any]], "str | None"
]  # reads the answer from a Pod and the state of its container


class ProbeError(Exception):
    """The Pod gave no answer. ``kind``: ``image`` if its image cannot be pulled, else ``no_answer``."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message)
        self.kind = kind


def get_probe_permissions(namespace: str) -> list[Permission]:
    """The permissions that running a probe needs."""
    return [
        *(Permission(verb, "batch", "jobs", namespace=namespace) for verb in ("create", "delete")),
        Permission("list", "", "pods", namespace=namespace),
    ]


def run_probe(client: Client, probe: ProbePod, seconds: float) -> str:
    """The answer of the Pod. Raises ProbeError. The Job is deleted in any case."""
    with _probe_job(client, probe, max(_DEFAULT_DEADLINE, int(seconds))) as name:
        return _wait_for_answer(client, probe, name, seconds, _get_message_if_ended)


@contextmanager
def running_pod(client: Client, probe: ProbePod, seconds: float, patience: float) -> Iterator[str]:
    """The name of a Pod that runs while this block does, for use with exec. Raises ProbeError.

    Its command must wait. ``seconds``: deadline of the Pod. ``patience``: how long it may take to start.
    """
    with _probe_job(client, probe, int(seconds)) as name:
        yield _wait_for_answer(client, probe, name, patience, _get_name_if_running)


@contextmanager
def _probe_job(client: Client, probe: ProbePod, seconds: int) -> Iterator[str]:
    name = f"{PROBE_PREFIX}{uuid.uuid4().hex[:8]}"
    jobs = f"/apis/batch/v1/namespaces/{probe.namespace}/jobs"
    client.create(jobs, _make_job(probe, name, seconds))
    try:
        yield name
    finally:
        with suppress(ApiError):  # the cluster deletes the Job itself if it is unreachable now
            client.delete(f"{jobs}/{name}", propagation="Background")


def _wait_for_answer(client: Client, probe: ProbePod, name: str, seconds: float, read_answer: AnswerReader) -> str:
    """Wait until ``read_answer`` returns something. Raises ProbeError with the last state of the Pod."""
    answers: list[str] = []

    def missing() -> list[str]:
        state_text = "it has no Pod"
        for pod in client.list(f"/api/v1/namespaces/{probe.namespace}/pods", labels=f"{PROBE_LABEL}={name}"):
            # Service meshes may add containers.
            statuses = {each["name"]: each.get("state", {}) for each in pod["status"].get("containerStatuses") or []}
            state: dict[str, Any] = statuses.get(PROBE_CONTAINER, {})
            answer = read_answer(pod, state)
            if answer is not None:
                answers.append(answer)
                return []
            waiting = state.get("waiting", {})
            first = [
                each.get("state", {}).get("waiting", {}) for each in pod["status"].get("initContainerStatuses", [])
            ]
            for each in (*first, waiting):
                if each.get("reason") in _IMAGE_ERRORS:
                    raise ProbeError("image", _first_line(each.get("message") or each["reason"]))
            state_text = f"it is {waiting.get('reason') or pod['status'].get('phase', 'without phase')}"
        return [state_text]

    left = wait_until(missing, seconds, pause=0.25)
    if left:
        raise ProbeError("no_answer", left[0])
    return answers[0]


def _get_name_if_running(pod: Mapping[str, Any], state: Mapping[str, Any]) -> str | None:
    return str(pod["metadata"]["name"]) if "running" in state else None


def _get_message_if_ended(_pod: Mapping[str, Any], state: Mapping[str, Any]) -> str | None:
    """Raises ProbeError if the Pod failed."""
    ended = state.get("terminated")
    if ended and ended["exitCode"] == 0:
        return str(ended.get("message", ""))
    if ended:
        raise ProbeError("no_answer", _first_line(ended.get("message") or ended.get("reason") or "it failed"))
    return None


def _first_line(text: str) -> str:
    return text.split("\n", maxsplit=1)[0][:200]


def make_probe_template(probe: ProbePod, name: str = "") -> dict[str, Any]:
    """Return the ``metadata`` and the ``spec`` of the Pod. ``name`` is that of its Job."""
    folders = {"/tmp": {"name": "tmp", "emptyDir": {}}, **probe.folders}  # noqa: S108 - the container's own
    container = {
        "name": PROBE_CONTAINER,
        "image": probe.image,
        "imagePullPolicy": "IfNotPresent",
        "command": list(probe.command),
        "env": [{"name": key, "value": value} for key, value in probe.environment.items()],
        "resources": {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "1", "memory": probe.memory}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "volumeMounts": [{"name": volume["name"], "mountPath": path} for path, volume in folders.items()],
    }
    spec = {
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 0,
        "securityContext": {"runAsNonRoot": True, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [container],
        "volumes": [*folders.values()],
    }
    return make_job_template(spec, probe.settings, {PROBE_LABEL: name})


def make_job_template(
    spec: Mapping[str, Any], settings: Mapping[str, Any], labels: Mapping[str, str]
) -> dict[str, Any]:
    """Return the template of a Pod that ends by itself, and so must not get a sidecar. See ``make_template``."""
    return make_template(spec, settings, {**WITHOUT_SIDECAR, "labels": {**labels, **WITHOUT_SIDECAR["labels"]}})


def _make_job(probe: ProbePod, name: str, seconds: int) -> dict[str, Any]:
    return {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": name, "namespace": probe.namespace, "labels": {PROBE_LABEL: name}},
        "spec": {
            "backoffLimit": 0,
            "activeDeadlineSeconds": seconds,
            "ttlSecondsAfterFinished": _DEFAULT_DEADLINE,
            "template": make_probe_template(probe, name),
        },
    }


# The probe has no credential, so a refusal also shows that the API server answers.
_REFUSALS = ("(Unauthorized)", "(Forbidden)", "provide credentials")
REACH_SCRIPT = r"""
ask() {
  said=$(kubectl --kubeconfig /tmp/kubeconfig --context "$1" --request-timeout="${LIMIT:-5s}" \
    get --raw /version 2>&1 >/dev/null)
  code=$?
  echo "$1 $code $(echo "$said" | tr '\n' ' ' | cut -c 1-200)" > "/tmp/said.$1"
}
printf '%s' "$KUBECONFIG_TEXT" > /tmp/kubeconfig
for context in $CONTEXTS; do ask "$context" & done
wait
cat /tmp/said.*
"""


def make_reach_command(endpoints: Mapping[str, Mapping[str, str]], limit: str) -> list[str]:
    """A command that checks from a running Pod which API servers it reaches. ``parse_reach_results`` reads its
    output."""
    settings = {**make_reach_environment(endpoints), "LIMIT": limit}
    return ["env", *(f"{key}={value}" for key, value in settings.items()), "sh", "-c", REACH_SCRIPT]


def make_reach_environment(endpoints: Mapping[str, Mapping[str, str]]) -> dict[str, str]:
    # Without a credential kubectl would ask for a user name.
    credential = {"token": "of-nobody"}
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [
            {"name": context, "cluster": _make_cluster_entry(endpoint)} for context, endpoint in endpoints.items()
        ],
        "users": [{"name": "nobody", "user": credential}],
        "contexts": [{"name": name, "context": {"cluster": name, "user": "nobody"}} for name in endpoints],
    }
    return {"KUBECONFIG_TEXT": json.dumps(kubeconfig), "CONTEXTS": " ".join(endpoints)}


def _make_cluster_entry(endpoint: Mapping[str, str]) -> dict[str, Any]:
    optional = {"certificate-authority-data": endpoint["ca"], "tls-server-name": endpoint.get("tls_name")}
    return {"server": endpoint["server"], **{key: value for key, value in optional.items() if value}}


def parse_reach_results(text: str, contexts: Sequence[str]) -> dict[str, str]:
    """Parses lines ``context exit-code output``. Returns context → error, empty if it was reached."""
    lines = {line.split(" ", 1)[0]: line.split(" ", 2)[1:] for line in text.splitlines() if line.count(" ") >= 1}
    return {context: _find_reach_problem(*lines.get(context, ["1", "it was not checked"])) for context in contexts}


def _find_reach_problem(code: str, words: str = "") -> str:
    answered = code == "0" or any(word in words for word in _REFUSALS)
    return "" if answered else words.strip() or f"kubectl ended with {code}"
