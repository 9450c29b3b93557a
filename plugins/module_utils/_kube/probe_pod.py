# Private to this collection.
"""Run a probe, which is a short-lived Pod that answers one question from inside a cluster.

The Pod belongs to a Job with a deadline, so the cluster deletes it if this host cannot. The answer is the Pod's
termination message, so no permission to read logs is needed. The module also has the scripts that measure connection
times and check API servers.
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
# The command for a Pod that runs only this script. Its output becomes the termination message.
CONNECT_COMMAND = f"{{ {CONNECT_SCRIPT} }} > /dev/termination-log"


def make_connect_environment(
    targets: Mapping[str, tuple[str, int]], *, tries: int = 5, limit: int = 4
) -> dict[str, str]:
    """Return the environment variables that make CONNECT_SCRIPT time TCP connections to these targets.

    ``targets`` maps a name without blanks to a host and a port. The script connects ``tries`` times to each target, and
    has ``limit`` seconds for all attempts at one target.
    """
    words = " ".join(f"{name},{host},{port}" for name, (host, port) in targets.items())
    return {"TARGETS": words, "TRIES": str(tries), "LIMIT": str(limit)}


def parse_connect_times(text: str, names: Sequence[str]) -> dict[str, list[float]]:
    """Parse the output of CONNECT_SCRIPT, and return for each name the milliseconds that each connection took.

    Each line of the output is a name followed by microseconds. The list is empty for a target that was not reached.
    """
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
PROBE_CONTAINER = "probe"
PROBE_PREFIX = "kubeblocks-multicluster-probe-"
_DEFAULT_DEADLINE = 40  # seconds that the Pod may run, unless the caller waits longer
_IMAGE_ERRORS = ("ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "RegistryUnavailable")


@dataclass(frozen=True)
class ProbePod:
    """Describe the Pod of a probe: its namespace, image, command and environment.

    The namespace must exist.
    """

    namespace: str
    image: str
    command: Sequence[str]
    environment: Mapping[str, str]
    settings: Mapping[str, Any] = field(default_factory=dict)  # such as tolerations or pull Secrets, see make_template
    memory: str = "256Mi"  # the memory limit of the container
    folders: Mapping[str, Mapping[str, Any]] = field(default_factory=dict)  # mount path → an additional volume


AnswerReader = Callable[
    [Mapping[str, Any], Mapping[str, Any]], "str | None"
]  # reads the answer from a Pod and the state of its container


class ProbeError(Exception):
    """Report that the Pod of a probe has given no answer.

    ``kind`` is ``image`` if the image cannot be pulled, and otherwise ``no_answer``.
    """

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message)
        self.kind = kind


def get_probe_permissions(namespace: str) -> list[Permission]:
    """Return the permissions to create and delete Jobs and to list Pods in a namespace, which a probe needs."""
    return [
        *(Permission(verb, "batch", "jobs", namespace=namespace) for verb in ("create", "delete")),
        Permission("list", "", "pods", namespace=namespace),
    ]


def run_probe(client: Client, probe: ProbePod, seconds: float) -> str:
    """Run a probe as a Job, wait at most ``seconds`` for its Pod to end, and return its termination message.

    The Job is deleted in any case. Raises ProbeError if the Pod fails or does not end in time, and ApiError if a
    request fails.
    """
    with _probe_job(client, probe, max(_DEFAULT_DEADLINE, int(seconds))) as name:
        return _wait_for_answer(client, probe, name, seconds, _get_message_if_ended)


@contextmanager
def running_pod(client: Client, probe: ProbePod, seconds: float, patience: float) -> Iterator[str]:
    """Start the Pod of a probe, yield its name once it runs, and delete its Job when the block ends.

    The Pod is meant for running commands in it, so its own command must wait. ``seconds`` is the deadline of the Pod,
    and ``patience`` is how many seconds it may take to start. Raises ProbeError if the Pod does not start, and ApiError
    if a request fails.
    """
    with _probe_job(client, probe, int(seconds)) as name:
        yield _wait_for_answer(client, probe, name, patience, _get_name_if_running)


@contextmanager
def _probe_job(client: Client, probe: ProbePod, seconds: int) -> Iterator[str]:
    """Create the Job of a probe with a deadline of ``seconds``, yield its name, and delete it afterwards."""
    name = f"{PROBE_PREFIX}{uuid.uuid4().hex[:8]}"
    jobs = f"/apis/batch/v1/namespaces/{probe.namespace}/jobs"
    client.create(jobs, _make_job(probe, name, seconds))
    try:
        yield name
    finally:
        with suppress(ApiError):  # the cluster deletes the Job itself if it is unreachable now
            client.delete(f"{jobs}/{name}", propagation="Background")


def _wait_for_answer(client: Client, probe: ProbePod, name: str, seconds: float, read_answer: AnswerReader) -> str:
    """Wait until ``read_answer`` gets an answer from the Pod of the Job ``name``, and return the answer.

    ``read_answer`` gets the Pod and the state of its container, and returns None while there is no answer. Raises
    ProbeError at once if an image cannot be pulled, and after ``seconds`` with the last state of the Pod.
    """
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
    """Return the name of the Pod if its container is running, and None otherwise."""
    return str(pod["metadata"]["name"]) if "running" in state else None


def _get_message_if_ended(_pod: Mapping[str, Any], state: Mapping[str, Any]) -> str | None:
    """Return the termination message of the container, or None if the container has not ended yet.

    Raises ProbeError if the container has failed.
    """
    ended = state.get("terminated")
    if ended and ended["exitCode"] == 0:
        return str(ended.get("message", ""))
    if ended:
        raise ProbeError("no_answer", _first_line(ended.get("message") or ended.get("reason") or "it failed"))
    return None


def _first_line(text: str) -> str:
    """Return the first line of a text, cut to 200 characters."""
    return text.split("\n", maxsplit=1)[0][:200]


def make_probe_template(probe: ProbePod, name: str = "") -> dict[str, Any]:
    """Return the ``metadata`` and the ``spec`` of the Pod of a probe, which runs without privileges.

    The Pod has one container, a writable ``/tmp``, no token and no sidecar. ``name`` is the name of its Job, and
    becomes the value of the label by which the Pod is found.
    """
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
    """Return the ``metadata`` and the ``spec`` of a Pod that ends by itself, and so must not get a sidecar.

    The metadata has ``labels``, and the labels and annotations that keep service meshes from adding a sidecar.
    ``settings`` are the user's settings for all Pods. They replace whole fields of ``spec``, and may add labels and
    annotations.
    """
    return make_template(spec, settings, {**WITHOUT_SIDECAR, "labels": {**labels, **WITHOUT_SIDECAR["labels"]}})


def _make_job(probe: ProbePod, name: str, seconds: int) -> dict[str, Any]:
    """Return the Job that runs the Pod of a probe once, for at most ``seconds``."""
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
    """Return a command that checks from inside a running Pod which of these API servers the Pod can reach.

    ``endpoints`` maps each context to its ``server``, ``ca`` (base64) and optional ``tls_name``. ``limit`` is the
    timeout of kubectl, such as ``2s``. The command uses no valid credential, and prints for each context a line with
    its name, the exit code of kubectl and its error output.
    """
    settings = {**make_reach_environment(endpoints), "LIMIT": limit}
    return ["env", *(f"{key}={value}" for key, value in settings.items()), "sh", "-c", REACH_SCRIPT]


def make_reach_environment(endpoints: Mapping[str, Mapping[str, str]]) -> dict[str, str]:
    """Return the environment variables that make REACH_SCRIPT contact these API servers.

    ``endpoints`` maps each context to its ``server``, ``ca`` (base64) and optional ``tls_name``. The variables are
    ``KUBECONFIG_TEXT``, a kubeconfig without a valid credential, and ``CONTEXTS``, the names joined by blanks.
    """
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
    """Return the entry of a cluster in a kubeconfig for the endpoint of an API server.

    The ``server``, ``ca`` and ``tls_name`` of ``endpoint`` become ``server``, ``certificate-authority-data`` and
    ``tls-server-name``. The last two are left out if they are empty.
    """
    optional = {"certificate-authority-data": endpoint["ca"], "tls-server-name": endpoint.get("tls_name")}
    return {"server": endpoint["server"], **{key: value for key, value in optional.items() if value}}


def parse_reach_results(text: str, contexts: Sequence[str]) -> dict[str, str]:
    """Parse the output of REACH_SCRIPT, and return for each context its error, or "" if it was reached.

    Each line of the output has a context, the exit code of kubectl and its error output. An API server that refuses the
    request counts as reached. A context without a line gets the error ``it was not checked``.
    """
    lines = {line.split(" ", 1)[0]: line.split(" ", 2)[1:] for line in text.splitlines() if line.count(" ") >= 1}
    return {context: _find_reach_problem(*lines.get(context, ["1", "it was not checked"])) for context in contexts}


def _find_reach_problem(code: str, words: str = "") -> str:
    """Return why kubectl has not reached an API server, or "" if the server has responded, even by a refusal.

    ``code`` is the exit code of kubectl, and ``words`` its error output. The reason is that output, or else names the
    code.
    """
    answered = code == "0" or any(word in words for word in _REFUSALS)
    return "" if answered else words.strip() or f"kubectl ended with {code}"
