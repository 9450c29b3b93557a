"""Test each supported combination of versions, and write the table in docs/reference/versions.md.

Each combination runs ``site``, a second ``site``, ``failover`` and ``failback``. Finished combinations are kept in
``rows.jsonl``, so a second run continues with the missing ones.

Run: make versions
"""

import datetime
import json
import platform
import re
import subprocess
import sys
import sysconfig
import time
from dataclasses import dataclass
from importlib.metadata import version
from pathlib import Path

from helpers.playbooks import BIN, ROOT, PlaybookResult, make_environment
from lab import faults, lifecycle
from lab.build import kubernetes
from lab.build.packages import clients
from lab.build.store import Log
from lab.settings import Lab, LabError, all_labs

PAGE, ROWS = ROOT / "docs" / "reference" / "versions.md", Path(__file__).parent / "rows.jsonl"
BEGIN, END = "<!-- rows: made by make versions -->", "<!-- end of rows -->"
VICTIM = "k8s-2"
# A deprecation warning that names one of these projects is not about this collection.
_OTHER_PROJECTS = ("kubernetes.core",)


@dataclass(frozen=True)
class Combination:
    """Name the versions of Helm and Kubernetes that are tested together."""

    helm: int  # the major version
    kubernetes: str


COMBINATIONS = (Combination(3, "1.30"), Combination(4, "1.34"), Combination(4, "1.35"), Combination(4, "1.37"))
Row = dict[str, str]


def main() -> int:
    """Test each combination whose exact versions have not passed yet, and update ``rows.jsonl`` and the table.

    Returns the exit code: 1 as soon as a combination fails, otherwise 0.
    """
    started = time.monotonic()

    def log(text: str) -> None:
        sys.stderr.write(f"[{time.monotonic() - started:4.0f} s] {text}\n")

    try:
        for combination in COMBINATIONS:
            versions = read_versions(combination)
            if any(versions.items() <= row.items() for row in read_rows()):
                log(f"Kubernetes {combination.kubernetes}: tested before with the same versions")
                continue
            log("testing " + ", ".join(f"{name} {number}" for name, number in versions.items()))
            run_playbooks(combination, log)
            row = {"date": str(datetime.date.today()), **versions}
            others = [each for each in read_rows() if not each["Kubernetes"].startswith(combination.kubernetes)]
            rows = sorted([*others, row], key=lambda known: [*map(int, known["Kubernetes"].split("."))])
            ROWS.write_text("".join(json.dumps(known) + "\n" for known in rows))
            update_page()
    except LabError as error:
        sys.stderr.write(f"versions: {error}\n")
        return 1
    update_page()
    return 0


def read_versions(combination: Combination) -> Row:
    """Return the exact versions of a combination, by the names of the table's columns.

    These are Python, ansible, ansible-core, kubernetes.core, the Python package kubernetes, Helm and Kubernetes. Helm
    is installed if it is missing.
    """
    packages_of_helm = clients(combination.helm)
    packages_of_helm.install(lambda _text: None)
    helm = subprocess.run(
        [packages_of_helm.programs / "helm", "version", "--short"], capture_output=True, text=True, check=True
    )
    library = Path(sysconfig.get_path("purelib"))
    manifest = json.loads((library / "ansible_collections/kubernetes/core/MANIFEST.json").read_text())
    return {
        "Python": platform.python_version(),
        "ansible": version("ansible"),
        "ansible-core": version("ansible-core"),
        "kubernetes.core": manifest["collection_info"]["version"],
        "kubernetes": version("kubernetes"),
        "Helm": helm.stdout.strip().removeprefix("v").partition("+")[0],
        "Kubernetes": kubernetes.release(combination.kubernetes),
    }


def run_playbooks(combination: Combination, log: Log) -> None:
    """Run ``site`` twice, ``failover`` and ``failback`` on a new lab with this combination of versions.

    Raises LabError if a playbook fails or has deprecation warnings, if the second ``site`` changes something, or if
    ``failover`` or ``failback`` changes nothing. The lab is only deleted if all has passed.
    """
    number = min({*range(8)} - {other.range for other in all_labs() if other.name != "versions"})
    lab = Lab("versions", range=number, kubernetes=combination.kubernetes)
    lifecycle.down(lab.name, log)
    lifecycle.up(lab, log)

    def play(name: str) -> PlaybookResult:
        return run_playbook(lab, name, combination, log)

    play("site")
    changed = play("site").changed
    if any(changed.values()) or not changed:
        raise LabError(f"the second run of site changed something: {changed}")
    faults.fail(lab, faults.Fault(VICTIM, "partition"), log)
    if not play("failover").changed.get("control"):
        raise LabError(f"failover did not mark {VICTIM}")
    faults.heal(lab, None, log)
    if not play("failback").changed.get("control"):
        raise LabError(f"failback did not remove the mark of {VICTIM}")
    lifecycle.down(lab.name, log)


def run_playbook(lab: Lab, name: str, combination: Combination, log: Log) -> PlaybookResult:
    """Run the named playbook with the combination's Helm, and return its result.

    Raises LabError if the playbook fails or has deprecation warnings.
    """
    started = time.monotonic()
    variables = {"kubeblocks_helm_binary": str(clients(combination.helm).programs / "helm")}
    words = ["-i", str(lab.inventory), "-e", json.dumps(variables), str(ROOT / "playbooks" / f"{name}.yml")]
    command = [str(BIN / "ansible-playbook"), *words]
    done = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, env=make_environment(), check=False)
    result = PlaybookResult(done.returncode, done.stdout + done.stderr)
    log(f"{name}: exit code {result.code} after {time.monotonic() - started:.0f} s")
    if result.code:
        raise LabError(f"{name} failed with {combination}: {result.output[-6000:]}")
    if warnings := find_warnings(result.output):
        raise LabError(f"{name} has deprecation warnings with {combination}: {' '.join(warnings)}")
    return result


def find_warnings(output: str) -> list[str]:
    """Return the deprecation warnings in the output of a playbook, except those that name another project.

    A warning ends with an empty line, the next message or the next task.
    """
    warnings = re.findall(r"^\[DEPRECATION WARNING\]:.*?(?=^\s*$|^\[|^\w+ \[|\Z)", output, re.M | re.S)
    return [text for text in warnings if not any(name in text for name in _OTHER_PROJECTS)]


def read_rows() -> list[Row]:
    """Return the combinations that have passed, from ``rows.jsonl``, each with its versions and its date."""
    return [json.loads(line) for line in ROWS.read_text().splitlines()] if ROWS.exists() else []


def update_page() -> None:
    """Rewrite the table in docs/reference/versions.md from the combinations that have passed."""
    before, rest = PAGE.read_text().split(BEGIN)
    PAGE.write_text(f"{before}{BEGIN}\n\n{format_table(read_rows())}\n\n{END}{rest.split(END)[1]}")


def format_table(rows: list[Row]) -> str:
    """Return a Markdown table with the versions and the date of each combination that has passed."""
    if not rows:
        return "Nothing was tested yet."
    names = [name for name in rows[0] if name != "date"]
    lines = [[*names, "tested on"], ["---"] * (len(names) + 1)]
    lines += [[*(row[name] for name in names), row["date"]] for row in rows]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


if __name__ == "__main__":
    sys.exit(main())
