"""CRDs, read from the Go modules whose programs the lab compiles."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from lab.build.programs import ALL, Module, find_sources, sources_key
from lab.build.store import Log, build_once, build_path, content_key


@dataclass(frozen=True)
class Crds:
    """The CRDs in a folder of a Go module. ``module``: the one that pins its version."""

    name: str
    module: Module
    source: str
    folder: str

    @property
    def file(self) -> Path:
        """One file with all of them, created by ``lab build``."""
        return build_path("crds", self.name, self._key()) / "crds.yaml"

    def read(self) -> list[dict[str, Any]]:
        return list(yaml.load_all(self.file.read_text(), Loader=yaml.CSafeLoader))

    def build(self, log: Log) -> None:
        def make(folder: Path) -> None:
            sources = find_sources(self.module, self.source) / self.folder
            texts = [path.read_text() for path in sorted(sources.glob("*_*.yaml"))]
            (folder / "crds.yaml").write_text("".join(f"---\n{text.removeprefix('---').strip()}\n" for text in texts))

        build_once("crds", self.name, self._key(), make, log)

    def _key(self) -> str:
        return content_key([sources_key(self.module), repr(self)])


KUBEBLOCKS = Crds("kubeblocks", ALL["kubeblocks"], "github.com/apecloud/kubeblocks", "config/crd/bases")
# The lab installs them itself, as most real clusters have them.
SNAPSHOTS = Crds(
    "snapshots", ALL["kubeblocks"], "github.com/kubernetes-csi/external-snapshotter/client/v6", "config/crd"
)
METALLB = Crds("metallb", ALL["metallb"], "go.universe.tf/metallb", "config/crd/bases")
