"""Lists all objects of a lab, to compare them before site and after uninstall."""

from __future__ import annotations

from collections.abc import Collection

from helpers.etcd_repairs import succeed
from helpers.playbooks import PATIENT, kubectl
from helpers.waiting import wait_for
from lab.settings import Lab

UNINSTALL = "playbooks/uninstall.yml"
_LEFT_OUT = ("events", "events.events.k8s.io", "leases.coordination.k8s.io")
_IN_EACH_NAMESPACE = ("{} ServiceAccount {}/default", "{} ConfigMap {}/kube-root-ca.crt")
_LINES = 'jsonpath={range .items[*]}{.kind} {.metadata.namespace}/{.metadata.name}{"\\n"}{end}'


def delete_databases(lab: Lab, *keys: str) -> None:
    """Delete databases with the playbook, and keep the operator. ``keys``: their namespace/name."""
    succeed(lab, "uninstall", uninstall_level="databases", uninstall_databases=",".join(keys), **PATIENT)


def list_everything(lab: Lab, contexts: Collection[str] = ()) -> set[str]:
    """Context, kind, namespace and name, without Events and Leases. By default in all clusters."""
    found = set[str]()
    for context in contexts or [node.name for node in lab.nodes]:
        kinds = kubectl(lab, context, "api-resources", "--verbs=list,delete", "-o", "name").split()
        lines = kubectl(
            lab, context, "get", ",".join(each for each in kinds if each not in _LEFT_OUT), "-A", "-o", _LINES
        )
        found |= {f"{context} {line}" for line in lines.splitlines()}
    return found


def list_before_site(lab: Lab) -> set[str]:
    """The same in a new lab, whose nodes can be ready before Kubernetes has created its own objects. It fills the
    namespaces only after all its controllers have started, each with a ServiceAccount."""

    def find_missing() -> set[str]:
        found = list_everything(lab)
        namespaces = [each.split(" Namespace /") for each in found if " Namespace /" in each]
        return {each.format(*namespace) for each in _IN_EACH_NAMESPACE for namespace in namespaces} - found

    wait_for(find_missing, lambda missing: not missing)
    return list_everything(lab)


def await_same_objects(lab: Lab, before: set[str], contexts: Collection[str] = ()) -> None:
    """Kubernetes deletes volumes and other dependents a little later."""
    expected = {each for each in before if not contexts or each.split()[0] in contexts}
    wait_for(lambda: sorted(list_everything(lab, contexts) ^ expected), lambda different: not different, timeout=90)
