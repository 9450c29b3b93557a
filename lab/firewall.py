"""Set the packet rules that cause the lab's network faults, in iptables chains of their own."""

from collections.abc import Iterable

from lab.cluster.network import UPLINK, namespaces
from lab.cluster.processes import DELAY_QUEUE
from lab.settings import API_PORT, Lab, Node
from lab.system import run

# Chain → the chain of the mangle table that jumps to it, and the packets for which it does.
_NODE_HOOKS = {
    "LAB-IN": ("PREROUTING", ("-i", UPLINK)),
    "LAB-OUT": ("POSTROUTING", ("-o", UPLINK)),
    "LAB-API": ("INPUT", ("!", "-i", "lo", "-p", "tcp", "--dport", str(API_PORT))),
}
Rules = dict[str, list[str]]


def node_rules(faults: Iterable[tuple[str, str]]) -> Rules:
    """Return the iptables rules that cause these faults on a node, by the name of their chain.

    Each fault is a pair of ``Fault.how`` and ``Fault.direction``. In a chain, the first matching rule wins.
    """
    rules: Rules = {"LAB-IN": [], "LAB-OUT": [], "LAB-API": []}
    for how, direction in sorted(faults):
        if how == "api":
            rules["LAB-API"].append("-j DROP")
        if how == "data":
            for chain in ("LAB-IN", "LAB-OUT"):
                rules[chain] += [
                    f"-p tcp -m tcp ! --dport {API_PORT} -m tcp ! --sport {API_PORT} -j DROP",
                    "! -p tcp -j DROP",
                ]
        if how == "partition" or (how == "asymmetric" and direction == "out"):
            rules["LAB-IN"].append("-j DROP")
        if how == "partition" or (how == "asymmetric" and direction == "in"):
            rules["LAB-OUT"].append("-j DROP")
        if how == "slow":
            for chain in ("LAB-IN", "LAB-OUT"):
                rules[chain].append(f"-j NFQUEUE --queue-num {DELAY_QUEUE} --queue-bypass")
    return rules


def set_node_rules(node: Node, rules: Rules) -> None:
    """Replace the lab's iptables rules in the node's network namespace, if that namespace exists."""
    if node.namespace in namespaces():
        _install(["ip", "netns", "exec", node.namespace], _NODE_HOOKS, rules, node.name)


def set_host_isolated(lab: Lab, isolated: bool) -> None:
    """Disconnect the Ansible host from the lab's bridge, or connect it again.

    The traffic between the nodes is not affected.
    """
    rules = {chain: ["-j DROP"] if isolated else [] for chain in _host_hooks(lab)}
    if isolated or _host_chains_exist(lab):
        _install([], _host_hooks(lab), rules, "the host")


def remove_host_rules(lab: Lab) -> None:
    """Delete this lab's iptables chains on the host, and the rules that jump to them."""
    if not _host_chains_exist(lab):
        return
    for chain, (hook, match) in _host_hooks(lab).items():
        for options in (["-D", hook, *match, "-j", chain], ["-F", chain], ["-X", chain]):
            run(["iptables", "-w", "-t", "mangle", *options], what=f"remove chain {chain}", check=False)


def _host_hooks(lab: Lab) -> dict[str, tuple[str, tuple[str, ...]]]:
    return {
        f"{lab.bridge}-in": ("INPUT", ("-i", lab.bridge)),
        f"{lab.bridge}-out": ("OUTPUT", ("-o", lab.bridge)),
    }


def _host_chains_exist(lab: Lab) -> bool:
    chain = next(iter(_host_hooks(lab)))
    result = run(["iptables", "-w", "-t", "mangle", "-S", chain], what="list packet rules", check=False)
    return result.returncode == 0


def _install(prefix: list[str], hooks: dict[str, tuple[str, tuple[str, ...]]], rules: Rules, where: str) -> None:
    """Replace the rules of the chains in one step, and then add the missing jumps to these chains."""
    lines = ["*mangle", *(f":{chain} - [0:0]" for chain in hooks)]
    lines += [f"-A {chain} {rule}" for chain, chain_rules in rules.items() for rule in chain_rules]
    text = "\n".join([*lines, "COMMIT", ""])
    run([*prefix, "iptables-restore", "-w", "--noflush"], what=f"set the packet rules of {where}", stdin=text)
    for chain, (hook, match) in hooks.items():
        jump = [hook, *match, "-j", chain]
        command = [*prefix, "iptables", "-w", "-t", "mangle"]
        if run([*command, "-C", *jump], what="check a packet rule", check=False).returncode != 0:
            run([*command, "-I", *jump], what=f"add a jump from {hook} to {chain} on {where}")
