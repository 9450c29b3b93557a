# Private to this collection.
"""Ask API servers by dry runs whether the Pods of the operator and the databases may be created.

The module also lists the NetworkPolicies and quotas of their namespaces. Nothing is created.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import product
from typing import Any

from .._engines import ENGINES
from .._helm.releases import RenderedCharts
from .._kube.client import Client
from .._kube.errors import ApiError
from .._kube.pod_template import make_template
from .._kube.probe_pod import ProbePod, make_probe_template
from .._kube.rbac import Permission
from .._kubeblocks.rules import keepers
from .._kubeblocks.rules.database import Database
from .._spec.checks import PlannedDatabase
from .rules.pods import KEEPERS, OPERATOR, PROXIES, TEMPORARY, is_refusal
from .rules.scheduling import OPENSHIFT_RULE

_OPENSHIFT = "security.openshift.io"
_ENFORCED_LEVEL = "pod-security.kubernetes.io/enforce"
# These fields of a Pod name objects that the operator's chart creates. The API server would refuse the dry run while
# those objects are missing.
_CREATED_BY_CHART = ("priorityClassName", "serviceAccountName")


def read_operator_pods(
    client: Client, namespace: str, deployments: list[dict[str, Any]], charts: RenderedCharts
) -> dict[str, Any]:
    """Try the operator's Pod in a dry run, and return the facts that the checks of Pods need.

    The keys are ``owner``, ``namespace``, ``labels``, ``spec``, ``running`` (whether all Deployments have Pods),
    ``refusal`` (the API server's words, or "") and ``policies`` (the NetworkPolicies of the namespace). Before the
    first installation there are no ``deployments``, and the template of the Pod comes from the chart. Raises ApiError.
    """
    has_pods = bool(deployments) and all(body["status"].get("replicas") for body in deployments)
    deployment = next(iter(deployments or charts.find_objects("Deployment")), None)
    template = deployment["spec"]["template"] if deployment else {"metadata": {}, "spec": {}}
    spec = {field: value for field, value in template["spec"].items() if field not in _CREATED_BY_CHART}
    labels = template["metadata"].get("labels") or {}
    refusal = find_refusal(client, namespace, {"metadata": template["metadata"], "spec": spec}) if deployment else ""
    return {
        "owner": OPERATOR,
        "namespace": namespace,
        "labels": labels,
        "running": has_pods,
        "spec": spec,
        "refusal": refusal,
        "policies": _list_policies(client, namespace),
    }


def read_member_pods(
    client: Client, database: PlannedDatabase, image: str, settings: Mapping[str, Any]
) -> dict[str, Any]:
    """Try each kind of Pod of one database in a dry run, and return the facts that the checks of Pods need.

    ``database`` is an entry of the option ``databases``, and ``settings`` are the user's settings for all Pods.

    The result has ``owner`` (``namespace/name``), ``engine``, ``namespace``, the namespace's ``policies`` and
    ``quotas``, and ``proxy_ports`` by direction. ``labels``, ``spec``, ``ports`` and ``refusal`` (the API server's
    words, or "") describe a member. ``others`` has ``kind``, ``labels``, ``specs`` and ``refusal`` for the proxies, the
    keepers and the temporary Pods. Raises ApiError.
    """
    engine = next(each for each in ENGINES if each.name == database.engine)
    namespace = database.namespace
    labels = Database(database.namespace, database.name, engine.name).labels
    member = make_template(engine.make_pod_spec(image, database.resources), settings, {"labels": labels})
    proxies = engine.make_proxy_templates(database.name, image, database.proxy_resources)
    proxies = [make_template(each["spec"], settings, each["metadata"]) for each in proxies]
    if proxies and database.metrics:  # an exporter is like one container of a proxy
        spec = proxies[0]["spec"]
        proxies.append(proxies[0] | {"spec": spec | {"containers": spec["containers"][:1]}})
    keeper = make_template(keepers.make_pod_spec(image), settings, {"labels": {keepers.KEEPER_LABEL: database.name}})
    others = {
        PROXIES: proxies,
        KEEPERS: [keeper],
        TEMPORARY: [make_probe_template(ProbePod(namespace, image, [], {}, settings))],
    }
    return {
        "owner": f"{namespace}/{database.name}",
        "engine": engine.name,
        "ports": {port["name"]: port["containerPort"] for port in member["spec"]["containers"][0].get("ports", [])},
        "proxy_ports": {direction: [*ports] for direction, ports in engine.proxy_ports.items()},
        "namespace": namespace,
        "labels": member["metadata"]["labels"],
        "spec": member["spec"],
        "refusal": find_refusal(client, namespace, member),
        "others": [
            {
                "kind": kind,
                "labels": templates[0]["metadata"]["labels"],
                "specs": [each["spec"] for each in templates],
                "refusal": find_refusal(client, namespace, templates[0]),
            }
            for kind, templates in others.items()
            if templates
        ],
        "policies": _list_policies(client, namespace),
        "quotas": _unless_forbidden(lambda: client.list(f"/api/v1/namespaces/{namespace}/resourcequotas")) or [],
    }


def list_missing_secrets(client: Client, namespaces: Iterable[str], names: Sequence[str]) -> list[str]:
    """Return as ``namespace/name`` each of these Secrets that is missing in one of these namespaces.

    A Secret that the credential may not read does not count as missing.
    """

    def is_missing(namespace: str, name: str) -> bool:
        return bool(_unless_forbidden(lambda: client.get(f"/api/v1/namespaces/{namespace}/secrets/{name}") is None))

    return ["/".join(each) for each in product(dict.fromkeys(namespaces), dict.fromkeys(names)) if is_missing(*each)]


def find_missing_priority_class(client: Client, name: str) -> str:
    """Return ``name`` if no PriorityClass has this name, and "" if one has or the credential may not read it.

    An empty ``name`` gives "" without a request.
    """
    path = f"/apis/scheduling.k8s.io/v1/priorityclasses/{name}"
    return name if name and _unless_forbidden(lambda: client.get(path) is None) else ""


def list_assigned_namespaces(client: Client, namespaces: Iterable[str]) -> list[str]:
    """Return those of these namespaces in which OpenShift would choose the user IDs of Pods.

    A namespace is listed unless a SubjectAccessReview shows that its ServiceAccounts may use the
    SecurityContextConstraints ``nonroot-v2``. A dry run would only show the rights of this credential. The list is
    empty if the cluster is not OpenShift.
    """
    if not _unless_forbidden(lambda: client.get(f"/apis/{_OPENSHIFT}")):
        return []

    def is_allowed(namespace: str) -> bool:
        review = Permission("use", _OPENSHIFT, "securitycontextconstraints", "", OPENSHIFT_RULE, namespace).review()
        review["kind"] = "SubjectAccessReview"
        review["spec"]["groups"] = [
            "system:authenticated",
            "system:serviceaccounts",
            f"system:serviceaccounts:{namespace}",
        ]
        return bool(
            client.create("/apis/authorization.k8s.io/v1/subjectaccessreviews", review)["status"].get("allowed")
        )

    return [each for each in dict.fromkeys(namespaces) if not _unless_forbidden(partial(is_allowed, each))]


def find_refusal(client: Client, namespace: str, template: Mapping[str, Any]) -> str:
    """Create a Pod from this template in a dry run, and return why the API server refuses it.

    The result is "" if the Pod is accepted, if the namespace does not exist yet, or if the error does not mean that
    such a Pod can never be created. If the credential may not create Pods, only the label of the namespace for
    PodSecurity ``restricted`` is checked. Raises ApiError if the server does not respond.
    """
    metadata = {**template["metadata"], "name": "kubeblocks-multicluster-check"}
    body = {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template["spec"]}
    try:
        client.create(f"/api/v1/namespaces/{namespace}/pods", body, dry_run=True)
    except ApiError as problem:
        if not problem.status:
            raise
        if "cannot create resource" in problem.reason:  # the user may not create Pods, so only labels can tell
            return _read_restriction(client, namespace)
        return problem.reason if is_refusal(problem.status, problem.reason) else ""
    return ""


def _read_restriction(client: Client, namespace: str) -> str:
    """Return a reason for refusal if the labels of a namespace enforce PodSecurity ``restricted``, and else ""."""
    body = _unless_forbidden(lambda: client.get(f"/api/v1/namespaces/{namespace}"))
    labels = body["metadata"].get("labels") or {} if body else {}
    return "it enforces PodSecurity restricted" if labels.get(_ENFORCED_LEVEL) == "restricted" else ""


def _list_policies(client: Client, namespace: str) -> list[dict[str, Any]]:
    """List the NetworkPolicies of a namespace, or none if the credential may not read them."""
    path = f"/apis/networking.k8s.io/v1/namespaces/{namespace}/networkpolicies"
    return _unless_forbidden(lambda: client.list(path)) or []


def _unless_forbidden(read: Callable[[], Any]) -> Any:
    """Return the result of ``read``, or None if the API server forbids the request.

    Another check reports the permissions that the Ansible roles need.
    """
    try:
        return read()
    except ApiError as problem:
        if problem.status != 403:
            raise
        return None
