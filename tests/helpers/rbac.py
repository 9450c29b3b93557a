"""Make a user with exactly the documented permissions: RBAC objects, and a kubeconfig for a ServiceAccount.

To prepare a whole lab for this user, run: python -m helpers.rbac LAB KUBECONFIG
"""

import json
import sys
from collections.abc import Iterable
from functools import cache
from pathlib import Path
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import render_charts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.rbac import (
    Permission,
    deduplicate,
    get_chart_permissions,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.permissions import (
    get_budget_permissions,
    get_control_plane_permissions,
    get_data_plane_permissions,
)
from helpers.objects import create_token, write_objects
from helpers.waiting import wait_until
from lab.build.packages import tools
from lab.inventory import CHARTS
from lab.settings import Lab, load

USER = "limited"
NAMESPACES = ["etcd", "kb-system"]
LAB_CHARTS = [
    {"release": "kubeblocks", "ref": str(CHARTS / "kubeblocks")},
    {"release": "kb-addon-etcd", "ref": str(CHARTS / "etcd")},
]
_RBAC = "rbac.authorization.k8s.io"


def await_authorizer(client: Client, namespace: str, account: str, request: dict[str, Any], *, allowed: bool) -> None:
    """Wait until an API server allows this request to a ServiceAccount, or refuses it if ``allowed`` is false.

    The authorizer learns of changed permissions with a delay. ``request`` has the key ``resourceAttributes`` of a
    SubjectAccessReview.
    """
    groups = ["system:authenticated", "system:serviceaccounts", f"system:serviceaccounts:{namespace}"]
    spec = {"user": f"system:serviceaccount:{namespace}:{account}", "groups": groups, **request}
    review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": spec}
    path = "/apis/authorization.k8s.io/v1/subjectaccessreviews"
    what = f"{client.context}: {account} may {'' if allowed else 'not '}do {request}"
    wait_until(lambda: client.create(path, review)["status"]["allowed"] == allowed, what)


@cache
def list_control_plane_permissions() -> list[Permission]:
    """Return the permissions that the collection's roles and the lab's charts need in the control plane."""
    rendered = render_charts(str(tools() / "helm"), LAB_CHARTS, "kb-system")
    assert rendered.problems == []
    return deduplicate(
        get_control_plane_permissions("kb-system", ["etcd"]) + get_chart_permissions(rendered.objects(), "kb-system")
    )


def list_data_plane_permissions(*, manage_access: bool = True) -> list[Permission]:
    """Return the permissions that the collection's roles need in a data plane that has all members."""
    needed = get_data_plane_permissions(["etcd"], "kb-system", manage_access=manage_access)
    return sorted(needed + get_budget_permissions(["etcd"]))


def make_roles(permissions: Iterable[Permission], subject: dict[str, str], name: str = USER) -> list[dict[str, Any]]:
    """Return a ClusterRole, Roles and their bindings, which grant a ServiceAccount exactly these permissions.

    ``subject`` has the ``name`` and the ``namespace`` of the ServiceAccount. There is a Role for each of
    ``NAMESPACES``, and permissions in other namespaces are left out.
    """
    objects: list[dict[str, Any]] = []
    for namespace in ["", *NAMESPACES]:
        kind = "Role" if namespace else "ClusterRole"
        metadata = {"name": name, **({"namespace": namespace} if namespace else {})}
        rules = make_rules(permissions, namespace)
        objects.append({"apiVersion": f"{_RBAC}/v1", "kind": kind, "metadata": metadata, "rules": rules})
        objects.append(
            {
                "apiVersion": f"{_RBAC}/v1",
                "kind": f"{kind}Binding",
                "metadata": metadata,
                "roleRef": {"apiGroup": _RBAC, "kind": kind, "name": name},
                "subjects": [{"kind": "ServiceAccount", **subject}],
            }
        )
    return objects


def make_rules(permissions: Iterable[Permission], namespace: str) -> list[dict[str, Any]]:
    """Return an RBAC rule for each of the permissions that are in this namespace.

    An empty namespace selects the permissions for the whole cluster.
    """
    return [_make_rule(permission) for permission in permissions if permission.namespace == namespace]


def _make_rule(permission: Permission) -> dict[str, Any]:
    resource = permission.resource + (f"/{permission.subresource}" if permission.subresource else "")
    rule: dict[str, Any] = {"apiGroups": [permission.group], "resources": [resource], "verbs": [permission.verb]}
    return {**rule, "resourceNames": [permission.name]} if permission.name else rule


def prepare_user(lab: Lab, contexts: Iterable[str], path: Path) -> None:
    """Create the namespaces and a ServiceAccount without permissions in these clusters, and a kubeconfig.

    The kubeconfig is written to ``path``. For these contexts, it has tokens of the ServiceAccount that are valid for
    two hours. Other contexts keep the lab's administrator.
    """
    kubeconfig = json.loads(lab.kubeconfig.read_text())
    users = {user["name"]: user for user in kubeconfig["users"]}
    user_of = {context["name"]: context["context"]["user"] for context in kubeconfig["contexts"]}
    for context in contexts:
        namespaces = [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in NAMESPACES]
        account = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": USER, "namespace": "default"}}
        write_objects(lab, context, *namespaces, account)
        token = create_token(lab, context, "default", USER, 7200)
        users[user_of[context]]["user"] = {"token": token}
    path.write_text(json.dumps(kubeconfig))


def grant(lab: Lab, context: str, permissions: Iterable[Permission]) -> None:
    """Give the ServiceAccount of ``prepare_user`` exactly these permissions in one cluster."""
    write_objects(lab, context, *make_roles(list(permissions), {"name": USER, "namespace": "default"}))


def main() -> None:
    """Prepare the limited user in all clusters of the lab that the command line names, with its kubeconfig."""
    lab = load(sys.argv[1])
    assert lab is not None, f"lab {sys.argv[1]!r} does not exist"
    names = [node.name for node in lab.nodes]
    prepare_user(lab, names, Path(sys.argv[2]))
    grant(lab, names[0], list_control_plane_permissions())
    for name in names[1:]:
        grant(lab, name, list_data_plane_permissions())


if __name__ == "__main__":
    main()
