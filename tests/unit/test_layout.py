"""Test the layers of the code: the imports between packages, and that rules do not use the API client."""

import ast
from functools import cache
from pathlib import Path

import pytest

PLUGINS = Path(__file__).parents[2] / "plugins"
COLLECTION = "ansible_collections.kubeblocks.multicluster.plugins."
# From the lowest layer up. Packages of one layer do not import each other.
LAYERS: list[set[str]] = [
    {"_spec"},
    {"_report", "_context_names", "_guard", "_findings"},
    {"_kube"},
    {"_contexts"},
    {"_module"},
    {"_kubeblocks", "_helm", "_run"},
    {"_execute", "_run_lock", "_backup"},
    {"_etcd", "_postgresql"},
    {"_engines"},
    {"_coordinators"},
    {"_health", "_endpoints"},
    {"_failover", "_cluster_mesh"},
    {"_preflight", "_uninstall", "_status"},
    {"modules"},
    {"plugin_utils"},
    {"action"},
]
FILES = sorted(path for path in PLUGINS.rglob("*.py") if path.parts[-2] not in ("doc_fragments", "filter"))
CLIENT = PLUGINS / "module_utils" / "_kube" / "client.py"


@cache
def get_imports(path: Path) -> frozenset[Path]:
    """Return the files of this collection that a file imports with ``from``, other than for type annotations."""
    imports = set()
    body = ast.parse(path.read_text()).body
    executed = [each for each in body if not (isinstance(each, ast.If) and ast.unparse(each.test) == "TYPE_CHECKING")]
    for node in (inner for each in executed for inner in ast.walk(each)):
        if not isinstance(node, ast.ImportFrom):
            continue
        module = node.module or ""
        if node.level:
            folder = path.parents[node.level - 1].joinpath(*module.split(".") if module else ())
        elif module.startswith(COLLECTION):
            folder = PLUGINS.joinpath(*module.removeprefix(COLLECTION).split("."))
        else:
            continue
        targets = [folder.with_suffix(".py"), *(folder / f"{name.name}.py" for name in node.names)]
        imports |= {target for target in targets if target.exists()}
    return frozenset(imports)


def get_layer(path: Path) -> int:
    """Return the position in ``LAYERS`` of the package or module to which a file belongs."""
    parts = path.relative_to(PLUGINS).with_suffix("").parts
    name = parts[1] if parts[0] == "module_utils" else parts[0]
    return next(number for number, names in enumerate(LAYERS) if name in names)


def get_all_imports(path: Path, known: frozenset[Path] = frozenset()) -> frozenset[Path]:
    """Return the files of this collection that a file imports directly or indirectly, together with ``known``."""
    for target in get_imports(path) - known:
        known = get_all_imports(target, known | {target})
    return known


@pytest.mark.parametrize("path", FILES, ids=lambda path: str(path.relative_to(PLUGINS)))
def test_imports_only_from_lower_layers_and_without_cycles(path: Path) -> None:
    for target in get_imports(path):
        parts = [each.relative_to(PLUGINS).parts[:2] for each in (path, target)]
        assert (
            get_layer(target) < get_layer(path) or parts[0] == parts[1] or parts[0][0] == parts[1][0] == "plugin_utils"
        ), f"{path} imports {target}"
    assert path not in get_all_imports(path)


@pytest.mark.parametrize("path", [path for path in FILES if "rules" in path.parts], ids=lambda path: path.stem)
def test_rules_do_not_import_the_client(path: Path) -> None:
    assert CLIENT not in get_all_imports(path)


@pytest.mark.parametrize("path", ["_kubeblocks/keeper_pod.py", "_cluster_mesh/connectivity_pod.py"])
def test_programs_of_pods_have_the_syntax_of_an_older_python(path: str) -> None:
    ast.parse((PLUGINS / "module_utils" / path).read_text(), feature_version=(3, 10))
