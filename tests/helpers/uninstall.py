"""List all objects of a lab, to compare them before site and after uninstall."""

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
    """Delete these databases, each named ``namespace/name``, with the playbook uninstall, and keep the operator."""
    succeed(lab, "uninstall", uninstall_level="databases", uninstall_databases=",".join(keys), **PATIENT)


def list_everything(lab: Lab, contexts: Collection[str] = ()) -> set[str]:
    """Return all objects of these clusters except Events and Leases, each as ``CONTEXT KIND NAMESPACE/NAME``.

    By default, all clusters are read. Only kinds that can be listed and deleted count.
    """
    found = set[str]()
    for context in contexts or [node.name for node in lab.nodes]:
        kinds = kubectl(lab, context, "api-resources", "--verbs=list,delete", "-o", "name").split()
        lines = kubectl(
            lab, context, "get", ",".join(each for each in kinds if each not in _LEFT_OUT), "-A", "-o", _LINES
        )
        found |= {f"{context} {line}" for line in lines.splitlines()}
    return found


def list_before_site(lab: Lab) -> set[str]:
    """Wait until Kubernetes has filled the namespaces of a new lab, and return ``list_everything`` of it.

    The nodes of a new lab can be ready before Kubernetes has created its own objects. Kubernetes fills the namespaces
    only after all its controllers have started, each with a ServiceAccount.
    """

    def find_missing() -> set[str]:
        found = list_everything(lab)
        namespaces = [each.split(" Namespace /") for each in found if " Namespace /" in each]
        return {each.format(*namespace) for each in _IN_EACH_NAMESPACE for namespace in namespaces} - found

    wait_for(find_missing, lambda missing: not missing)
    return list_everything(lab)


def await_same_objects(lab: Lab, before: set[str], contexts: Collection[str] = ()) -> None:
    """Wait until these clusters have exactly the objects of an earlier ``list_everything``, for up to 90 s.

    By default, all clusters are compared. The wait is needed because Kubernetes deletes volumes and other dependents a
    little later.
    """
    expected = {each for each in before if not contexts or each.split()[0] in contexts}
    wait_for(lambda: sorted(list_everything(lab, contexts) ^ expected), lambda different: not different, timeout=90)
