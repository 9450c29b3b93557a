"""Create Kubernetes objects for the duration of a test."""

import base64
import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import APPLY_PATCH, Client
from helpers.kubeblocks import await_crds, make_client
from helpers.waiting import wait_for, wait_until
from lab.settings import Lab

# Kubernetes creates these objects again as long as their namespace exists.
_IN_EACH_NAMESPACE = ("/serviceaccounts/default", "/configmaps/kube-root-ca.crt")
_DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"  # all groups in one response
_RESOURCES: dict[str, list[dict[str, Any]]] = {}  # path of an API version → its resources, which rarely change


@contextmanager
def create_objects(lab: Lab, context: str, *bodies: dict[str, Any]) -> Iterator[None]:
    """Create objects, and delete them when the ``with`` block ends."""
    namespaces = [body for body in bodies if body["kind"] == "Namespace"]
    try:
        write_objects(lab, context, *bodies)
        yield
    finally:
        delete_objects(lab, context, *(body for body in bodies if body not in namespaces))
        for body in namespaces:
            delete_namespace(lab, context, body["metadata"]["name"])


def write_objects(lab: Lab, context: str, *bodies: dict[str, Any]) -> None:
    """Create or change objects with server-side apply, and the Namespaces among them first.

    Waits until each Namespace has its default ServiceAccount, and until each CRD is served. This does not use kubectl,
    whose start costs as much as a hundred requests.
    """
    client = make_client(lab, context)
    query = {"fieldManager": "tests", "force": "true"}  # the collection must not take their fields for its own
    for body in sorted(bodies, key=lambda body: body["kind"] != "Namespace"):
        client._request_object("patch", _find_path(client, body), body=body, query=query, content_type=APPLY_PATCH)
        if body["kind"] == "Namespace":
            await_default_account(client, body["metadata"]["name"])
        if body["kind"] == "CustomResourceDefinition":
            await_crds(client, body)


def delete_objects(lab: Lab, context: str, *bodies: dict[str, Any]) -> None:
    """Delete these objects if they exist, and wait until they are gone."""
    client = make_client(lab, context)
    delete_paths(client, *(_find_path(client, body) for body in bodies))


def delete_paths(client: Client, *paths: str) -> None:
    """Delete the objects at these paths of the API if they exist, and wait until they are gone."""
    deleted = [path for path in paths if client.delete(path, propagation="Background")]
    wait_until(lambda: not any(client.get(path) for path in deleted), f"{deleted} are gone")


def _find_path(client: Client, body: dict[str, Any]) -> str:
    root = f"/apis/{body['apiVersion']}" if "/" in body["apiVersion"] else "/api/v1"

    def find(resources: list[dict[str, Any]]) -> list[dict[str, Any]]:
        return [each for each in resources if each["kind"] == body["kind"] and "/" not in each["name"]]

    if not find(_RESOURCES.get(root, [])):
        _RESOURCES[root] = wait_for(lambda: _list_resources(client, root), find)
    (resource,), metadata = find(_RESOURCES[root]), body["metadata"]
    namespace = f"/namespaces/{metadata.get('namespace', 'default')}" if resource["namespaced"] else ""
    return f"{root}{namespace}/{resource['name']}/{metadata['name']}"


def _list_resources(client: Client, root: str) -> list[dict[str, Any]]:
    return list((client.get(root) or {}).get("resources", []))


def create_token(lab: Lab, context: str, namespace: str, account: str, seconds: int = 3600) -> str:
    """Request a token of a ServiceAccount that is valid for so many seconds, and return it."""
    path = f"/api/v1/namespaces/{namespace}/serviceaccounts/{account}/token"
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": seconds}}
    return str(make_client(lab, context).create(path, request)["status"]["token"])


def await_default_account(client: Client, namespace: str) -> None:
    """Wait until Kubernetes has created the ServiceAccount ``default`` in a namespace.

    Pods cannot be created in a new namespace before that.
    """
    wait_until(lambda: bool(client.get(f"/api/v1/namespaces/{namespace}/serviceaccounts/default")))


def delete_namespace(lab: Lab, context: str, name: str) -> None:
    """Delete a namespace with its objects if it exists, and wait until it is gone.

    This function deletes the objects itself, because Kubernetes' own controller would first wait for 5 seconds.
    """
    client, path = make_client(lab, context), f"/api/v1/namespaces/{name}"
    if client.get(path) is None:
        return
    collections = _list_collections(client, name)

    def delete_content() -> bool:
        """Delete the objects in the namespace, and return whether there were none.

        The next call only asks for the kinds that this call has found.
        """
        found = [
            f"{collection}/{body['metadata']['name']}"
            for collection in collections
            for body in client.list(collection, metadata_only=True)
        ]
        left = [each for each in found if not each.endswith(_IN_EACH_NAMESPACE)]
        collections[:] = {each.rpartition("/")[0] for each in left}
        for each in left:
            client.delete(each, propagation="Background")
        return not left

    wait_until(delete_content)
    # The controller leaves a namespace without a finalizer alone. Otherwise it could empty the next one of this name.
    client.replace(f"{path}/finalize", {**client.get(path), "spec": {"finalizers": []}})
    wait_until(lambda: client.delete(path) is None)  # the first request only sets the deletion timestamp
    for each in _IN_EACH_NAMESPACE:
        client.delete(path + each)


def _list_collections(client: Client, namespace: str) -> list[str]:
    """Return the API paths of all kinds of objects in a namespace that can be listed and deleted."""
    return [
        f"{root}/{group['metadata'].get('name', '')}/{version['version']}".replace("//", "/")
        + f"/namespaces/{namespace}/{resource['resource']}"
        for root in ("/api", "/apis")
        for group in client._request_object("get", root, accept=_DISCOVERY)["items"]
        for version in group["versions"][:1]  # the preferred one
        for resource in version.get("resources", [])
        if resource["scope"] == "Namespaced" and {"list", "delete"} <= {*resource["verbs"]}
    ]


@contextmanager
def create_node(lab: Lab, context: str, *, labels: dict[str, str] | None = None, **status: Any) -> Iterator[None]:
    """Create the Node ``node`` with the status that a kubelet would report, and delete it after the block.

    ``status`` can have ``address`` (the internal IP), ``pods`` (the CIDR of Pods), ``provider``, ``boot`` and
    ``machine`` (the IDs of these names).
    """
    spec = {"podCIDRs": [status["pods"]], "podCIDR": status["pods"]} if "pods" in status else {}
    spec |= {"providerID": status["provider"]} if "provider" in status else {}
    body = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "node", "labels": labels or {}}, "spec": spec}
    info = dict.fromkeys(
        ("architecture", "containerRuntimeVersion", "kernelVersion", "kubeProxyVersion", "kubeletVersion"), "x"
    )
    info |= {"operatingSystem": "x", "osImage": "x", "systemUUID": context}
    info |= {"bootID": status.get("boot", f"boot of {context}"), "machineID": status.get("machine", context)}
    reported = {"nodeInfo": info, "addresses": [{"type": "InternalIP", "address": status.get("address", "192.0.2.1")}]}
    # Kubernetes remembers the last heartbeat of a deleted Node with this name. Without a newer one, it would declare
    # this one lost within seconds.
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    reported["conditions"] = [{"type": "Ready", "status": "True", "lastHeartbeatTime": now}]
    if "address" not in status:
        reported["addresses"] = []
    with create_objects(lab, context, body):
        make_client(lab, context).patch("/api/v1/nodes/node/status", {"status": reported})
        yield


def make_token(seconds_left: int, lifetime: int) -> str:
    """Return a token that has this lifetime and expires in ``seconds_left`` seconds.

    Its signature is invalid, so that only an API server can tell it from a real one.
    """
    now = int(time.time())
    claims = json.dumps({"iat": now + seconds_left - lifetime, "exp": now + seconds_left}).encode()
    return ".".join(["e30", base64.urlsafe_b64encode(claims).decode().rstrip("="), "x"])
