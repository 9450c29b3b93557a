"""Test what preflight reads from the nodes and StorageClasses of different clouds and versions."""

from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._preflight.facts import _read_storage, get_zone

NEW, OLD = "topology.kubernetes.io", "failure-domain.beta.kubernetes.io"
# Labels of a node → its zone.
ZONES: dict[str, tuple[dict[str, str], str]] = {
    "AWS": ({f"{NEW}/zone": "eu-west-1a", f"{NEW}/region": "eu-west-1"}, "eu-west-1a"),
    "Azure with zones": ({f"{NEW}/zone": "westeurope-1", f"{NEW}/region": "westeurope"}, "westeurope-1"),
    "Azure without zones": ({f"{NEW}/zone": "0", f"{NEW}/region": "westeurope"}, "westeurope/0"),
    "own names": ({f"{NEW}/zone": "rack-1", f"{NEW}/region": "north"}, "north/rack-1"),
    "only a zone": ({f"{NEW}/zone": "rack-1"}, "rack-1"),
    "old labels": ({f"{OLD}/zone": "0", f"{OLD}/region": "eastus"}, "eastus/0"),
    "only a region": ({f"{NEW}/region": "north"}, ""),
    "none": ({}, ""),
}


@pytest.mark.parametrize("name", ZONES)
def test_zones(name: str) -> None:
    labels, expected = ZONES[name]
    assert get_zone({"metadata": {"labels": labels}}) == expected


class StorageClient:
    """Simulate the client of a cluster with StorageClasses, which are given as their names and annotations."""

    def __init__(self, **classes: dict[str, str]) -> None:
        self.classes = classes

    def list(self, path: str, **_options: bool) -> list[dict[str, Any]]:
        """Return the StorageClasses if the path asks for them, and otherwise no objects."""
        names = self.classes if path.endswith("storageclasses") else {}
        return [{"metadata": {"name": name, "annotations": names[name]}, "provisioner": "p"} for name in names]


def test_default_storage_classes() -> None:
    client: Any = StorageClient(
        new={"storageclass.kubernetes.io/is-default-class": "true"},
        old={"storageclass.beta.kubernetes.io/is-default-class": "true"},
        other={"storageclass.kubernetes.io/is-default-class": "false"},
    )
    assert _read_storage(client)["default_classes"] == ["new", "old"]
