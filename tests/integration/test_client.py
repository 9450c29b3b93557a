"""Test the Kubernetes client against a real API server."""

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube import response
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.kubeconfig import ClientConfig
from helpers.kubeblocks import make_client
from helpers.objects import create_objects
from lab.settings import Lab


def test_command_in_missing_pod(api_lab: Lab) -> None:
    """Check that the error about a command in a missing Pod contains the message of the API server."""
    client = Client(ClientConfig("control", str(api_lab.kubeconfig)))
    with pytest.raises(ApiError) as error:
        client.execute("default", "missing", "main", ["true"], 60)
    message = "control: cannot execute in Pod default/missing container main"
    assert str(error.value) == f'{message}: pods "missing" not found (HTTP 404).'


def test_list_that_is_larger_than_a_response(api_lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    names = [f"large-{number}" for number in range(10, 35)]
    body = {"apiVersion": "v1", "kind": "ConfigMap", "data": {"x": 5000 * "x"}}
    bodies = [{**body, "metadata": {"namespace": "default", "name": name, "labels": {"large": ""}}} for name in names]
    monkeypatch.setattr(response, "MAX_BYTES", 150_000)
    with create_objects(api_lab, "control", *bodies):
        found = make_client(api_lab).list("/api/v1/configmaps", labels="large")
    assert [each["metadata"]["name"] for each in found] == names
