"""Run playbooks and modules, and read the audit logs of the API servers."""

import json
import os
import re
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Any

import yaml

from lab.build.packages import tools
from lab.build.store import Log
from lab.cluster.processes import audit_log
from lab.settings import Lab

ROOT = Path(__file__).parents[2]
TREE = ROOT / ".cache" / "tree"
BIN = Path(sys.executable).parent
_ANSI = re.compile(r"\x1b\[[0-9;]*m")
USER = "lab-admin"
SITE = "playbooks/site.yml"
# For a machine that runs several labs at once, where responses may be slow.
LONG_TIMEOUTS = {"preflight_deadline": 180, "endpoints_deadline": 20, "kubeblocks_wait_timeout": 420}
# Use this only while all clusters respond. On a busy machine, a cluster that deletes many Pods needs more than the
# default time for a request.
PATIENT: dict[str, Any] = {"kubeblocks_request_timeout": 60}


def make_environment(**extra: str) -> dict[str, str]:
    """Return the environment that ``make`` gives to Ansible, with the lab's helm and kubectl on the PATH.

    ``extra`` has further environment variables.
    """
    import sysconfig

    path = f"{BIN}:{tools()}:{os.environ['PATH']}"
    collections = f"{TREE}:{sysconfig.get_path('purelib')}"
    return {
        **os.environ,
        "PATH": path,
        "ANSIBLE_COLLECTIONS_PATH": collections,
        "ANSIBLE_CONFIG": str(ROOT / "ansible.cfg"),
        "ANSIBLE_NOCOLOR": "1",
        **extra,
    }


@dataclass(frozen=True)
class PlaybookResult:
    """Hold the exit code and the output of a playbook, with stderr after stdout."""

    code: int
    output: str

    def __str__(self) -> str:
        return f"exit code {self.code}:\n{self.output}"

    @property
    def changed(self) -> dict[str, int]:
        """Return the number of changed tasks for each host, from the recap in the output."""
        return {host: int(count) for host, count in re.findall(r"^(\S+)\s+: ok=.*?changed=(\d+)", self.output, re.M)}

    @property
    def joined_output(self) -> str:
        """Return the output on one line with single spaces, because Ansible wraps long lines."""
        return re.sub(r"\s+", " ", self.output)


def make_command(lab: Lab, *words: str, inventory: Path | None = None, long_timeouts: bool = True) -> list[str]:
    """Return the command line of ansible-playbook with these arguments, by default for the lab's inventory.

    The command sets ``LONG_TIMEOUTS`` for a busy machine. Turn ``long_timeouts`` off to measure durations.
    """
    first = ("-e", json.dumps(LONG_TIMEOUTS)) if long_timeouts else ()  # the last value of a variable counts
    return [str(BIN / "ansible-playbook"), "-i", str(inventory or lab.inventory), *first, *words]


def run_playbook(
    lab: Lab,
    *words: str,
    inventory: Path | None = None,
    long_timeouts: bool = True,
    timeout: float = 1800,
    **extra: str,
) -> PlaybookResult:
    """Run ansible-playbook with these arguments, and return its result, also if it failed.

    ``extra`` has further environment variables. Raises TimeoutExpired after ``timeout`` seconds. If the run or its test
    takes too long, this prints the output so far, which says what the playbook has waited for.
    """
    command = make_command(lab, *words, inventory=inventory, long_timeouts=long_timeouts)
    environment = make_environment(**extra)
    with TemporaryFile("w+") as stdout, TemporaryFile("w+") as stderr:
        try:
            done = subprocess.run(
                command, stdout=stdout, stderr=stderr, cwd=ROOT, env=environment, timeout=timeout, check=False
            )
        except BaseException:  # the exception with which pytest ends a test is no Exception
            print(_read_output(stdout, stderr))
            raise
        output = _read_output(stdout, stderr)
    # Ansible reserves some keys of a result, such as "finished", and converts their values with only this warning.
    assert "Value for result key" not in output, output
    # Ansible has either hidden a word that is no secret, or a secret that should not have reached the output.
    assert "$REDACTED$" not in output, output
    return PlaybookResult(done.returncode, output)


def _read_output(*files: IO[str]) -> str:
    for file in files:
        file.seek(0)
    return _ANSI.sub("", "".join(file.read() for file in files))


def run_module(lab: Lab, name: str, arguments: dict[str, Any], *, plugin: str, check: bool = False) -> dict[str, Any]:
    """Run one module of the collection as a task, and return its result, also if it fails.

    ``plugin`` says how the module runs: as an ``action`` plugin, as a ``module``, or ``direct``. ``direct`` is the same
    as ``action``, but without starting Ansible, which takes longer than most modules. ``check`` turns on check mode.
    """
    if plugin == "direct":
        return call_module(name, arguments, check=check)
    (result,) = run_modules(lab, [(name, arguments)], plugin=plugin, check=check)
    return result


def run_modules(
    lab: Lab, calls: Sequence[tuple[str, dict[str, Any]]], *, plugin: str | Sequence[str], check: bool = False
) -> list[dict[str, Any]]:
    """Run a playbook with a task for each module and its arguments, and return the results, also of failures.

    ``plugin`` is ``action`` or ``module``. It is either one value for all tasks, or a value for each task.
    """
    plugins = [plugin] * len(calls) if isinstance(plugin, str) else plugin
    tasks = [
        {f"kubeblocks.multicluster.{name}": arguments, "ignore_errors": True}
        | {"vars": {"kubeblocks_in_process": each == "action"}}
        for (name, arguments), each in zip(calls, plugins, strict=True)
    ]
    variables = {"ansible_python_interpreter": sys.executable}
    play = {"hosts": "localhost", "connection": "local", "gather_facts": False, "vars": variables, "tasks": tasks}
    done = subprocess.run(
        [str(BIN / "ansible-playbook"), "-i", "localhost,", "--diff", *(["--check"] if check else []), "/dev/stdin"],
        input=json.dumps([play]),
        capture_output=True,
        text=True,
        cwd=ROOT,
        env=make_environment(ANSIBLE_STDOUT_CALLBACK="ansible.builtin.json"),
        timeout=900,
        check=False,
    )
    try:
        # The messages of the modules come first, and may contain braces.
        begin = re.search(r"^\{$", done.stdout, re.M)
        printed = json.loads(done.stdout[begin.start() :] if begin else "")
    except ValueError as problem:
        raise AssertionError(f"no result: {done.stdout}\n{done.stderr}") from problem
    return [task["hosts"]["localhost"] for task in printed["plays"][0]["tasks"]]


def run_in_both_ways(lab: Lab, name: str, arguments: dict[str, Any]) -> list[dict[str, Any]]:
    """Run a module as an action plugin and then as a module, in one start of Ansible, and return both results."""
    return run_modules(lab, [(name, arguments)] * 2, plugin=("action", "module"))


def call_module(name: str, options: dict[str, Any], *, check: bool = False, log: Log = print) -> dict[str, Any]:
    """Run a module of the collection in this process, and return its result, also if it fails.

    The options are validated and get their defaults, as in Ansible. ``check`` turns on check mode, and ``log`` receives
    the module's messages.

    tests/stories/api/test_bodies.py runs all modules with Ansible, and compares the results.
    """
    # Imported here because the lab's own tests run without the collection.
    from ansible.module_utils.common.arg_spec import ArgumentSpecValidator

    from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import execute
    from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
    from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import (
        make_argument_spec,
        make_spec,
    )

    plugin = import_module(f"ansible_collections.kubeblocks.multicluster.plugins.action.{name}").ActionModule
    validation = ArgumentSpecValidator(make_argument_spec(plugin.SPEC)).validate(options)
    assert validation.error_messages == []
    call = Module(make_spec(plugin.SPEC, validation.validated_parameters), check, True, log)
    result: dict[str, Any] = json.loads(json.dumps(execute(plugin.RUN, call)))
    return result


def get_control_plane_uid(lab: Lab) -> str:
    """Return the identity of the control plane, which is the UID of its namespace ``kube-system``."""
    return kubectl(lab, "control", "get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}")


def kubectl(lab: Lab, context: str, *words: str, stdin: str | None = None) -> str:
    """Run kubectl with these arguments against one cluster of the lab, and return its standard output.

    Raises AssertionError if kubectl fails, and TimeoutExpired after 300 seconds.
    """
    done = subprocess.run(
        [str(tools() / "kubectl"), "--kubeconfig", str(lab.kubeconfig), "--context", context, *words],
        capture_output=True,
        text=True,
        input=stdin,
        timeout=300,
        check=False,
    )
    assert done.returncode == 0, f"kubectl {' '.join(words)}: {done.stderr}"
    return done.stdout


class AuditLog:
    """Read the requests that a user has made since this object was created, from the API servers' audit logs."""

    def __init__(self, lab: Lab, user: str = USER) -> None:
        self.lab = lab
        self.user = user
        self._start = {node.name: self._size(audit_log(node)) for node in lab.nodes}

    @staticmethod
    def _size(path: Path) -> int:
        """Return the bytes of the complete lines in a log, whose last line may still be incomplete."""
        if not path.exists():
            return 0
        with path.open("rb") as log:
            start = log.seek(max(0, path.stat().st_size - 100_000))  # longer than any line; the log has many megabytes
            return start + log.read().rfind(b"\n") + 1

    def events(self, context: str) -> list[dict[str, Any]]:
        """Return the user's audit events in this cluster since this object was created."""
        path = audit_log(self.lab.node(context))
        with path.open("rb") as log:
            log.seek(self._start[context])
            lines = log.read().split(b"\n")[:-1]
        events = [json.loads(line) for line in lines]
        return [event for event in events if event["user"]["username"] == self.user]

    def writes(self) -> dict[str, list[str]]:
        """Return the user's requests that write something, for each context, as ``VERB URI``.

        Access reviews, dry runs and exec do not count.
        """
        return {
            node.name: [
                f"{event['verb']} {event['requestURI']}" for event in self.events(node.name) if _persists(event)
            ]
            for node in self.lab.nodes
        }

    def count(self, context: str) -> Counter[str]:
        """Return how many requests of each verb the user has made in this cluster."""
        return Counter(event["verb"] for event in self.events(context))


def _persists(event: dict[str, Any]) -> bool:
    if event["verb"] not in ("create", "update", "patch", "delete", "deletecollection"):
        return False
    reference = event.get("objectRef", {})
    review = reference.get("resource", "").endswith("accessreviews")
    executes = reference.get("subresource") == "exec"
    return not (review or executes or "dryRun=All" in event["requestURI"])


def copy_inventory(lab: Lab, folder: Path, change: Callable[[dict[str, Any]], None]) -> Path:
    """Write a copy of the lab's inventory into this folder, and return the folder.

    ``change`` modifies the content of ``hosts.yml`` in place. ``group_vars`` is a symbolic link to that of the lab.
    """
    hosts = yaml.safe_load((lab.inventory / "hosts.yml").read_text())
    change(hosts)
    (folder / "hosts.yml").write_text(yaml.safe_dump(hosts, sort_keys=False))
    (folder / "group_vars").symlink_to(lab.inventory / "group_vars")
    return folder


def split_kubeconfig(
    lab: Lab, folder: Path, users: Mapping[str, dict[str, Any]] | None = None, user_name: str = "", **settings: str
) -> str:
    """Write a kubeconfig for each context into this folder, and return their paths, joined as in KUBECONFIG.

    ``users`` maps a context to its credentials, if they differ from the lab's. ``user_name`` is the name of the user in
    each file, by default the name of the context. ``settings`` are added to the entries of all clusters.
    """
    content = json.loads(lab.kubeconfig.read_text())
    paths = []
    for number, context in enumerate(content["contexts"]):
        name = context["name"]
        user = {"name": user_name or name, "user": (users or {}).get(name) or content["users"][number]["user"]}
        entry = {"name": name, "context": {"cluster": name, "user": user["name"]}}
        cluster = {"name": name, "cluster": {**content["clusters"][number]["cluster"], **settings}}
        path = folder / f"{name}.json"
        path.write_text(json.dumps({"contexts": [entry], "clusters": [cluster], "users": [user]}))
        paths.append(str(path))
    return ":".join(paths)


def write_kubeconfig(lab: Lab, node: str, context: str, path: Path, server: str = "") -> str:
    """Write a kubeconfig that has only the context of ``node``, renamed to ``context``, and return its path.

    ``server`` replaces the address of the API server.
    """
    config = json.loads(lab.kubeconfig.read_text())
    (entry,) = (entry for entry in config["contexts"] if entry["name"] == node)
    if server:
        (cluster,) = (cluster for cluster in config["clusters"] if cluster["name"] == entry["context"]["cluster"])
        cluster["cluster"]["server"] = server
    path.write_text(json.dumps({**config, "contexts": [{**entry, "name": context}], "current-context": context}))
    return str(path)


def make_contexts(
    lab: Lab, *, kubeconfigs: dict[str, str] | None = None, servers: dict[str, str] | None = None
) -> list[dict[str, Any]]:
    """Return the lab's contexts in the format of the filter ``contexts``, with the control plane first.

    ``kubeconfigs`` and ``servers`` map some contexts to another kubeconfig, or to a value for their field ``server``.
    """
    return [
        {
            "name": node.name,
            "context": node.name,
            "kubeconfig": (kubeconfigs or {}).get(node.name, str(lab.kubeconfig)),
            "plane": "control" if node.index == 0 else "data",
            **({"server": servers[node.name]} if servers and node.name in servers else {}),
        }
        for node in lab.nodes
    ]


def move_into_databases(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return these options of preflight_info with the options of a database moved into ``databases``.

    An option such as ``placement``, or its default, goes into each entry of ``databases`` that does not set it. By
    default, ``databases`` has one etcd.
    """
    defaults = {"engine": "etcd", "etcd": "", "placement": [], "replicas": 3, "resources": {}, "storage_class": ""}
    defaults |= {"peer_exposure": "mesh", "peer_clouds": [], "peer_scope": "internal", "peer_annotations": {}}
    defaults |= {"tls": False}
    shared = {name: options.get(name, value) for name, value in defaults.items()}
    databases = [shared | each for each in options.get("databases", [{"namespace": "etcd", "name": "etcd"}])]
    return {name: value for name, value in options.items() if name not in defaults} | {"databases": databases}


def make_preflight_options(contexts: list[dict[str, Any]], **changed: Any) -> dict[str, Any]:
    """Return the options of the module preflight_info as its role sets them, but without charts.

    ``changed`` overrides options. Those of a database are moved as ``move_into_databases`` describes.
    """
    return {
        "contexts": contexts,
        "operator_namespace": "kb-system",
        "operator_release": "kubeblocks",
        "secret": "kubeblocks-contexts",
        "kubeblocks_version": "1.0.2",
        "experimental": False,
        "operator_values": {},
        "pull_secrets": [],
        "tolerations": [],
        "node_selector": {},
        "priority_class": "",
        "pod_labels": {},
        "pod_annotations": {},
        "manage_access": True,
        "service_account": "kubeblocks-operator",
        "helm_binary": str(tools() / "helm"),
        "crds": "",
        "charts": [],
        "load_balancer_namespace": "metallb-system",
        "load_balancer_class": "",
        "mesh_certificates": "managed",
        "take_over": False,
        "accept": [],
        "in_cluster": "never",
        "probe_image": "",
        "round_trip_image": "",
        "request_timeout": 30.0,
        "deadline": 120.0,
        **move_into_databases(changed),
    }
