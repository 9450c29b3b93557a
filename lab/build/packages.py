"""Programs that conda-forge has: those of Kubernetes, its DNS server, kubectl and helm. Nobody needs conda for them."""

from __future__ import annotations

import asyncio
import sys
from dataclasses import dataclass
from pathlib import Path

import rattler

from lab.build.debian import Files, libraries
from lab.build.store import Log, build_once, build_path, content_key
from lab.settings import KUBERNETES, LabError

# Minor version of Kubernetes → the newest release there.
KUBERNETES_RELEASES = {"1.30": "1.30.3", "1.31": "1.31.4", "1.32": "1.32.3", "1.33": "1.33.4", "1.34": "1.34.3"}
_HELM_RELEASES = {3: "3.19.0", 4: "4.2.0"}
# The collection kubernetes.core that is installed for Python 3.11 does not support Helm 4.
HELM = 3 if sys.version_info < (3, 12) else 4
_KUBECTL = f"kubernetes-client =={KUBERNETES_RELEASES[KUBERNETES]}"


@dataclass(frozen=True)
class Packages:
    """Packages that are installed together in a folder. ``specs``: names and versions, as conda writes them.
    ``prefix``: where an image will have this folder."""

    name: str
    specs: tuple[str, ...]
    prefix: str = ""

    @property
    def programs(self) -> Path:
        """The folder with the programs, created by ``lab build``."""
        return build_path("packages", self.name, content_key(self.specs)) / "bin"

    def install(self, log: Log) -> None:
        build_once("packages", self.name, content_key(self.specs), self._install, log)

    def _install(self, folder: Path) -> None:
        async def install() -> None:
            system = rattler.VirtualPackage.detect()
            records = await rattler.solve(["conda-forge"], list(self.specs), virtual_packages=system)
            # Python contains the path of its folder, which is renamed afterwards.
            prefix = Path(self.prefix or self.programs.parent)
            await rattler.install(records, folder, alternative_target_prefix=prefix, show_progress=False)

        try:
            asyncio.run(install())
        except Exception as error:  # rattler's errors have no common class
            raise LabError(f"cannot install {', '.join(self.specs)} from conda-forge: {error}") from error


DNS = Packages("dns", ("coredns ==1.8.4",))
KUBECTL = Packages("kubectl", (_KUBECTL,))


def kubernetes(minor: str) -> Packages:
    release = KUBERNETES_RELEASES[minor]
    return Packages(f"kubernetes-{minor}", (f"kubernetes-server =={release}", f"kubernetes-node =={release}"))


def clients(helm: int = HELM) -> Packages:
    """kubectl and this major version of helm."""
    return Packages(f"helm{helm}", (f"kubernetes-helm =={_HELM_RELEASES[helm]}", _KUBECTL))


def tools() -> Path:
    """The folder with ``kubectl`` and ``helm``, created by ``lab build``."""
    return clients().programs


def list_kubectl_files() -> Files:
    """For an image."""
    kubectl = KUBECTL.programs / "kubectl"
    return {**libraries(kubectl), "bin/kubectl": kubectl}
