"""Parse the arguments of the command ``lab``, and run its subcommands."""

import argparse
import os
import sys
import sysconfig
import time
from collections.abc import Sequence
from pathlib import Path

from lab import faults, lifecycle, status
from lab.build import kubernetes
from lab.build.everything import build_everything, build_without_pods
from lab.build.packages import tools
from lab.build.store import Log
from lab.settings import (
    CILIUM,
    KUBEBLOCKS_VERSION,
    KUBEBLOCKS_VERSIONS,
    KUBERNETES,
    MAX_DATA_PLANES,
    NETWORKS,
    RANGE_VARIABLE,
    ROUTES,
    Lab,
    LabError,
    choose_name,
    load,
)


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one subcommand of ``lab``, and return its exit code.

    A LabError is printed as one message and gives the exit code 1. Ctrl-C gives 130. Without ``arguments``, those of
    the command line are used.
    """
    options = _parser().parse_args(arguments)
    started = time.monotonic()

    def log(text: str) -> None:
        sys.stderr.write(f"[{time.monotonic() - started:5.1f} s] {text}\n")

    try:
        return int(options.run(options, log) or 0)
    except LabError as error:
        sys.stderr.write(f"lab: {error}\n")
        return 1
    except KeyboardInterrupt:
        sys.stderr.write("lab: interrupted. Run lab up to continue, or lab down to delete the lab\n")
        return 130


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="lab", description="Real Kubernetes clusters on this machine.")
    parser.add_argument(
        "--name",
        default=choose_name(),
        help="name of the lab (default: $KUBEBLOCKS_LAB or lab)",
    )
    commands = parser.add_subparsers(required=True, metavar="COMMAND")

    command = commands.add_parser("build", help="install and compile programs, and build images (cached)")
    command.add_argument(
        "--network", choices=(ROUTES, CILIUM), default=ROUTES, help="also build what this network needs"
    )
    command.add_argument("--without-pods", action="store_true", help="only what make test needs: no operator")
    _add_build_options(command)
    command.set_defaults(run=_build)

    command = commands.add_parser("up", help="start the clusters; safe to repeat")
    _add_cluster_options(command)
    _add_build_options(command)
    command.set_defaults(run=_up)

    command = commands.add_parser("down", help="stop the clusters and delete all their data")
    command.set_defaults(run=lambda options, log: lifecycle.down(options.name, log) and 0)

    command = commands.add_parser("status", help="show clusters, nodes, processes and active faults")
    command.add_argument("--json", action="store_true", help="print JSON")
    command.set_defaults(run=lambda options, _log: status.print_status(_lab(options), as_json=options.json))

    command = commands.add_parser("fail", help="break one cluster, or disconnect the Ansible host")
    _add_fault_options(command)
    command.set_defaults(run=_fail)

    command = commands.add_parser("heal", help="remove the faults of one context, or all faults")
    command.add_argument("context", nargs="?", help="a context or observer (default: all)")
    command.set_defaults(run=_heal)

    command = commands.add_parser("env", help='print environment variables for this lab: eval "$(lab env)"')
    command.set_defaults(run=_environment)
    return parser


def _add_cluster_options(command: argparse.ArgumentParser) -> None:
    command.add_argument("--data-planes", type=int, default=3, metavar="N", help="number of data planes (default: 3)")
    command.add_argument(
        "--profile",
        choices=tuple(MAX_DATA_PLANES),
        default="pods",
        help="pods: complete clusters; api: without Pods; servers: API servers only",
    )
    command.add_argument(
        "--range",
        type=int,
        default=os.environ.get(RANGE_VARIABLE, "0"),
        metavar="R",
        help=f"address range, 0 to 7; each lab needs its own (default: ${RANGE_VARIABLE} or 0)",
    )
    command.add_argument(
        "--network",
        choices=NETWORKS,
        default=ROUTES,
        help="routes between the clusters; Cilium, which site.yml installs; or separate, for load balancers",
    )
    command.add_argument(
        "--shared-identity", action="store_true", help="use the same machine ID, boot ID and zone for all nodes"
    )


def _add_fault_options(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "context", help="a context of the lab, or observer: disconnect the Ansible host from all clusters"
    )
    command.add_argument("--how", choices=faults.KINDS, help="the fault; required unless the context is observer")
    command.add_argument(
        "--direction",
        choices=("in", "out"),
        default="",
        help="for asymmetric: the direction in which packets still pass",
    )


def _add_build_options(command: argparse.ArgumentParser) -> None:
    command.add_argument(
        "--demo", action="store_true", help="only what make demo needs: no MetalLB, and one version of etcd"
    )
    command.add_argument(
        "--kubernetes",
        choices=kubernetes.versions(),
        default=KUBERNETES,
        help=f"version of Kubernetes (default: {KUBERNETES})",
    )
    command.add_argument(
        "--kubeblocks",
        choices=KUBEBLOCKS_VERSIONS,
        default=KUBEBLOCKS_VERSION,
        help=f"version of KubeBlocks (default: {KUBEBLOCKS_VERSION})",
    )


def _lab(options: argparse.Namespace) -> Lab:
    lab = load(options.name)
    if lab is None:
        raise LabError(f"there is no lab {options.name!r}: run lab --name {options.name} up")
    return lab


def _build(options: argparse.Namespace, log: Log) -> int:
    if options.without_pods:
        build_without_pods(log, options.kubernetes)
    else:
        build_everything(log, options.network, options.kubernetes, options.kubeblocks, for_demo=options.demo)
    return 0


def _up(options: argparse.Namespace, log: Log) -> None:
    own_identity = not options.shared_identity
    lab = Lab(
        options.name,
        options.range,
        options.data_planes,
        options.profile,
        own_identity,
        options.network,
        options.kubernetes,
        options.kubeblocks,
    )
    lifecycle.up(lab, log, for_demo=options.demo)
    log(f"inventory: {lab.inventory}")
    log(f"kubeconfig: {lab.kubeconfig}")


def _fail(options: argparse.Namespace, log: Log) -> None:
    lab = _lab(options)
    if (options.context == faults.OBSERVER) == bool(options.how):
        raise LabError("--how is required for a context, and not allowed for observer")
    fault = faults.Fault(options.context, options.how or faults.OBSERVER, options.direction)
    with lifecycle.locked(lab.name):
        if not faults.fail(lab, fault, log):
            log(f"{fault.context}: {fault.how} is already active")
    if fault.how == "slow":
        log(f"{fault.context}: round trip from the host: {_describe(status.ping_times(lab.node(fault.context)))}")


def _describe(times: tuple[float, float, float] | None) -> str:
    return "no answer" if times is None else "min {:.0f} ms, mean {:.0f} ms, max {:.0f} ms".format(*times)


def _heal(options: argparse.Namespace, log: Log) -> None:
    lab = _lab(options)
    with lifecycle.locked(lab.name):
        if not faults.heal(lab, options.context, log):
            log("there are no active faults")


def _environment(options: argparse.Namespace, _log: Log) -> None:
    lab = _lab(options)
    programs = Path(sys.executable).parent
    tree, packages = Path(__file__).parent.parent / ".cache" / "tree", sysconfig.get_path("purelib")
    variables = {
        "KUBECONFIG": lab.kubeconfig,
        "ANSIBLE_INVENTORY": lab.inventory,
        "ANSIBLE_COLLECTIONS_PATH": f"{tree}:{packages}",
        "PATH": f"{programs}:{tools()}:$PATH",
    }
    sys.stdout.write("".join(f"export {name}={value}\n" for name, value in variables.items()))
