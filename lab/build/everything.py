"""Install and compile programs, create CRDs, charts and images, and unpack the images, for ``lab build``."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from lab.build import cilium, images, kubeblocks09, kubernetes, packages, postgresql, programs
from lab.build.charts import build_charts
from lab.build.crds import KUBEBLOCKS, SNAPSHOTS
from lab.build.oci import build_image
from lab.build.store import Log, reporting
from lab.build.unpacked import unpack
from lab.settings import CILIUM, KUBEBLOCKS_VERSION, KUBERNETES, OLDER_KUBEBLOCKS, ROUTES
from lab.system import install_packages, require_cgroups


def build_everything(
    log: Log,
    network: str = ROUTES,
    version: str = KUBERNETES,
    kubeblocks: str = KUBEBLOCKS_VERSION,
    *,
    for_demo: bool = False,
) -> None:
    """Build all that ``lab up`` needs for a lab with Pods, this network and these versions.

    ``version`` is the minor version of Kubernetes. ``for_demo`` leaves out what ``make demo`` does not use. Builds that
    are in the cache are not repeated. Missing Debian packages are installed on this machine. Raises LabError if a step
    fails.
    """
    _install_packages(log, network, version)
    with _installing_postgresql(log):
        programs.build_programs(network, log, for_demo=for_demo)
    with reporting(log, "creating container images", 20):
        if network == CILIUM:
            cilium.build_sources(log)
        for crds in (KUBEBLOCKS, SNAPSHOTS):
            crds.build(log)
        if not for_demo:
            build_charts(log)
        for image in images.for_network(network):
            build_image(image, log)
        unpack(network, log)
    if kubeblocks == OLDER_KUBEBLOCKS:
        kubeblocks09.build_all(log)


def build_without_pods(log: Log, version: str = KUBERNETES) -> None:
    """Build what labs without Pods need, and the members that tests run without Kubernetes.

    Neither runs an operator, so etcd is the only large program to compile. ``version`` is the minor version of
    Kubernetes. Raises LabError if a step fails.
    """
    _install_packages(log, ROUTES, version)
    with _installing_postgresql(log):
        for name in ("etcd", "node"):
            programs.build(programs.ALL[name], log)
        with reporting(log, "downloading the CRDs of KubeBlocks and MetalLB", 10):
            KUBEBLOCKS.build(log)
            build_charts(log)


@contextmanager
def _installing_postgresql(log: Log) -> Iterator[None]:
    """Install PostgreSQL and Patroni in a thread while the block runs, and wait for that at its end.

    The installation mostly waits for downloads, so it leaves the processors to a compiler in the block.
    """
    with ThreadPoolExecutor() as pool:
        installed = pool.submit(postgresql.install, log)
        yield
        with reporting(log, "installing PostgreSQL and Patroni", 30):
            installed.result()


def _install_packages(log: Log, network: str, version: str) -> None:
    require_cgroups()  # checked first, not after minutes of compiling
    with reporting(log, "installing Debian packages", 15):
        installed = install_packages(network)
    if installed:
        log(f"Debian packages installed: {', '.join(installed)}")
    with reporting(log, "installing packages of conda-forge", 10):
        for needed in (packages.DNS, packages.KUBECTL, packages.clients()):
            needed.install(log)
    kubernetes.prepare(version, log)
