"""Provide the programs of each version of Kubernetes, from conda-forge or else by compiling them."""

import re
from functools import cache
from pathlib import Path

from lab.build import packages, programs
from lab.build.programs import MODULES, Module
from lab.build.store import Log
from lab.settings import LabError

_NAMES = ("kube-apiserver", "kube-controller-manager", "kube-proxy", "kube-scheduler", "kubelet")
_VERSION_PACKAGE = "k8s.io/component-base/version"


def versions() -> list[str]:
    """Return the minor versions of Kubernetes that the lab can run, such as ``1.30``, in sorted order."""
    return sorted({*packages.KUBERNETES_RELEASES, *_compiled()})


def release(minor: str) -> str:
    """Return the patch release that the lab uses for a minor version of Kubernetes, such as 1.30.3 for 1.30."""
    return packages.KUBERNETES_RELEASES.get(minor) or _compiled()[minor][0]


def prepare(minor: str, log: Log) -> None:
    """Install or compile the programs of this minor version of Kubernetes, unless the cache has them.

    Raises LabError if the lab does not have this version, or if the build fails.
    """
    if minor in packages.KUBERNETES_RELEASES:
        packages.kubernetes(minor).install(log)
    else:
        programs.build(_module(minor), log)


def program(minor: str, name: str) -> Path:
    """Return the path of a program of this minor version of Kubernetes, such as ``kubelet``.

    Raises LabError if the program has not been installed or compiled yet.
    """
    is_package = minor in packages.KUBERNETES_RELEASES
    folder = packages.kubernetes(minor).programs if is_package else programs.programs_folder(_module(minor))
    if not (folder / name).exists():
        raise LabError(f"{name} {minor} is not there yet: run lab build --kubernetes {minor}")
    return folder / name


@cache
def _compiled() -> dict[str, tuple[str, str]]:
    """Return, for each minor version that is compiled, its release and its ``go.mod`` file's name without suffix."""
    releases = {}
    for path in (MODULES / "kubernetes").glob("*.mod"):
        match = re.search(r"^(?:require |\t)k8s\.io/kubernetes v((\d+\.\d+)\.\d+)$", path.read_text(), re.M)
        if match is None:
            raise LabError(f"{path} does not require k8s.io/kubernetes: write it again with pin.sh")
        releases[match[2]] = match[1], path.stem
    return releases


def _module(minor: str) -> Module:
    if minor not in _compiled():
        raise LabError(f"there is no Kubernetes {minor} for the lab: use {' or '.join(versions())}")
    version, file = _compiled()[minor]
    major_number, minor_number = minor.split(".")
    return Module(
        f"kubernetes-{minor}",
        dict.fromkeys(_NAMES, "."),
        320,
        folder="kubernetes",
        versions=file,
        variables={
            f"{_VERSION_PACKAGE}.gitVersion": f"v{version}",
            f"{_VERSION_PACKAGE}.gitMajor": major_number,
            f"{_VERSION_PACKAGE}.gitMinor": minor_number,
        },
    )
