"""Define Cilium's images, with its programs and with the BPF sources and tools that its agent needs."""

import json
import shutil
from pathlib import Path

from lab.build.debian import BASH, Files, busybox, with_libraries
from lab.build.oci import NOBODY, Image
from lab.build.programs import ALL, CILIUM_VERSION, find_sources, program, sources_key
from lab.build.store import Log, build_once, build_path, content_key

_CLANG = Path("/usr/lib/llvm-19/bin/clang")
_HEADERS = Path("/usr/lib/llvm-19/lib/clang/19/include")
_IPTABLES_PLUGINS = Path("/usr/lib/x86_64-linux-gnu/xtables")
_FIREWALL_TOOLS = tuple(map(Path, ("/usr/sbin/xtables-nft-multi", "/usr/sbin/xtables-legacy-multi", "/usr/sbin/ipset")))
_NETWORK_TOOLS = tuple(map(Path, ("/usr/bin/ip", "/usr/sbin/tc")))
_PROGRAMS = ("cilium-agent", "cilium-dbg", "cilium-health", "cilium-health-responder")
_SECRETS = "/var/lib/cilium/etcd-secrets"
# How clustermesh-apiserver connects to the etcd in its Pod.
_ETCD = {
    "endpoints": ["https://127.0.0.1:2379"],
    "trusted-ca-file": f"{_SECRETS}/ca.crt",
    "cert-file": f"{_SECRETS}/tls.crt",
    "key-file": f"{_SECRETS}/tls.key",
}
# clustermesh-apiserver writes to its home directory, which would be / without this entry.
_PASSWD = f"nobody:x:{NOBODY}::/tmp:/bin/false\n"


def build_sources(log: Log) -> Path:
    """Collect the files for Cilium's images in the cache unless they are there, and return their folder.

    These are the BPF sources of the Go module without their tests, which the agent compiles, and the files
    ``etcd-config.yaml`` and ``passwd`` of clustermesh-apiserver.
    """

    def make(folder: Path) -> None:
        module = ALL["cilium"]
        bpf = find_sources(module, "github.com/cilium/cilium") / "bpf"
        ignored = shutil.ignore_patterns("tests", "complexity-tests")
        shutil.copytree(bpf, folder / "bpf", ignore=ignored, copy_function=shutil.copyfile)
        (folder / "etcd-config.yaml").write_text(json.dumps(_ETCD))
        (folder / "passwd").write_text(_PASSWD)

    return build_once("sources", "cilium", _key(), make, log)


def _sources() -> Path:
    return build_path("sources", "cilium", _key())


def _key() -> str:
    return content_key([sources_key(ALL["cilium"]), repr(_ETCD), _PASSWD])


def _agent_files() -> Files:
    bpf = _sources() / "bpf"
    # Use the host's variant of iptables, nft or legacy. The other variant has separate tables without the node's rules.
    variant = Path("/usr/sbin/iptables").resolve().name
    commands = [f"{family}{suffix}" for family in ("iptables", "ip6tables") for suffix in ("", "-save", "-restore")]
    links = dict.fromkeys(commands, f"/usr/sbin/{variant}") | {name: f"/usr/sbin/{name}" for name in ("ipset", "tc")}
    return {
        **busybox(),
        "bin/bash": BASH,
        **with_libraries([_CLANG, *_FIREWALL_TOOLS, *_NETWORK_TOOLS, *sorted(_IPTABLES_PLUGINS.glob("*.so"))]),
        **{f"usr/bin/{name}": target for name, target in links.items()},
        "usr/bin/clang": str(_CLANG),
        **{str(header).lstrip("/"): header for header in sorted(_HEADERS.glob("*std*.h"))},
        **{f"usr/bin/{name}": program("cilium", name) for name in _PROGRAMS},
        "usr/bin/cilium": "cilium-dbg",
        "opt/cni/bin/cilium-cni": program("cilium", "cilium-cni"),
        **{f"var/lib/cilium/bpf/{path.relative_to(bpf)}": path for path in sorted(bpf.rglob("*")) if path.is_file()},
        "var/run": "/run",
    }


def _clustermesh_files() -> Files:
    return {
        "usr/bin/clustermesh-apiserver": program("cilium", "clustermesh-apiserver"),
        "usr/bin/etcd": program("etcd"),
        "var/lib/cilium/etcd-config.yaml": _sources() / "etcd-config.yaml",
        "etc/passwd": _sources() / "passwd",
    }


IMAGES = (
    Image(f"cilium/cilium:v{CILIUM_VERSION}", _agent_files, folders=("tmp", "etc", "run", "lib/modules")),
    Image(
        f"cilium/operator-generic:v{CILIUM_VERSION}",
        lambda: {"usr/bin/cilium-operator-generic": program("cilium", "cilium-operator-generic")},
    ),
    Image(
        f"cilium/clustermesh-apiserver:v{CILIUM_VERSION}",
        _clustermesh_files,
        NOBODY,
        folders=("tmp", "etc", "var/run/cilium"),
    ),
)
