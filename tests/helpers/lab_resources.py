"""List the resources of this machine that a lab uses, to find those that the lab does not release."""

from pathlib import Path

from lab.cluster import network
from lab.settings import STATE_ROOT
from lab.system import cgroup_hierarchies, run


def list_processes(folder: str) -> list[str]:
    """Return the sorted command lines of the processes that name this folder, except for those of pytest."""
    commands = []
    for process in Path("/proc").iterdir():
        try:
            command = (process / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
        except OSError:
            continue
        if folder in command and "pytest" not in command:
            commands.append(command)
    return sorted(commands)


def list_resources(name: str, number: int) -> dict[str, list[str]]:
    """Return the resources of this machine that have the name or the address range ``number`` of a lab.

    The keys are ``processes``, ``namespaces``, ``links`` (network interfaces), ``mounts``, ``cgroups``, ``folders`` and
    ``rules`` (of iptables). All lists are empty if the lab does not exist.
    """
    folder = f"{STATE_ROOT}/{name}"
    mounts = [line for line in Path("/proc/self/mountinfo").read_text().splitlines() if folder in line]
    cgroups = [str(path) for root in cgroup_hierarchies().values() for path in root.glob(f"kubeblocks-lab/{name}*")]
    rules = run(["iptables-save"], what="list packet rules").stdout.splitlines()
    return {
        "processes": list_processes(f"{folder}/"),
        "namespaces": sorted(namespace for namespace in network.namespaces() if namespace.startswith(f"kbl-{name}-")),
        "links": sorted(link for link in network.links() if link.split("-")[:2] == ["kbl", str(number)]),
        "mounts": mounts,
        "cgroups": cgroups,
        "folders": [folder] if Path(folder).exists() else [],
        "rules": [line for line in rules if f"kbl-{number}" in line],
    }


def list_all_resources() -> dict[str, set[str]]:
    """Return the resources of this machine that any lab could have created.

    The keys are ``namespaces`` (named network namespaces), ``links`` (network interfaces), ``mounts``, ``cgroups`` and
    ``network`` (the network namespaces of all processes).
    """
    return {
        "namespaces": network.namespaces(),
        "links": network.links(),
        "mounts": {line.split(" ", 4)[4] for line in Path("/proc/self/mountinfo").read_text().splitlines()},
        # Only the top level and the labs' cgroups count: other programs create cgroups below their own at any time.
        "cgroups": {
            str(path)
            for root in cgroup_hierarchies().values()
            for path in (*root.glob("*/cgroup.procs"), *root.glob("kubeblocks-lab/**/cgroup.procs"))
        },
        "network": _list_network_namespaces(),
    }


def find_new_resources(before: dict[str, set[str]]) -> dict[str, set[str]]:
    """Return the resources that are not in an earlier result of ``list_all_resources``, by kind.

    Kinds without new resources are omitted.
    """
    after = list_all_resources()
    return {kind: after[kind] - before[kind] for kind in after if after[kind] - before[kind]}


def _list_network_namespaces() -> set[str]:
    namespaces = set()
    for process in Path("/proc").iterdir():
        try:
            namespaces.add(str((process / "ns" / "net").readlink()))
        except OSError:
            continue
    return namespaces
