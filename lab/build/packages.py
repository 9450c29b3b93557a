"""Install programs from conda-forge, such as those of Kubernetes, CoreDNS, kubectl and helm.

The machine does not need conda for this.
"""

import asyncio
from dataclasses import dataclass
from pathlib import Path

import rattler

from lab.build.debian import Files, libraries
from lab.build.store import Log, build_once, build_path, content_key
from lab.settings import KUBERNETES, LabError

# Minor version of Kubernetes → its newest release in conda-forge.
KUBERNETES_RELEASES = {"1.30": "1.30.3", "1.31": "1.31.4", "1.32": "1.32.3", "1.33": "1.33.4", "1.34": "1.34.3"}
_HELM_RELEASES = {3: "3.19.0", 4: "4.2.0"}
_KUBECTL = f"kubernetes-client =={KUBERNETES_RELEASES[KUBERNETES]}"


@dataclass(frozen=True)
class Packages:
    """Describe packages of conda-forge that are installed together in one folder of the cache."""

    name: str
    specs: tuple[str, ...]  # names and versions as conda writes them, such as "coredns ==1.8.4"
    prefix: str = ""  # the path that the folder will have in an image, if the packages are for an image

    @property
    def programs(self) -> Path:
        """Return the folder ``bin`` in the cache, in which ``install`` puts the programs of these packages."""
        return build_path("packages", self.name, content_key(self.specs)) / "bin"

    def install(self, log: Log) -> None:
        """Install the packages from conda-forge unless the cache has them, and raise LabError if that fails."""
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
    """Return the conda-forge packages with the servers and node programs of this minor version of Kubernetes."""
    release = KUBERNETES_RELEASES[minor]
    return Packages(f"kubernetes-{minor}", (f"kubernetes-server =={release}", f"kubernetes-node =={release}"))


def clients(helm: int = 4) -> Packages:
    """Return the conda-forge packages of kubectl and of this major version of helm."""
    return Packages(f"helm{helm}", (f"kubernetes-helm =={_HELM_RELEASES[helm]}", _KUBECTL))


def tools() -> Path:
    """Return the folder in which ``lab build`` installs ``kubectl`` and ``helm``."""
    return clients().programs


def list_kubectl_files() -> Files:
    """Return the files that put kubectl into an image as ``/bin/kubectl``, with its shared libraries."""
    kubectl = KUBECTL.programs / "kubectl"
    return {**libraries(kubectl), "bin/kubectl": kubectl}
