# Private to this collection.
"""Check the facts of a single cluster, and the tools on the Ansible host.

The functions are pure. Their argument ``name`` is the host of the inventory that the findings name.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any
from urllib.parse import urlsplit

from ..._findings.finding import Finding, Severity
from ..._kube.errors import suggest_certificate_fix
from ..._report import shorten_list


def check_reachability(name: str, error: Mapping[str, str]) -> Finding:
    """Turn the error of a context that could not be queried into a failure that nobody may accept.

    ``name`` is the host, and ``error`` has ``kind`` and ``message``. The kind selects the id: ``context.missing`` for
    missing and unusable, ``access.credential`` for credential, ``identity.record`` for record, and otherwise
    ``api.unreachable``.
    """
    if error["kind"] in ("missing", "unusable"):
        cure = "Add the context to the kubeconfig" if error["kind"] == "missing" else "Correct this"
        return Finding(
            "context.missing",
            name,
            error["message"],
            "without a context this cluster cannot be reached",
            f"{cure}, or set kubeblocks_context or kubeblocks_kubeconfig for this host",
        )
    if error["kind"] == "credential":
        return Finding(
            "access.credential",
            name,
            error["message"],
            "without a valid credential, nothing in this cluster can be read or written",
            "Log in again until kubectl works with this context, or renew the credential in the kubeconfig",
        )
    if error["kind"] == "record":
        return Finding(
            "identity.record",
            name,
            error["message"].rstrip("."),
            "without the record it is unknown whether a context still leads to the same cluster",
            "Restore it from a backup, or correct it with the UIDs of the namespaces kube-system",
        )
    return Finding(
        "api.unreachable",
        name,
        error["message"],
        "a cluster that does not respond cannot be prepared",
        suggest_certificate_fix(error["message"]).rstrip(".")
        or "Check that the cluster is running, that its address is reachable from here, and that the credential is "
        "valid",
    )


def check_replaced_entries(name: str, entries: Mapping[str, str], *, is_reachable: bool) -> list[Finding]:
    """Return a finding for each entry of a context that an entry of the same name in another kubeconfig overrides.

    ``entries`` maps each such entry to the file that it comes from, in words. The findings are warnings if the cluster
    is reachable all the same, and failures otherwise.
    """
    return [
        Finding(
            "context.mixed",
            name,
            f"the {entry} in the kubeconfig comes from {source}",
            "if several files have an entry with this name, only the first one counts, as with kubectl",
            "Rename the entry in one of the files, or set kubeblocks_kubeconfig for this host to its own file",
            Severity.WARN if is_reachable else Severity.FAIL,
        )
        for entry, source in entries.items()
    ]


def check_permissions(name: str, missing: Iterable[str]) -> list[Finding]:
    """Return a failure about the host ``name`` for each permission that the user's credential lacks.

    ``missing`` has the permissions in words, such as ``list nodes``.
    """
    return [
        Finding(
            "access.missing",
            name,
            f"the credential may not {permission}",
            "the roles need this permission and would fail halfway without it",
            f"Grant {permission} to the user of this kubeconfig",
        )
        for permission in missing
    ]


def check_operator_account(name: str, operator: Mapping[str, Any] | None) -> list[Finding]:
    """Return findings if the operator's ServiceAccount that the user manages is missing or lacks permissions.

    ``operator`` has ``account``, ``exists`` and ``denied``. It is None if the Ansible roles manage the ServiceAccount.
    """
    if operator is None:
        return []
    account = f"ServiceAccount {operator['account']}"
    if not operator["exists"]:
        return [
            Finding(
                "operator.missing",
                name,
                f"{account} does not exist",
                "with data_plane_manage_access: false you must create it",
                (
                    "Create it with the rules from the filter kubeblocks.multicluster.operator_rules, or set "
                    "data_plane_manage_access to true"
                ),
            )
        ]
    return [
        Finding(
            "operator.access_missing",
            name,
            f"the operator's {account} may not {permission}",
            "the operator needs this permission to create databases",
            f"Grant {permission} to {account}",
        )
        for permission in operator["denied"]
    ]


def check_absent_crds(name: str, crds: Sequence[str]) -> list[Finding]:
    """Return one failure about the data plane ``name`` if ``crds``, the names of KubeBlocks' CRDs there, has any.

    The CRDs must be absent, because the garbage collector would otherwise delete the objects of the members.
    """
    if not crds:
        return []
    return [
        Finding(
            "crds.present",
            name,
            f"this data plane has CRDs of KubeBlocks ({shorten_list(crds)})",
            "its garbage collector would delete the members' Services, Pods and volumes as orphans",
            "Check that no other database uses them, then delete the CRDs *.kubeblocks.io on this cluster",
        )
    ]


def check_storage_classes(
    name: str, defaults: Sequence[str], storage_class: str, available: Sequence[str], engine: str = "etcd"
) -> list[Finding]:
    """Return a finding if the requested StorageClass does not exist in the data plane ``name``.

    ``available`` names all its classes, and ``defaults`` those that are marked as default. Only an empty
    ``storage_class`` needs a default class: none is a failure, and several are a warning. ``engine`` begins the name of
    the variable that the finding suggests.
    """
    if storage_class and storage_class not in available:
        return [
            Finding(
                "storage.class_missing",
                name,
                f"StorageClass {storage_class!r} does not exist (existing: {', '.join(available) or 'none'})",
                "a member's volume would stay Pending",
                f"Correct {engine}_storage_class. If it has another name here, "
                "set kubeblocks_storage_classes of this host",
            )
        ]
    if not storage_class and len(defaults) != 1:
        listed = ", ".join(defaults) or "none"
        return [
            Finding(
                "storage.default_class",
                name,
                f"{len(defaults)} StorageClasses are marked as default ({listed})",
                "without exactly one default class, the StorageClass of a member's volume is undefined",
                f"Mark one StorageClass as default, or set {engine}_storage_class",
                severity=Severity.FAIL if not defaults else Severity.WARN,
            )
        ]
    return []


def check_class_copies(name: str, copies: Mapping[str, str], foreign: Collection[str]) -> list[Finding]:
    """Return a finding for each planned copy of a StorageClass whose name is taken by somebody else's class.

    ``copies`` maps the name of each copy to its original. ``foreign`` has the StorageClasses that are not our copies.
    """
    cure = "Give the databases a name that no cluster has, or remove it from kubeblocks_storage_classes of this host"
    return [
        Finding("storage.name_taken", name, f"StorageClass {copy} exists", f"it cannot be a copy of {original}", cure)
        for copy, original in copies.items()
        if copy != original and copy in foreign
    ]


def check_server(name: str, server: str) -> list[Finding]:
    """Return a failure if ``server``, the URL at which the operator would reach the data plane ``name``, is local.

    That is the case for ``localhost``, a loopback address and 0.0.0.0, which lead a Pod to itself.
    """
    if not _is_loopback(server):
        return []
    return [
        Finding(
            "server.loopback",
            name,
            f"the operator would connect to this cluster at {server}",
            "for a Pod, a loopback address is the Pod itself",
            "Set kubeblocks_server of this host to an address that Pods of the control plane can reach",
        )
    ]


def _is_loopback(server: str) -> bool:
    """Return whether the host in a URL is ``localhost``, a loopback address or the unspecified address.

    Some tools write 0.0.0.0 into kubeconfigs.
    """
    host = urlsplit(server).hostname or ""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host == "localhost"
    return address.is_loopback or address.is_unspecified


def check_tools(problems: Iterable[Mapping[str, str]]) -> list[Finding]:
    """Turn each problem with helm, a chart or the CRDs into a failure with the subject ``ansible host``.

    A problem has ``kind``, ``what`` and ``message``. The kind is ``helm`` if helm cannot be run, ``helm_version``
    if its version is not supported, ``crds`` if they cannot be read, and ``chart`` if one cannot be found. A problem
    with the CRDs also has ``cure``.
    """
    findings = []
    for problem in problems:
        if problem["kind"] == "helm":
            findings.append(
                Finding(
                    "helm.missing",
                    "ansible host",
                    f"the program helm cannot be run ({problem['message']})",
                    "the operator is installed by Helm",
                    "Install helm 3.17 or newer on this host, or set kubeblocks_helm_binary to its path",
                )
            )
        elif problem["kind"] == "helm_version":
            findings.append(
                Finding(
                    "helm.version",
                    "ansible host",
                    f"{problem['what']} is {problem['message']}",
                    "the collection kubernetes.core needs helm 3.17 or newer, below 5",
                    "Install helm 3.17 or newer, below 5, or set kubeblocks_helm_binary to the path of such a helm",
                )
            )
        elif problem["kind"] == "crds":
            impact = "the operator needs its CRDs"
            findings.append(Finding("crds.unreadable", "ansible host", problem["message"], impact, problem["cure"]))
        else:
            findings.append(
                Finding(
                    "chart.missing",
                    "ansible host",
                    f"the chart {problem['what']} cannot be found ({problem['message']})",
                    "nothing can be installed without it",
                    "Check the chart's name, version and repository, and that the repository is reachable",
                )
            )
    return findings


def check_orphans(name: str, objects: Sequence[str], database: str) -> list[Finding]:
    """Return one failure if the data plane ``name`` has any ``objects`` of a database that has no Cluster.

    The caller has found that ``database`` (``namespace/name``) does not exist in the control plane. ``objects`` names
    the objects with its labels, such as ``Pod etcd-0``.
    """
    if not objects:
        return []
    return [
        Finding(
            "orphans.present",
            name,
            (
                f"there are objects of Cluster {database}, which does not exist in the control plane: "
                f"{shorten_list(objects)}"
            ),
            "new members would start with the old data and the identity of another database",
            (
                "Members run. If their control plane was lost, run replace_control_plane. Else choose another name"
                if any(item.startswith("Pod ") for item in objects)
                else "Check that they are not needed, then delete them, or choose another name"
            ),
        )
    ]


def check_completeness(name: str, parts: Sequence[str]) -> list[Finding]:
    """Return one warning about the host ``name`` if its credential may not read some facts, and else an empty list.

    ``parts`` names the facts that were not read in words, such as ``nodes`` or ``storage``.
    """
    if not parts:
        return []
    return [
        Finding(
            "access.incomplete",
            name,
            f"this credential may not read {', '.join(parts)}",
            "problems there would not be found",
            "Grant the permissions in access.missing",
            severity=Severity.WARN,
        )
    ]


def check_nodes(name: str, boot_ids: Sequence[str] | None) -> list[Finding]:
    """Return a warning if a cluster has no node that reports a boot ID.

    ``boot_ids`` is None if the nodes were not read, and then there is no warning.
    """
    if boot_ids is None or boot_ids:
        return []
    return [
        Finding(
            "nodes.none",
            name,
            "no node has a boot ID",
            "members need nodes, and without them it is unknown which machines this cluster shares with others",
            "Add a node, or check its kubelet",
            severity=Severity.WARN,
        )
    ]


def check_namespaces(name: str, phases: Mapping[str, str]) -> list[Finding]:
    """Return a finding for each namespace that is being deleted.

    ``phases`` maps each existing namespace to its phase.
    """
    return [
        Finding(
            "namespace.terminating",
            name,
            f"namespace {space} is being deleted",
            "nothing can be created in it",
            "Wait until it is gone, or check its finalizers",
        )
        for space, phase in phases.items()
        if phase == "Terminating"
    ]


def check_pod_role(name: str, rules: Sequence[Any] | None, desired: Sequence[Any] | None) -> list[Finding]:
    """Return a note if the ClusterRole of database Pods has other rules in a data plane than in the control plane.

    ``rules`` are those of the data plane, and None if the role does not exist there. ``desired`` are those of the
    control plane, and None if the operator is not installed yet. With None there is no note.
    """
    if desired is None or rules is None or list(rules) == list(desired):
        return []
    return [
        Finding(
            "pod_role.differs",
            name,
            "the ClusterRole of database Pods differs from the control plane's",
            "Pods have other permissions here",
            "Nothing to do: site updates it",
            severity=Severity.INFO,
        )
    ]


def check_pull_secrets(name: str, missing: Sequence[str]) -> list[Finding]:
    """Return one failure about the host ``name`` if ``missing`` lists any pull Secrets, as ``namespace/name``."""
    message = f"the pull Secret {', '.join(missing)} does not exist"
    impact = "Pods could not get their images"
    cure = "Create it, with its namespace. Or correct kubeblocks_pull_secrets and control_plane_values"
    return [Finding("image.pull_secret_missing", name, message, impact, cure)] if missing else []


# Provisioners that were part of Kubernetes → the CSI drivers that do their work since Kubernetes 1.25.
_REPLACED_PROVISIONERS = {
    "kubernetes.io/aws-ebs": "ebs.csi.aws.com",
    "kubernetes.io/azure-disk": "disk.csi.azure.com",
    "kubernetes.io/cinder": "cinder.csi.openstack.org",
    "kubernetes.io/gce-pd": "pd.csi.storage.gke.io",
}


def check_provisioner(
    name: str, storage_class: str, provisioner: str, drivers: Sequence[str], engine: str = "etcd"
) -> list[Finding]:
    """Return a failure about the host ``name`` if a StorageClass cannot create volumes, and else an empty list.

    That is the case if ``provisioner`` is ``kubernetes.io/no-provisioner``, or is a CSI driver that is not among the
    installed ``drivers``. Only a name with the part ``csi`` counts as such a driver, and an old one such as
    ``kubernetes.io/aws-ebs`` counts as its successor. ``engine`` begins the name of the suggested variable.
    """
    provisioner = _REPLACED_PROVISIONERS.get(provisioner, provisioner)
    if provisioner == "kubernetes.io/no-provisioner":
        message = f"StorageClass {storage_class} does not create volumes"
        impact = "you must create a volume for each member"
    elif ".csi." in f".{provisioner}." and provisioner not in drivers:
        message = f"StorageClass {storage_class} needs CSI driver {provisioner}, which is not installed"
        impact = "a member's volume would stay Pending"
    else:
        return []
    return [
        Finding("storage.cannot_provision", name, message, impact, f"Install the driver, or set {engine}_storage_class")
    ]


def check_excess_permissions(name: str, operator: Mapping[str, Any] | None) -> list[Finding]:
    """Return a warning if the operator's ServiceAccount that the user manages has needless permissions.

    ``operator`` has ``account``, and those permissions in ``excess``. It is None if the Ansible roles manage the
    ServiceAccount.
    """
    excess = (operator or {}).get("excess") or []
    if not operator or not excess:
        return []
    return [
        Finding(
            "operator.access_excess",
            name,
            f"the operator's ServiceAccount {operator['account']} may also {', '.join(excess)}",
            "an attacker in the control plane could do the same on this cluster",
            "Grant it only the rules from the filter kubeblocks.multicluster.operator_rules",
            severity=Severity.WARN,
        )
    ]
