#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""Give one cluster the CA of the mesh, and optionally sign the certificates of its mesh API.

The CA is created once and saved in the control plane. Private keys are only copied from Secret to Secret.
"""

from __future__ import annotations

DOCUMENTATION = r"""
module: mesh_certificates
short_description: Create the CA and certificates of a Cilium Cluster Mesh
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - The CA of the mesh is the Secret C(cilium-ca) of the control plane. If it does not exist, the CA that most data
    planes of the mesh have is copied. If no cluster has one, a new CA is created, valid for ten years.
  - The cluster gets the same Secret. If it already has another CA, the module fails and writes nothing.
  - With O(managed), only the control plane has the private key of the CA. It is removed from other clusters.
  - With O(managed), the four certificates of the mesh API are signed. They are replaced if they were signed by another
    CA, have other names, or expire soon.
  - Private keys are only copied from Secret to Secret. They never appear in options, results, diffs or files.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.mesh_certificates
  - kubeblocks.multicluster._options
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.writes
requirements:
  - cryptography (Python package)
"""

EXAMPLES = r"""
- name: Create the mesh's CA
  kubeblocks.multicluster.mesh_certificates:
    context: k8s-1
    contexts: "{{ hostvars | kubeblocks.multicluster.contexts(groups) }}"
    control_plane_uid: "{{ verified.identity.control_plane_uid }}"
    cluster: k8s-1
"""

RETURN = r"""
fingerprint:
  description: SHA-256 of the CA's certificate. Empty in check mode if there is none yet.
  returned: success
  type: str
renewed:
  description: Secrets of the certificates that were signed, with the reason.
  returned: success
  type: dict
objects:
  description: The objects that were written, or would be in check mode.
  returned: success
  type: list
  elements: dict
"""

import base64
from collections.abc import Mapping
from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._cluster_mesh.collect import CA_SECRET
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._contexts import Contexts
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.certificates import (
    RENEWAL_SHARE,
    CertificateSpec,
    check_ca,
    create_ca,
    find_renewal_reason,
    get_fingerprint,
    require_cryptography,
    sign_certificate,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.client import Client
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.cluster_info import (
    read_cluster_uid,
    require_cluster_uid,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ApiError, ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import (
    Change,
    SecretData,
    object_path,
    read_secret,
    summarize_steps,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.ownership import OWN_LABELS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.parallel import query_all
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.agreement import (
    choose_version,
    list_versions,
    select_accepted,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.network import MeshCertificatesSpec

_RISK = "mesh.existing_ca"


_COMMON_NAME = "Cilium CA"
_DEADLINE = 15.0
_KEEP = {"helm.sh/resource-policy": "keep"}


def run(module: Module[MeshCertificatesSpec]) -> dict[str, Any]:
    """Copy the mesh's CA to the task's cluster, and with the option ``managed`` sign its mesh API certificates.

    If the control plane has no CA yet, it first gets that of the data planes, or a new one. With ``managed``, only the
    control plane's own cluster has the CA's private key, which is removed from any other. Secrets that Helm owns are
    annotated so that Helm keeps them. Returns ``changed``, ``objects``, the CA's ``fingerprint``, and as ``renewed``
    the reason for each certificate that was signed. Raises ModuleError and writes nothing to the task's cluster if the
    CAs differ, or if the CA cannot sign.
    """
    require_cryptography()
    spec = module.spec
    client = module.client()
    ca, ca_changes = _read_or_create_ca(module, client)
    own_ca = read_secret(client, spec.namespace, CA_SECRET)
    if own_ca and own_ca.get("ca.crt", b"").strip() != ca["ca.crt"].strip():
        raise ModuleError(
            f"{spec.context}: cannot join this cluster: it has another CA than the mesh, and replacing the CA "
            "of a running cluster requires a rotation. Rotate to the same Secret cilium-ca in every cluster, with "
            "tls.caBundle."
        )
    needs_key = not spec.managed or read_cluster_uid(client) == _get_control_plane_uid(module)
    changes = _keep_secrets_of_helm(client, spec)
    changes += plan_ca_copy(spec.namespace, ca, own_ca, needs_key=needs_key)
    reasons = _find_renewal_reasons(spec, client, ca) if spec.managed else {}
    for certificate in make_certificate_specs(spec):
        if certificate.secret in reasons:
            files = sign_certificate(ca, certificate, spec.days)
            changes.append(
                Change(None, _make_secret(spec.namespace, certificate.secret, files, kind="kubernetes.io/tls"))
            )
    if not module.check_mode:
        for change in changes:
            write = client.apply if change.observed is None else client.patch
            write(object_path(change.desired), change.desired)
    return {
        **summarize_steps([*ca_changes, *changes]),
        # In check mode a new CA would be different each time.
        "fingerprint": "" if ca_changes and module.check_mode else get_fingerprint(ca["ca.crt"]),
        "renewed": reasons,
    }


def _keep_secrets_of_helm(client: Client, spec: MeshCertificatesSpec) -> list[Change]:
    """Return a change that adds ``helm.sh/resource-policy: keep`` to each Secret of the mesh that Helm owns.

    Only the Secrets of the CA and of the four certificates count, unless they have that annotation already. Nothing is
    written. Helm owns them if Cilium was installed with other values, and would delete what the new values lack.
    """
    names = [CA_SECRET, *(certificate.secret for certificate in make_certificate_specs(spec))]
    secrets = client.list(f"/api/v1/namespaces/{spec.namespace}/secrets", metadata_only=True)
    observed = {secret["metadata"]["name"]: secret["metadata"].get("annotations") or {} for secret in secrets}
    return [
        Change(_make_annotations(spec, name, {}), _make_annotations(spec, name, _KEEP))
        for name in names
        if "meta.helm.sh/release-name" in observed.get(name, {}) and not _KEEP.items() <= observed[name].items()
    ]


def _make_annotations(spec: MeshCertificatesSpec, name: str, annotations: Mapping[str, str]) -> dict[str, Any]:
    """Return the body of a Secret in Cilium's namespace that has only its name and these annotations."""
    metadata = {"namespace": spec.namespace, "name": name, "annotations": dict(annotations)}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata}


def plan_ca_copy(namespace: str, ca: SecretData, own_ca: SecretData, *, needs_key: bool) -> list[Change]:
    """Return the change, if any, that gives a cluster its copy of the mesh's CA, with or without the private key.

    ``own_ca`` is the data of the cluster's present Secret, and empty if it has none. An existing Secret only gets or
    loses the private key, as ``needs_key`` says.
    """
    if not own_ca:
        files = {name: content for name, content in ca.items() if needs_key or name != "ca.key"}
        return [Change(None, _make_secret(namespace, CA_SECRET, files))]
    if ("ca.key" in own_ca) == needs_key:
        return []

    def make_patch(key: bytes | None) -> dict[str, Any]:
        """Return a merge patch for the CA's Secret that sets its private key, or deletes the key if ``key`` is None."""
        metadata = {"namespace": namespace, "name": CA_SECRET}
        data = {"ca.key": None if key is None else base64.b64encode(key).decode()}
        return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": data}

    return [Change(make_patch(own_ca.get("ca.key")), make_patch(ca["ca.key"] if needs_key else None))]


def _read_or_create_ca(module: Module[MeshCertificatesSpec], client: Client) -> tuple[SecretData, list[Change]]:
    """Return the mesh's CA from the control plane, where it is first saved if it is missing, and a list of changes.

    The CA is the data of its Secret, with ``ca.crt`` and ``ca.key`` as bytes. A control plane without a CA gets that of
    the data planes, or else a new one. The list then has that one change, which check mode only plans, and is otherwise
    empty. Raises ModuleError if the CA cannot sign, or if none can be chosen because data planes do not respond or do
    not agree.
    """
    namespace = module.spec.namespace
    control_plane = _make_control_plane_client(module)
    existing = read_secret(control_plane, namespace, CA_SECRET)
    others = {} if existing else _read_cas(module, client)
    # Another host of this run may have created it meanwhile, and copied it to its own cluster.
    existing = existing or read_secret(control_plane, namespace, CA_SECRET)
    ca = existing or _choose_ca(module.spec, others) or create_ca(_COMMON_NAME)
    problem = check_ca(ca.get("ca.crt", b""), ca.get("ca.key", b""))["problem"]
    if problem:
        raise ModuleError(
            f"{control_plane.context}: cannot use the mesh's CA: {problem}. Restore Secret {namespace}/{CA_SECRET} "
            "from a backup."
        )
    if existing:
        return existing, []
    body = _make_secret(namespace, CA_SECRET, ca)
    if module.check_mode:
        return ca, [Change(None, body)]
    try:
        control_plane.create(object_path(body).rpartition("/")[0], body)
    except ApiError as refused:
        if refused.status != 409:
            raise
        return read_secret(control_plane, namespace, CA_SECRET), []  # another host of this run created it first
    return ca, [Change(None, body)]


def _find_renewal_reasons(spec: MeshCertificatesSpec, client: Client, ca: SecretData) -> dict[str, str]:
    """Read the certificates of the mesh API, and map the Secret's name of each that must be replaced to the reason.

    A certificate must be replaced if it is missing, is not signed by ``ca``, does not fit its key or its desired names,
    or has less than half of the option ``days`` left. ``ca`` is the data of the CA's Secret.
    """
    min_seconds_left = RENEWAL_SHARE * spec.days * 86400
    reasons = {
        certificate.secret: find_renewal_reason(
            read_secret(client, spec.namespace, certificate.secret), ca["ca.crt"], certificate, min_seconds_left
        )
        for certificate in make_certificate_specs(spec)
    }
    return {secret: reason for secret, reason in reasons.items() if reason}


def make_certificate_specs(spec: MeshCertificatesSpec) -> list[CertificateSpec]:
    """Return the Secret and the names for each of the four certificates of a cluster's mesh API.

    They are the certificates ``server``, ``admin``, ``remote`` and ``local``. Cilium's etcd grants permissions by their
    common names.
    """
    prefix = "clustermesh-apiserver"
    cluster = spec.cluster
    names = [f"{prefix}.cilium.io", "*.mesh.cilium.io", f"{prefix}.{spec.namespace}.svc", "127.0.0.1", "::1"]
    return [
        CertificateSpec(f"{prefix}-server-cert", f"{prefix}.cilium.io", [*names, *spec.server_names]),
        CertificateSpec(f"{prefix}-admin-cert", f"admin-{cluster}"),
        CertificateSpec(f"{prefix}-remote-cert", "remote"),
        CertificateSpec(f"{prefix}-local-cert", f"local-{cluster}"),
    ]


def _make_control_plane_client(module: Module[MeshCertificatesSpec]) -> Client:
    """Return a client for the control plane, or raise ModuleError if its identity is not the expected one."""
    contexts = Contexts(module.spec)
    control_plane = contexts.client(contexts.control)
    require_cluster_uid(control_plane, _get_control_plane_uid(module), "store the mesh's CA")
    return control_plane


def _read_cas(module: Module[MeshCertificatesSpec], client: Client) -> dict[str, SecretData]:
    """Return the data of the CA's Secret in each data plane of the mesh, which is empty where there is none.

    The keys are inventory hosts. ``client`` is used for the task's own cluster. Raises ModuleError unless all of them
    respond, because a new CA may only be created if none has one.
    """
    spec = module.spec
    contexts = Contexts(spec, by="name")
    members = [name for name in contexts.data if (contexts[name].mesh or {}).get("id")]

    def query(name: str) -> SecretData:
        other = client if contexts[name].context == spec.context else contexts.client(name)
        return read_secret(other, spec.namespace, CA_SECRET)

    answers, problems = query_all(members, query, _DEADLINE)
    if problems:
        lines = "\n".join(f"  {name}: {problem}" for name, problem in problems.items())
        reason = "these clusters do not respond, and may already have one"
        raise ModuleError(f"{spec.context}: cannot create the CA of the mesh: {reason}:\n{lines}")
    return answers


def _choose_ca(spec: MeshCertificatesSpec, answers: Mapping[str, SecretData]) -> SecretData:
    """Return the CA that the data planes already have, or an empty dictionary if none has one.

    ``answers`` has the data of the CA's Secret by inventory host, which is empty where there is none. The result has
    ``ca.crt``, and ``ca.key`` if any data plane has the private key. Raises ModuleError if they have different CAs. It
    also does unless at least two and more than half of them have the CA, or the risk ``mesh.existing_ca=ID`` is
    accepted, because a single data plane could otherwise decide whom all clusters trust.
    """
    cas = {name: ca for name, ca in answers.items() if ca}
    versions = list_versions({name: ca.get("ca.crt", b"").strip().decode(errors="replace") for name, ca in cas.items()})
    if len(versions) > 1:
        raise ModuleError(
            f"{spec.context}: cannot choose the CA of the mesh: {' and '.join(cas)} have different ones. Use "
            "the same Secret cilium-ca in every cluster. Where one is in use, rotate it with tls.caBundle."
        )
    if versions and not choose_version(versions, len(answers), select_accepted(spec.accept, _RISK)):
        raise ModuleError(
            f"{spec.context}: cannot choose the CA of the mesh: Secret {spec.namespace}/{CA_SECRET} only "
            f"exists in {', '.join(cas)}, so somebody could have created it there. If all clusters may trust it, add "
            f"{_RISK}={versions[0].id} to kubeblocks_accept_once:\n{versions[0].content}"
        )
    chosen = next((ca for ca in cas.values() if "ca.key" in ca), next(iter(cas.values()), {}))
    return {name: content for name, content in chosen.items() if name in ("ca.crt", "ca.key")}


def _make_secret(namespace: str, name: str, files: SecretData, *, kind: str = "Opaque") -> dict[str, Any]:
    """Return the body of a Secret of the type ``kind``, with our labels and the annotation that makes Helm keep it.

    ``files`` maps each key to its plain bytes, which are encoded in base64 here. Without the annotation, Helm would
    delete the CA when its values change.
    """
    metadata: dict[str, Any] = {
        "namespace": namespace,
        "name": name,
        "labels": dict(OWN_LABELS),
        "annotations": dict(_KEEP),
    }
    data = {key: base64.b64encode(value).decode() for key, value in sorted(files.items())}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": kind, "data": data}


def _get_control_plane_uid(module: Module[MeshCertificatesSpec]) -> str:
    """Return the identity that the control plane must have: the option ``control_plane_uid``, or the verified one.

    No cluster is asked. The result is "" if neither is known.
    """
    return module.spec.control_plane_uid or module.uids.get(Contexts(module.spec).control, "")


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(MeshCertificatesSpec, run)


if __name__ == "__main__":
    main()
