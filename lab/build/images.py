"""Define the container images of the lab and their files."""

from pathlib import Path

from lab.build import cilium, postgresql
from lab.build.debian import BASH, busybox, python
from lab.build.oci import NOBODY, Image, archive_path
from lab.build.packages import list_kubectl_files
from lab.build.programs import (
    ETCD_VERSION,
    METALLB_VERSION,
    OLDER_ETCD_VERSION,
    has_only_demo,
    program,
)
from lab.settings import CILIUM, KUBEBLOCKS_VERSION, ROUTES


def _tools() -> dict[str, Path | str]:
    return {
        **busybox(),
        **list_kubectl_files(),
        "bin/bash": BASH,
        "bin/kbagent": program("kubeblocks", "kbagent"),
    }


def _etcd(module: str) -> dict[str, Path | str]:
    return {f"usr/local/bin/{name}": program(module, name) for name in ("etcd", "etcdctl", "etcdutl")}


# For the keepers, and for the connectivity test of the mesh: Debian's Python under the name of the default image.
PYTHON = Image("library/python:3.13.7-alpine", python, NOBODY)
ALL = (
    PYTHON,
    Image("lab/pause:1", lambda: {"node": program("node")}, NOBODY, ("/node", "pause")),
    Image("lab/busybox:1", busybox),
    Image(f"coreos/etcd:v{ETCD_VERSION}", lambda: _etcd("etcd")),
    Image("apecloud/bash-busybox:1.37.0-musl-curl", lambda: {**busybox(), "bin/bash": BASH}),
    Image(f"apecloud/kubeblocks-tools:{KUBEBLOCKS_VERSION}", _tools, NOBODY),
    Image(
        f"apecloud/kubeblocks:{KUBEBLOCKS_VERSION}",
        lambda: {"manager": program("kubeblocks", "manager")},
        NOBODY,
        ("/manager",),
    ),
    Image(
        f"apecloud/kubeblocks-dataprotection:{KUBEBLOCKS_VERSION}",
        lambda: {"dataprotection": program("kubeblocks", "dataprotection")},
        NOBODY,
        ("/dataprotection",),
    ),
    *postgresql.IMAGES,
)

_NOT_IN_DEMO = (
    Image(f"coreos/etcd:v{OLDER_ETCD_VERSION}", lambda: _etcd("etcd35")),
    Image(
        f"metallb/controller:v{METALLB_VERSION}",
        lambda: {"controller": program("metallb", "controller")},
        NOBODY,
        ("/controller",),
    ),
    Image(
        f"metallb/speaker:v{METALLB_VERSION}",
        lambda: {"speaker": program("metallb", "speaker")},
        entrypoint=("/speaker",),
    ),
)


def for_network(network: str) -> tuple[Image, ...]:
    """Return the images that the nodes of a lab with this network get.

    MetalLB and the older etcd are left out if only the programs of the demo have been compiled.
    """
    more = () if has_only_demo() else _NOT_IN_DEMO
    return (*ALL, *more, *(cilium.IMAGES if network == CILIUM else ()))


def archives(network: str = ROUTES) -> list[Path]:
    """Return the paths of the archives that ``lab build`` creates for the images of a lab with this network."""
    return [archive_path(image) for image in for_network(network)]
