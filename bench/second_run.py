"""Compare a run of ``site`` that changes nothing with the shell script ``by_hand.sh``, on a lab with only etcd.

Run: make bench NAME=second_run
"""

import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from figures import RUNS, format_median, machine, warn_if_busy
from helpers.etcd_repairs import succeed
from helpers.labs import make_lab, running
from helpers.playbooks import ROOT, kubectl, make_command, make_environment
from lab.build import crds
from lab.inventory import CHARTS

LAB = make_lab()
DATA_PLANES = [node.name for node in LAB.nodes[1:]]
_CRD_PARTS = 4  # the script applies the CRDs from this many files in parallel
_NAMESPACES = ["namespace/kb-system", "namespace/etcd"]
_ACCESS = [f"{kind}/kubeblocks-operator" for kind in ("sa", "clusterrole", "clusterrolebinding", "role", "rolebinding")]


def run(command: list[str], folder: Path = ROOT) -> str:
    """Run a command with the lab's kubeconfig in this folder, and return its output.

    Exits if the command fails, or if its output is that of a playbook that has changed something.
    """
    environment = make_environment(KUBECONFIG=str(LAB.kubeconfig))
    result = subprocess.run(command, capture_output=True, text=True, check=False, cwd=folder, env=environment)
    if result.returncode or re.search("changed=[1-9]", result.stdout):
        sys.exit(f"bench: {command[0]} failed, or changed something:\n{result.stdout}{result.stderr}")
    return result.stdout


def measure(command: list[str], folder: Path = ROOT) -> tuple[float, float]:
    """Run a command, and return the seconds that it took and the processor seconds of it and its children."""
    before = os.times()
    run(command, folder)
    after = os.times()
    processor = after.children_user + after.children_system - before.children_user - before.children_system
    return after.elapsed - before.elapsed, processor


def save_objects(path: Path, context: str, namespace: str, *names: str) -> None:
    """Write the named Kubernetes objects of a cluster to a JSON file that ``kubectl apply`` accepts.

    The status and all metadata but the name and the namespace are left out.
    """
    listed = json.loads(kubectl(LAB, context, "get", "--namespace", namespace, "--output", "json", *names))
    for body in listed["items"]:
        body.pop("status", None)
        body["metadata"] = {key: value for key, value in body["metadata"].items() if key in ("namespace", "name")}
    path.write_text(json.dumps(listed))


def save_input(folder: Path) -> None:
    """Write the objects, CRDs and Helm values that ``site`` has installed into a folder, for ``by_hand.sh``.

    Each run of the script needs new files, because tokens are renewed.
    """
    save_objects(folder / "control.json", "control", "kb-system", *_NAMESPACES, "secret/kubeblocks-contexts")
    save_objects(folder / "cluster.json", "control", "etcd", "clusters.apps.kubeblocks.io")
    documents = crds.KUBEBLOCKS.file.read_text().split("\n---\n")
    for part in range(_CRD_PARTS):
        (folder / f"crds-{part}.yaml").write_text("\n---\n".join(documents[part::_CRD_PARTS]))
    for context in DATA_PLANES:
        names = (*_NAMESPACES, *_ACCESS, "clusterrole/kubeblocks-cluster-pod-role")
        save_objects(folder / f"{context}.json", context, "kb-system", *names)
    for release in ("kubeblocks", "kb-addon-etcd"):
        (folder / f"{release}.json").write_text(
            run(["helm", "get", "values", "-n", "kb-system", release, "-o", "json"])
        )


def measure_pair(name: str) -> tuple[float, ...]:
    """Run ``site`` and then the shell script, and print their times under this name.

    Returns the seconds and the processor seconds of ``site``, followed by the same two values for the script.
    """
    site = measure(make_command(LAB, "playbooks/site.yml", long_timeouts=False))
    with tempfile.TemporaryDirectory() as folder:
        save_input(Path(folder))
        command = ["bash", str(ROOT / "bench" / "by_hand.sh"), str(CHARTS), *DATA_PLANES]
        script = measure(command, Path(folder))
    time, processor = (
        f"{own:.1f} s / {other:.1f} s = {own / other:.2f}" for own, other in zip(site, script, strict=True)
    )
    print(f"{name}: site / script: time {time}, processor time {processor}", flush=True)
    return *site, *script


def main() -> None:
    """Install etcd on a new lab, and print the median times of a repeated ``site`` and of the shell script."""
    warn_if_busy()
    with running(LAB):
        succeed(LAB, "site")
        measure_pair("not counted")  # fills the caches
        print(machine())
        pairs = [measure_pair(f"pair {number + 1}") for number in range(RUNS)]
    for column, name in enumerate(("time", "processor time")):
        ratio = statistics.median(pair[column] / pair[column + 2] for pair in pairs)
        print(format_median(f"{name} of the script", [pair[column + 2] for pair in pairs]))
        print(format_median(f"{name} of site", [pair[column] for pair in pairs], f", median ratio {ratio:.2f}"))


if __name__ == "__main__":
    main()
