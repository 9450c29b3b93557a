"""Collect CRDs from the Go modules whose programs the lab compiles."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from lab.build.programs import ALL, Module, find_sources, sources_key
from lab.build.store import Log, build_once, build_path, content_key


@dataclass(frozen=True)
class Crds:
    """Describe the CRDs in one folder of a Go module, and collect them in one file in the cache."""

    name: str
    module: Module  # the lab's module whose go.mod pins the version of ``source``
    source: str  # the import path of the Go module that has the CRDs
    folder: str  # the folder of the CRDs in that Go module

    @property
    def file(self) -> Path:
        """Return the path of the YAML file in which ``lab build`` collects all these CRDs."""
        return build_path("crds", self.name, self._key()) / "crds.yaml"

    def read(self) -> list[dict[str, Any]]:
        """Return the CRDs as Kubernetes objects, from the file that ``build`` has written."""
        return list(yaml.load_all(self.file.read_text(), Loader=yaml.CSafeLoader))

    def build(self, log: Log) -> None:
        """Download the Go module and write all its CRDs into one file, unless the cache has that file."""

        def make(folder: Path) -> None:
            sources = find_sources(self.module, self.source) / self.folder
            texts = [path.read_text() for path in sorted(sources.glob("*_*.yaml"))]
            (folder / "crds.yaml").write_text("".join(f"---\n{text.removeprefix('---').strip()}\n" for text in texts))

        build_once("crds", self.name, self._key(), make, log)

    def _key(self) -> str:
        return content_key([sources_key(self.module), repr(self)])


KUBEBLOCKS = Crds("kubeblocks", ALL["kubeblocks"], "github.com/apecloud/kubeblocks", "config/crd/bases")
# The lab itself installs the CRDs of volume snapshots, because most real clusters have them.
SNAPSHOTS = Crds(
    "snapshots", ALL["kubeblocks"], "github.com/kubernetes-csi/external-snapshotter/client/v6", "config/crd"
)
METALLB = Crds("metallb", ALL["metallb"], "go.universe.tf/metallb", "config/crd/bases")
