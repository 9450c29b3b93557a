"""Compile the Go programs of the lab, and define their modules, versions, build options and paths."""

import json
import os
import re
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from lab.build.store import Log, build_once, build_path, content_key, reporting
from lab.settings import CILIUM, LabError
from lab.system import run

MODULES = Path(__file__).parent.parent / "go"
ETCD_VERSION = "3.6.5"
OLDER_ETCD_VERSION = "3.5.15"  # of the previous minor version, which the public addon also offers
METALLB_VERSION = "0.16.2"
CILIUM_VERSION = "1.20.5"

_ETCD = {
    "etcd": "go.etcd.io/etcd/server/v3",
    "etcdctl": "go.etcd.io/etcd/etcdctl/v3",
    "etcdutl": "go.etcd.io/etcd/etcdutl/v3",
}


@dataclass(frozen=True)
class Module:
    """Describe Go programs that are compiled together, with the versions in one ``go.mod`` below ``lab/go``."""

    name: str
    programs: dict[str, str]  # name of a program → its Go package
    seconds: int = field(repr=False)  # the usual time of the build on two idle cores
    folder: str = ""  # the folder of the go.mod, if that differs from ``name``
    versions: str = "go"  # the file name of the go.mod without its suffix
    variables: dict[str, str] = field(default_factory=dict)  # Go variables that the linker sets
    tags: tuple[str, ...] = ()
    network: str = field(default="", repr=False)  # if set, the module is only built for labs with this network
    in_demo: bool = field(default=True, repr=False)  # whether ``make demo`` uses the module

    @property
    def path(self) -> Path:
        """Return the folder below ``lab/go`` that has the ``go.mod`` of this module."""
        return MODULES / (self.folder or self.name)


# The provisioner of volumes is built with KubeBlocks' libraries, because Go compiles each version of a library again.
_KUBEBLOCKS = {
    **{name: f"github.com/apecloud/kubeblocks/cmd/{name}" for name in ("manager", "dataprotection", "kbagent")},
    "local-path-provisioner": "github.com/rancher/local-path-provisioner",
}
_CILIUM = {
    "cilium-agent": "github.com/cilium/cilium/daemon",
    "cilium-dbg": "github.com/cilium/cilium/cilium-dbg",
    "cilium-health": "github.com/cilium/cilium/cilium-health",
    "cilium-health-responder": "github.com/cilium/cilium/cilium-health/responder",
    "cilium-cni": "github.com/cilium/cilium/plugins/cilium-cni",
    "cilium-operator-generic": "github.com/cilium/cilium/operator",
    "clustermesh-apiserver": "github.com/cilium/cilium/clustermesh-apiserver",
}
_MODULES = (
    Module("kubeblocks", _KUBEBLOCKS, 140),
    Module("etcd", _ETCD, 30),
    Module("node", {"node": "."}, 2),
    Module("etcd35", _ETCD, 30, in_demo=False),
    Module(
        "metallb",
        {program: f"go.universe.tf/metallb/{program}" for program in ("controller", "speaker")},
        120,
        in_demo=False,
    ),
    Module(
        "cilium",
        _CILIUM,
        390,
        # The value needs a version, a commit and a date. With fewer fields, the programs report no version.
        variables={
            "github.com/cilium/cilium/pkg/version.ciliumVersion": f"{CILIUM_VERSION} lab 1970-01-01T00:00:00+00:00"
        },
        tags=("osusergo", "ipam_provider_operator"),
        network=CILIUM,
    ),
)
# An S3 store that keeps objects in a folder. Only the tests of backups need it, so no lab builds it.
S3 = Module("s3", {"versitygw": "github.com/versity/versitygw/cmd/versitygw"}, 60)
# Only the test of the alert about the operator's tokens needs it.
STATE_METRICS = Module("statemetrics", {"kube-state-metrics": "k8s.io/kube-state-metrics/v2"}, 150)
# Only for labs with KubeBlocks 0.9.0.
_PROGRAMS_09 = {name: f"github.com/apecloud/kubeblocks/cmd/{name}" for name in ("manager", "dataprotection", "lorry")}
KUBEBLOCKS_09 = Module("kubeblocks09", {**_PROGRAMS_09, "shell2http": "./shell2http"}, 200)
ETCD_356 = Module("etcd356", _ETCD, 30)
ALL = {module.name: module for module in _MODULES}


def program(module: str, name: str | None = None) -> Path:
    """Return the path of a compiled program of the named module, or raise LabError if it is not built yet.

    ``module`` is a key of ``ALL``. By default, the program has the name of its module.
    """
    path = programs_folder(ALL[module]) / (name or module)
    if not path.exists():
        raise LabError(f"{path.name} is not built yet: run lab build")
    return path


def programs_folder(module: Module) -> Path:
    """Return the folder in the cache into which ``build`` compiles the programs of this module."""
    return build_path("programs", module.name, _key(module))


def has_only_demo() -> bool:
    """Return whether the cache lacks a Go module that a full build compiles and ``make demo`` does not."""
    return not all(programs_folder(module).exists() for module in ALL.values() if not module.in_demo)


def build_programs(network: str, log: Log, *, for_demo: bool = False) -> None:
    """Compile the Go programs that a lab with this network needs and the cache does not have.

    ``for_demo`` leaves out what ``make demo`` does not use. Raises LabError if a download or the compiler fails.
    """
    needed = [module for module in _MODULES if module.network in ("", network) and (module.in_demo or not for_demo)]
    missing = [module for module in needed if not programs_folder(module).exists()]
    if missing:
        minutes = sum(module.seconds for module in missing) / 60
        names = ", ".join(module.name for module in missing)
        log(f"compiling {names}: about {max(1, round(minutes))} min on 2 idle cores")
    # Downloads mostly wait for the network. Compilers use all processors, and two would compile the same packages.
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda module: _list_packages(module, log), missing))
    for module in missing:
        build(module, log)


def build(module: Module, log: Log) -> Path:
    """Compile all programs of a Go module unless the cache has them, and return their folder.

    Raises LabError if a download or the compiler fails.
    """

    def make(folder: Path) -> None:
        _compile(folder, module, log)
        _name_programs(folder, module)

    return build_once("programs", module.name, _key(module), make, log)


def _compile(folder: Path, module: Module, log: Log) -> None:
    total, packages = len(_list_packages(module, log)), sorted(set(module.programs.values()))
    flags = " ".join(["-s", "-w", *(f"-X '{name}={value}'" for name, value in module.variables.items())])
    command = [go(), "build", *_options(module), "-trimpath", *_COMPILER_FLAGS, "-ldflags", flags, "-o", f"{folder}/"]
    output = folder / ".output"

    def count_packages() -> str:
        return f"{len(output.read_text().splitlines())} of {total} packages, "

    with reporting(log, f"compiling {module.name}", module.seconds, count_packages):
        run(
            [*command, "-v", *packages],  # -v: a line for each package
            what=f"compile {', '.join(packages)}",
            cwd=module.path,
            env=_environment(),
            errors=output,
        )
    output.unlink()


def _list_packages(module: Module, log: Log) -> list[str]:
    """Return the names of all Go packages that are compiled for a module, which makes Go download their sources."""
    command = [go(), "list", "-deps", *_options(module), *sorted(set(module.programs.values()))]
    what = f"download the Go modules of {module.name} (is the Go module proxy reachable?)"
    with reporting(log, f"downloading the sources of {module.name}", 20):
        return run(command, what=what, cwd=module.path, env=_environment()).stdout.splitlines()


def _options(module: Module) -> list[str]:
    return [f"-modfile={module.versions}.mod", "-tags", ",".join(module.tags)]


def _name_programs(folder: Path, module: Module) -> None:
    """Give the compiled files the names of the module's programs, because Go names each file after its package.

    A package that contains several programs gets one hard link for each of them.
    """
    for package in sorted(set(module.programs.values())):
        parts = [part for part in package.split("/") if not re.fullmatch(r"v\d+", part)]
        compiled = folder / (module.path.name if package == "." else parts[-1])
        temporary = compiled.rename(folder / f".{compiled.name}")
        for name in (name for name, source in module.programs.items() if source == package):
            (folder / name).hardlink_to(temporary)
        temporary.unlink()


def find_sources(module: Module, name: str) -> Path:
    """Return the folder with the sources of the Go module ``name``, in the version that ``module`` requires.

    The sources are downloaded if necessary.
    """
    command = [go(), "mod", "download", "-json", f"-modfile={module.versions}.mod", name]
    answer = run(command, what=f"download the sources of {name}", cwd=module.path, env=_environment())
    return Path(json.loads(answer.stdout)["Dir"])


def go() -> str:
    """Return the path of the Go compiler, which is a package in this virtual environment.

    Raises LabError if it is not installed.
    """
    path = Path(sys.executable).with_name("go")
    if not path.exists():
        raise LabError(f"there is no Go compiler in {path.parent}: run make setup")
    return str(path)


# Programs are linked without symbols for debuggers, so the compiler need not write them. The largest modules are
# compiled without inlining (-l): that takes less time, and they rarely limit the speed of a program.
_WITHOUT_INLINING = (
    "k8s.io/kubernetes",
    "k8s.io/client-go",
    "github.com/apecloud/kubeblocks",
    "github.com/cilium/cilium",
)
_COMPILER_FLAGS = (
    "-gcflags=all=-dwarf=false",
    *(f"-gcflags={module}/...=-dwarf=false -l" for module in _WITHOUT_INLINING),
)


def _environment() -> dict[str, str]:
    # The compiler collects garbage less often than by default: more memory, less time.
    return dict(os.environ, CGO_ENABLED="0", GOFLAGS="-buildvcs=false", GOTOOLCHAIN="local", GOGC="400")


@cache
def _go_version() -> str:
    return run([go(), "env", "GOVERSION", "GOARCH"], what="read the version of go").stdout


def sources_key(module: Module) -> str:
    """Return a hash of a module's own Go files, its ``go.mod`` and ``go.sum``, and the compiler's version.

    The ``go.sum`` covers all imported modules.
    """
    return _sources_key(module.path, module.versions)


@cache
def _sources_key(folder: Path, versions: str) -> str:
    files = [*sorted(folder.rglob("*.go")), folder / f"{versions}.mod", folder / f"{versions}.sum"]
    return content_key([_go_version(), *files])


def _key(module: Module) -> str:
    return content_key([sources_key(module), repr(module)])
