"""Test how CRDs are read from files and directories, and that preflight reports those that ``site`` cannot apply."""

from pathlib import Path

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.crd_source import (
    _NEEDED,
    get_crd_version,
    read_crds,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.collect import find_crd_problems
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.rules.context_facts import ContextFacts

CRD = "kind: CustomResourceDefinition"
NOT_APPLIED = {"control": ContextFacts(crd_version="another"), "k8s-1": ContextFacts()}
# Content of a file → the reason for refusing it. None: it does not exist.
UNUSABLE = {
    None: "No such file or directory",
    b"": "it is empty",
    b"\x1f\x8b\x08": "it is not a text file",
    b"a: b: c": "it is not valid YAML: mapping values are not allowed",
    b"<html>Log in</html>": "it contains text",
    f"{CRD}\n---\nkind: Secret".encode(): "it contains Secret",
    b"---": "it contains no object",
    f"{CRD}\nmetadata: {{name: a}}\n{CRD}".encode(): "objects follow each other without a line '---'",
    f"{CRD}\nmetadata: {{name: clusters.apps.kubeblocks.io}}".encode(): "it has 1, and KubeBlocks also needs component",
}


def test_files_of_a_directory(tmp_path: Path) -> None:
    """Check that the YAML files of a directory are read as CRDs, and need no separators between them."""
    names = sorted(_NEEDED)
    for name in names:
        (tmp_path / f"{name}.yaml").write_text(f"{CRD}\nmetadata: {{name: {name}}}\nstatus: 1")
    (tmp_path / "README.md").write_text("no")
    assert [body["metadata"]["name"] for body in read_crds(str(tmp_path))] == names
    assert all("status" not in body for body in read_crds(str(tmp_path)))
    assert find_crd_problems(str(tmp_path), NOT_APPLIED) == []


@pytest.mark.parametrize("content", UNUSABLE)
def test_unusable_files(content: bytes | None, tmp_path: Path) -> None:
    source = tmp_path / "crds.yaml"
    if content is not None:
        source.write_bytes(content)
    message = f"cannot read the CRDs from {source}: {UNUSABLE[content]}"
    with pytest.raises(ModuleError, match=message):
        read_crds(str(source))
    (problem,) = find_crd_problems(str(source), NOT_APPLIED)
    assert (problem["kind"], problem["what"]) == ("crds", str(source))
    assert problem["message"].startswith(message) and "Set kubeblocks_crds" not in problem["message"]


def test_directory_without_crds(tmp_path: Path) -> None:
    with pytest.raises(ModuleError, match="it has no YAML files"):
        get_crd_version(str(tmp_path))


def test_urls_are_only_read_if_necessary() -> None:
    url = "http://127.0.0.1:9/crds.yaml"
    assert "Connection refused" in find_crd_problems(url, NOT_APPLIED)[0]["message"]
    assert find_crd_problems(url, {"control": ContextFacts(crd_version=url)}) == []
    assert find_crd_problems(url, {"control": ContextFacts()}) == []  # the control plane does not respond
    assert find_crd_problems("", NOT_APPLIED) == []
