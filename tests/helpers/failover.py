"""Create etcds, run playbooks and read the operator's state for the tests of failover and failback."""

import json
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import yaml

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.admission_policy import (
    POLICY_NAME,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.mark import QUORUM_LOST
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._failover.rules.unmark import (
    MEMBER_PROBLEM,
    NOT_ALIVE,
)
from helpers.etcd_repairs import run_in_member
from helpers.load_balancers import DATA_PLANES, ETCD, LOAD_BALANCER_VARIABLES
from helpers.playbooks import ROOT, PlaybookResult, call_module, kubectl, make_contexts, run_playbook
from helpers.waiting import retry, wait_for, wait_until
from lab.build.packages import tools
from lab.cluster.api import Api
from lab.inventory import CHARTS
from lab.settings import Lab

# The etcd of the playbooks connects its peers through load balancers; this one uses the lab's mesh.
PLAIN = {"namespace": "plain", "name": "plain"}
# This etcd has one member, in a cluster that stays available. It shows whether the operator still applies changes.
CANARY = {"namespace": "plain", "name": "canary"}
SHORT_WINDOW = {"failover_window": 10, "failover_samples": 4}
OPERATOR_DEPLOYMENTS = ("kubeblocks", "kubeblocks-dataprotection")
MARKS, OPERATOR_NAMESPACE = "kubeblocks-multicluster-marks", "kb-system"
# These are the defaults of the role etcd. A member without requests starves while another Pod on its node is busy.
ETCD_RESOURCES = yaml.safe_load((ROOT / "roles/etcd/defaults/main.yml").read_text())["etcd_resources"]
_OPERATOR = ("deployment", "-n", OPERATOR_NAMESPACE, "kubeblocks")


def run_with_short_window(
    lab: Lab, playbook: str, *words: str, inventory: Any = None, **variables: Any
) -> PlaybookResult:
    """Run a playbook with a failover window of 10 seconds, and return its result, also if it fails.

    The playbook is named without its folder and suffix. It gets the variables for load balancers, unless ``variables``
    overrides them.
    """
    extra_vars = json.dumps(LOAD_BALANCER_VARIABLES | SHORT_WINDOW | variables)
    return run_playbook(lab, f"playbooks/{playbook}.yml", "-e", extra_vars, *words, inventory=inventory)


def get_object(lab: Lab, kind: str, name: str, namespace: str, context: str = "control") -> dict[str, Any]:
    """Read an object from an API server, and fail if it does not exist.

    ``kind`` is ``GROUP/VERSION/PLURAL``, or only the plural for the core group, such as ``pods``. This does not start
    kubectl, which is too slow for polling.
    """
    group, _, plural = kind.rpartition("/")
    root = f"/apis/{group}" if group else "/api/v1"
    api = Api(lab.node(context), timeout=60)
    body: dict[str, Any] | None = api.get(f"{root}/namespaces/{namespace}/{plural}/{name}")
    assert body, f"{context}: {plural} {namespace}/{name} not found"
    return body


def create_etcd(lab: Lab, database: dict[str, str], **options: Any) -> None:
    """Create an etcd without TLS, whose peers use ClusterIP Services that the mesh makes available in all clusters."""
    control: dict[str, Any] = {"kubeconfig": str(lab.kubeconfig), "context": "control"}
    control |= {"version": LOAD_BALANCER_VARIABLES["etcd_version"], "request_timeout": 60.0, "tls": False}
    control |= {"resources": ETCD_RESOURCES}
    result = call_module("etcd_cluster", {**control, **database, "placement": DATA_PLANES, **options})
    assert not result.get("failed"), result


def create_plain_etcd(lab: Lab, database: dict[str, str] = PLAIN) -> None:
    """Create a second etcd next to that of the playbooks, and wait until it is healthy.

    The namespace of this etcd is created in all clusters first.
    """
    for node in lab.nodes:
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": database["namespace"]}}
        kubectl(lab, node.name, "apply", "-f", "-", stdin=json.dumps(namespace))
    create_etcd(lab, database)
    wait_until(lambda: get_phase(lab, database) == "Running" and is_healthy(lab, database))


def create_canary(lab: Lab) -> None:
    """Create the etcd ``CANARY`` with one member in k8s-1, and wait until its Cluster is ``Running``."""
    create_etcd(lab, CANARY, placement=["k8s-1"], replicas=1)
    wait_until(lambda: get_phase(lab, CANARY) == "Running")


def await_canary_update(lab: Lab) -> bool:
    """Change an annotation in the canary's Cluster, and wait until the operator has put it on the Pod.

    Returns True, or fails after the timeout. The observed generation of the Cluster is not enough: the controller of
    Clusters continues to work while the controllers that write to data planes still wait for their caches.
    """
    value = str(time.time_ns())
    change = {"op": "add", "path": "/spec/componentSpecs/0/annotations", "value": {"lab.invalid/change": value}}
    words = ("patch", "clusters.apps.kubeblocks.io", "-n", CANARY["namespace"], CANARY["name"], "--type=json", "-p")
    kubectl(lab, "control", *words, json.dumps([change]))

    def is_updated() -> bool:
        pod = get_object(lab, "pods", f"{CANARY['name']}-etcd-0", CANARY["namespace"], "k8s-1")
        return bool(pod["metadata"].get("annotations", {}).get("lab.invalid/change") == value)

    wait_until(is_updated)
    return True


def is_healthy(lab: Lab, database: dict[str, str]) -> bool:
    """Return whether all members of an etcd are voters of the same etcd, and answer linearizable reads."""
    return bool(call_module("database_members_info", {"contexts": make_contexts(lab), **database})["healthy"])


def can_read(lab: Lab, context: str, pod: str, namespace: str) -> bool:
    """Return whether an etcd member answers a linearizable read within 10 seconds.

    After a network fault, TCP needs some time to reconnect.
    """
    try:
        run_in_member(lab, context, pod, "etcdctl", "--command-timeout=10s", "get", "nothing", namespace=namespace)
    except AssertionError:
        return False
    return True


def get_phase(lab: Lab, database: dict[str, str]) -> str:
    """Return the phase in the status of a database's Cluster, or "" if it has none yet."""
    status = get_object(lab, "apps.kubeblocks.io/v1/clusters", database["name"], database["namespace"]).get(
        "status", {}
    )
    return str(status.get("phase", ""))


def count_ready_members(lab: Lab, database: dict[str, str]) -> int:
    """Return the number of ready members that the status of an etcd's InstanceSet reports."""
    name = f"{database['name']}-etcd"
    status = get_object(lab, "workloads.kubeblocks.io/v1/instancesets", name, database["namespace"]).get("status", {})
    return int(status.get("readyReplicas", 0))


def get_disabled_arguments(lab: Lab) -> dict[str, list[str]]:
    """Return the values of the arguments that disable contexts, for each Deployment of the operator by name."""
    path = f"/apis/apps/v1/namespaces/{OPERATOR_NAMESPACE}/deployments"
    deployments = Api(lab.node("control"), timeout=60).get(path)["items"]
    return {body["metadata"]["name"]: find_disabled_arguments(body) for body in deployments}


def have_marks(lab: Lab, *contexts: str) -> bool:
    """Return whether both Deployments of the operator disable exactly these contexts, in this order."""
    expected = [",".join(contexts)] if contexts else []
    return get_disabled_arguments(lab) == dict.fromkeys(OPERATOR_DEPLOYMENTS, expected)


def find_disabled_arguments(deployment: dict[str, Any]) -> list[str]:
    """Return the values of a Deployment's arguments that disable contexts, each a list with commas.

    Other arguments name all contexts, so a search for the name of a context would not be enough.
    """
    return [word.partition("disabled=")[2] for word in get_arguments(deployment) if "disabled=" in word]


def get_arguments(deployment: dict[str, Any]) -> list[str]:
    """Return the arguments of the first container of a Deployment."""
    arguments: list[str] = deployment["spec"]["template"]["spec"]["containers"][0].get("args", [])
    return arguments


def get_marks(lab: Lab) -> dict[str, Any]:
    """Return the record of marks, with an entry for each marked context.

    The result is empty if the record of marks does not exist, as before the first mark.
    """
    path = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/configmaps/{MARKS}"
    record = Api(lab.node("control"), timeout=60).get(path)
    marks: dict[str, Any] = json.loads(record["data"]["marks"]) if record else {}
    return marks


def delete_operator_pods(lab: Lab) -> None:
    """Delete the Pods of the operator, without waiting for their end or for new ones."""
    words = ("delete", "pods", "-n", OPERATOR_NAMESPACE, "-l", "app.kubernetes.io/instance=kubeblocks")
    kubectl(lab, "control", *words, "--grace-period=1", "--wait=false")


def run_helm(lab: Lab, *words: str, context: str = "control", namespace: str = OPERATOR_NAMESPACE) -> str:
    """Run helm directly, without the collection, and return its output or fail."""
    connection = ["--kubeconfig", str(lab.kubeconfig), "--kube-context", context, "-n", namespace]
    command = [str(tools() / "helm"), *connection, *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def delete_policy(lab: Lab) -> None:
    """Delete the admission policy of marks and its binding, if they exist.

    The policy applies to all namespaces, so other tests could not create Clusters while it exists.
    """
    for kind in ("validatingadmissionpolicybinding", "validatingadmissionpolicy"):
        kubectl(lab, "control", "delete", kind, POLICY_NAME, "--ignore-not-found")


def upgrade_manually(lab: Lab, marked: str) -> None:
    """Upgrade the operator with helm, without the collection, so that it disables the contexts in ``marked``."""
    words = ("upgrade", "kubeblocks", str(CHARTS / "kubeblocks"), "--reuse-values", "--no-hooks")
    run_helm(lab, *words, "--set-string", f"multiCluster.contextsDisabled={marked}")


@contextmanager
def mark_in_operator(lab: Lab, context: str) -> Iterator[None]:
    """Disable a context in the arguments of the operator's Deployment until the block ends.

    The Deployment is paused meanwhile, so the operator does not restart.
    """
    deployment = json.loads(kubectl(lab, "control", "get", *_OPERATOR, "-o", "json"))
    arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"]
    path = "/spec/template/spec/containers/0/args"
    others = [argument for argument in arguments if not argument.startswith("--multi-cluster-contexts-disabled=")]
    disabled = [*others, f"--multi-cluster-contexts-disabled={context}"]
    pause = {"op": "add", "path": "/spec/paused", "value": True}
    patch = [pause, {"op": "replace", "path": path, "value": disabled}]
    kubectl(lab, "control", "patch", *_OPERATOR, "--type=json", "-p", json.dumps(patch))
    try:
        yield
    finally:
        restore = [{"op": "replace", "path": path, "value": arguments}, {"op": "remove", "path": "/spec/paused"}]
        kubectl(lab, "control", "patch", *_OPERATOR, "--type=json", "-p", json.dumps(restore))


def get_release_marks(lab: Lab) -> list[str]:
    """Return the contexts that the values of the operator's Helm release disable."""
    values = json.loads(run_helm(lab, "get", "values", "kubeblocks", "-o", "json"))
    return [name for name in values["multiCluster"].get("contextsDisabled", "").split(",") if name]


def get_refusals(result: PlaybookResult) -> set[str]:
    """Return the ids of the refusals of failover or failback in the output of a playbook."""
    return set(re.findall(r"\[((?:failover|failback)\.[a-z_]+)\]", result.output))


def is_uncertain(result: PlaybookResult) -> bool:
    """Return whether a late response of a busy machine may have changed the result of a playbook.

    A late response can change the verdict of a context, or the number of healthy voters. In a successful run, only the
    last verdict of each context counts.
    """
    rows = re.findall(r"^(\S+) +([A-Z_]+)  ", result.output, re.M)
    verdicts = {verdict for _context, verdict in (rows if result.code else dict(rows).items())}
    late = re.search(
        r"\[(reach\.control_plane|probe\.failed)\]|(does not respond|its members do not): timeout", result.output
    )
    has_doubt = late or get_refusals(result) == {QUORUM_LOST}
    return bool(verdicts & {"UNKNOWN", "OBSERVER_ISOLATED"} or (result.code and has_doubt))


def retry_while_uncertain(run: Callable[[], PlaybookResult]) -> PlaybookResult:
    """Repeat a playbook until no late response can have changed its result, and return that result.

    The result may be a failure. Fails if the result is still uncertain after ten minutes.
    """
    result = retry(run, lambda result: not is_uncertain(result))
    assert not is_uncertain(result), result.output
    return result


def retry_until_output(run: Callable[[], PlaybookResult], text: str) -> PlaybookResult:
    """Repeat a playbook until its output has this text, and return that result.

    Line breaks in the output do not count. Fails if the text has not appeared after ten minutes.
    """
    result = retry(run, lambda result: text in result.joined_output)
    assert text in result.joined_output, result.output
    return result


def is_too_early(result: PlaybookResult) -> bool:
    """Return whether the output of failback suggests that a later run may succeed.

    That is so if the cluster has not been healthy for long enough, if a member could not be read or does not follow a
    primary yet, or if a response was late.
    """
    refusals = get_refusals(result)
    late = re.search("no answer within|no output for|timeout after|does not (answer|respond yet)", result.output)
    return bool(
        late or "does not follow a primary" in result.output or (refusals and refusals <= {NOT_ALIVE, MEMBER_PROBLEM})
    )


def retry_until_unmarked(failback: Callable[[], PlaybookResult]) -> None:
    """Repeat failback while it fails for being too early, and fail unless it succeeds in the end."""
    result = retry(failback, lambda result: result.code == 0 or not is_too_early(result))
    assert result.code == 0, result.output


def get_leader(lab: Lab, database: dict[str, str] = ETCD) -> dict[str, Any]:
    """Wait until exactly one member leads, and return its entry in the result of database_members_info."""

    def list_leaders() -> list[dict[str, Any]]:
        members = call_module("database_members_info", {"contexts": make_contexts(lab), **database})["members"]
        return [member for member in members if member["member_id"] and member["member_id"] == member["leader_id"]]

    (leader,) = wait_for(list_leaders, lambda leaders: len(leaders) == 1)
    return leader
