"""Build KubeBlocks 0.9.0 and the etcd of its addon, for the labs that ask for this version."""

import shutil
from pathlib import Path

from lab.build.crds import Crds
from lab.build.debian import BASH, Files, busybox
from lab.build.oci import NOBODY, Image, archive_path, build_image
from lab.build.packages import list_kubectl_files
from lab.build.programs import ETCD_356, KUBEBLOCKS_09, Module, build, programs_folder
from lab.build.store import Log, build_once, build_path, content_key
from lab.settings import KUBEBLOCKS_VERSION
from lab.settings import OLDER_KUBEBLOCKS as VERSION

_CHARTS = Path(__file__).parent.parent / "charts"
ETCD_CHART = _CHARTS / "etcd-0.9"
CRDS = Crds("kubeblocks09", KUBEBLOCKS_09, "github.com/apecloud/kubeblocks", "config/crd/bases")


def _list_programs(module: Module, folder: str, *names: str) -> Files:
    return {f"{folder}{name}": programs_folder(module) / name for name in names}


def _list_tools() -> Files:
    """Return the files of the tools image of KubeBlocks 0.9.0.

    KubeBlocks copies curl from this image into each Pod. etcd does not use it, so it is only a symbolic link to
    ``false``.
    """
    lorry = _list_programs(KUBEBLOCKS_09, "bin/", "lorry")
    return {**busybox(), **list_kubectl_files(), **lorry, "bin/bash": BASH, "bin/curl": "false"}


def _make_operator_image(name: str, program: str) -> Image:
    return Image(
        f"apecloud/{name}:{VERSION}", lambda: _list_programs(KUBEBLOCKS_09, "", program), NOBODY, (f"/{program}",)
    )


IMAGES = (
    _make_operator_image("kubeblocks", "manager"),
    _make_operator_image("kubeblocks-dataprotection", "dataprotection"),
    Image(f"apecloud/kubeblocks-tools:{VERSION}", _list_tools, NOBODY, folders=("tmp", "config/lorry/components")),
    Image(f"apecloud/kubeblocks-datascript:{VERSION}", busybox, NOBODY),
    # No chart value changes the registry of the next two images. The public image of this etcd is made from Debian, so
    # it has Bash.
    Image(
        "coreos/etcd:v3.5.6",
        lambda: {**busybox(), "bin/bash": BASH, **_list_programs(ETCD_356, "usr/local/bin/", *ETCD_356.programs)},
        registry="quay.io",
    ),
    Image(
        "msoap/shell2http:1.16.0",
        lambda: {**busybox(), **_list_programs(KUBEBLOCKS_09, "app/", "shell2http")},
        registry="docker.io",
    ),
)


def list_archives() -> list[Path]:
    """Return the paths of the archives that ``build_all`` creates for the images of KubeBlocks 0.9.0."""
    return [archive_path(image) for image in IMAGES]


def get_chart() -> Path:
    """Return the folder in which ``build_all`` creates the operator's Helm chart for KubeBlocks 0.9.0.

    It is the chart of the default version with another version number, by which its templates know what differs.
    """
    return build_path("charts", "kubeblocks09", _make_key())


def build_all(log: Log) -> None:
    """Build the programs, CRDs, Helm chart and images of KubeBlocks 0.9.0, unless the cache has them."""

    def make_chart(folder: Path) -> None:
        shutil.copytree(_CHARTS / "kubeblocks", folder, dirs_exist_ok=True)
        (folder / "Chart.yaml").write_text((folder / "Chart.yaml").read_text().replace(KUBEBLOCKS_VERSION, VERSION))

    for module in (KUBEBLOCKS_09, ETCD_356):
        build(module, log)
    CRDS.build(log)
    build_once("charts", "kubeblocks09", _make_key(), make_chart, log)
    for image in IMAGES:
        build_image(image, log)


def _make_key() -> str:
    return content_key([VERSION, *sorted(path for path in (_CHARTS / "kubeblocks").rglob("*") if path.is_file())])
