"""Read and change the certificates of the etcd and the PostgreSQL in a lab."""

import base64
import json
import re
from collections.abc import Mapping
from typing import Any

import pytest
import trustme

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.objects import decode_secret
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import tls as rules
from helpers.failover import ETCD_RESOURCES, get_object
from helpers.load_balancers import ETCD
from helpers.playbooks import kubectl
from helpers.postgresql import DATABASE, MEMBERS, NAMESPACE, apply_postgresql, call_for
from helpers.waiting import wait_until
from helpers.written_rows import WRITER_CA
from lab.inventory import ACCEPTED
from lab.settings import Lab

BOTH = (ETCD, DATABASE)


def read_secret(lab: Lab, database: Mapping[str, str], suffix: str = "tls", context: str = "control") -> dict[str, str]:
    """Return the decoded data of a database's Secret ``NAME-SUFFIX``, by default that with its certificates."""
    return decode_secret(get_object(lab, "secrets", f"{database['name']}-{suffix}", database["namespace"], context))


def apply_etcd(lab: Lab, *accept: str, **options: Any) -> dict[str, Any]:
    """Apply the lab's etcd as site does, and return the result of the module etcd_cluster, also if it fails.

    The module runs in this process, which saves the time that Ansible takes. ``accept`` has the ids of risks to accept
    besides those of the lab.
    """
    return call_for(lab, "etcd_cluster", ETCD, resources=ETCD_RESOURCES, accept=[*ACCEPTED, *accept], **options)


def apply_both(lab: Lab, *accept: str, **options: Any) -> list[dict[str, Any]]:
    """Apply the etcd and then the PostgreSQL with these options, and return the results of both modules.

    Fails if one of the modules has failed.
    """
    results = [apply_etcd(lab, *accept, **options), apply_postgresql(lab, accept=[*accept], **options)]
    assert not any(each.get("failed") for each in results), results
    return results


def shorten_certificates(lab: Lab, days: float) -> None:
    """Give the etcd and the PostgreSQL new certificates that expire after so many days."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(rules, "DAYS", days)
        patch.setattr(rules, "RENEWAL_DAYS", 0)
        apply_both(lab, tls_names=[f"for-{days:.0f}-days.invalid"])


def find_ca_risks(text: str) -> list[str]:
    """Return the ids ``tls.new_ca=…`` that occur in this text, sorted and without duplicates."""
    return sorted({*re.findall(r"tls\.new_ca=[0-9a-f]+", text)})


def await_clients(lab: Lab) -> None:
    """Wait until the writers' Pods in all data planes have the CAs that the PostgreSQL publishes.

    Each of these Pods gets an annotation, which makes its kubelet update the mounted file at once.
    """
    published = read_secret(lab, DATABASE)[rules.PUBLISHED]
    for context in MEMBERS:
        # Otherwise the kubelet takes up to a minute and a half.
        kubectl(lab, context, "annotate", "--overwrite", "-n", NAMESPACE, "pod/writer", f"ca={hash(published)}")
    command = ("exec", "-n", NAMESPACE, "writer", "--", "cat", WRITER_CA)
    wait_until(lambda: {kubectl(lab, context, *command) for context in MEMBERS} == {published}, pause=1)


def make_ca_secret(database: Mapping[str, str], own: trustme.CA, root: trustme.CA | None = None) -> dict[str, Any]:
    """Return the Secret ``NAME-ca`` with which a user gives a database a CA of their own.

    ``own`` is that CA. ``root`` is the root CA above it, if ``own`` is an intermediate CA.
    """
    blobs = {"tls.crt": own.cert_pem, "tls.key": own.private_key_pem} | ({"ca.crt": root.cert_pem} if root else {})
    metadata = {"namespace": database["namespace"], "name": f"{database['name']}-ca"}
    data = {name: base64.b64encode(blob.bytes()).decode() for name, blob in blobs.items()}
    return {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": metadata, "data": data}


def replace_secret(lab: Lab, secret: Mapping[str, Any]) -> None:
    """Delete this Secret in the control plane, and create it again with the given content."""
    kubectl(lab, "control", "replace", "--force", "-f", "-", stdin=json.dumps(secret))


def list_containers(lab: Lab, *namespaces: str) -> set[str]:
    """Return the IDs of the containers of all Pods in these namespaces of the data planes."""
    path = "jsonpath={.items[*].status.containerStatuses[*].containerID}"
    listings = [kubectl(lab, each, "get", "pods", "-n", name, "-o", path) for each in MEMBERS for name in namespaces]
    return {each for listing in listings for each in listing.split()}
