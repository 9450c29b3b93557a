# Private to this collection.
"""Build the scrape configuration and the rules for Prometheus, as plain files and as objects of its operator.

The functions are pure.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from ..._kube import network_policies
from ..._kube.ownership import OWN_LABELS
from .database import COMPONENT_LABEL, Database
from .services import DATABASE_LABEL

API_VERSION = "monitoring.coreos.com/v1"
_NAME = "kubeblocks-multicluster"
_DATABASE = "kubeblocks_database"  # the label of all series, with namespace/name
_INTERVAL = "15s"
_OVERDUE = "kubeblocks_certificate_overdue_timestamp_seconds"
_INSTANCE = "app.kubernetes.io/instance"
Body = dict[str, Any]


@dataclass(frozen=True)
class Source:
    """Describe a program whose metrics Prometheus scrapes."""

    name: str
    port: str  # the name of the port in the Pod
    component: str = ""  # the component in the Cluster, if the program runs in a member
    label: str = _INSTANCE  # the label of its Pods whose value is the name of the database
    has_tls: bool = False
    # If this is not 0, it is the number of a port that only Prometheus may reach, because each request costs the
    # database memory or a session. It is scraped in place of ``port``, and the Pod need not declare it.
    number: int = 0

    @property
    def selected(self) -> dict[str, str]:
        """Return the label of the component as a dictionary that selects Pods, or {} if there is no component."""
        return {COMPONENT_LABEL: self.component} if self.component else {}


def _get_meta(name: str) -> str:
    """Return the meta label of Prometheus' discovery for a name: ``__meta_kubernetes_pod_name`` for ``pod_name``.

    Each character other than a letter or a digit becomes an underscore.
    """
    return f"__meta_kubernetes_{re.sub(r'[^a-zA-Z0-9]', '_', name)}"


def _list_relabelings(source: Source) -> list[Body]:
    """Return the relabelings that add the label of the database, and set the port if the source has a number.

    The keys are spelled as in a file of Prometheus, and not as in a PodMonitor.
    """
    names = [_get_meta("namespace"), _get_meta(f"pod_label_{source.label}")]
    steps: list[Body] = [{"source_labels": names, "separator": "/", "target_label": _DATABASE}]
    if source.number:
        address = {"source_labels": ["__address__"], "regex": "(.+):[0-9]+", "replacement": f"$1:{source.number}"}
        steps.append(address | {"target_label": "__address__"})
    return steps


def make_scrape_configs(sources: Sequence[Source], namespaces: Sequence[str]) -> Body:
    """Return the content of a file for Prometheus' ``scrape_config_files``, with one job for each source.

    ``namespaces`` are those of the databases. Certificates are not verified, because an expired certificate must not
    end its own alert, and nothing secret is sent.
    """
    return {"scrape_configs": [_make_job(source, namespaces) for source in sources]}


def _make_job(source: Source, namespaces: Sequence[str]) -> Body:
    """Return the scrape job that finds the running Pods of one source in these namespaces."""
    patterns = {f"pod_label_{name}": value for name, value in {source.label: ".+", **source.selected}.items()}
    patterns |= {"pod_container_port_name": source.port, "pod_phase": "Running"}
    steps: list[Body] = [
        {"source_labels": [_get_meta(name)], "regex": pattern, "action": "keep"} for name, pattern in patterns.items()
    ]
    copied = {"namespace": "namespace", "pod": "pod_name"}
    steps += [{"source_labels": [_get_meta(name)], "target_label": label} for label, name in copied.items()]
    return {
        "job_name": f"{_NAME}-{source.name}",
        "scrape_interval": _INTERVAL,
        **({"scheme": "https", "tls_config": {"insecure_skip_verify": True}} if source.has_tls else {}),
        "kubernetes_sd_configs": [{"role": "pod", "namespaces": {"names": list(namespaces)}}],
        "relabel_configs": steps + _list_relabelings(source),
    }


def make_policy(database: Database, source: Source, namespace: str) -> Body:
    """Return a NetworkPolicy that lets the Pods in ``namespace`` reach the metrics port ``source.number``."""
    peer = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}
    spec = {
        "podSelector": {"matchLabels": {source.label: database.name, **source.selected}},
        "policyTypes": ["Ingress"],
        "ingress": [{"from": [peer], "ports": [{"protocol": "TCP", "port": source.number}]}],
    }
    labels = {**OWN_LABELS, DATABASE_LABEL: database.workload}
    metadata = {"namespace": database.namespace, "name": f"{database.name}-{source.name}-metrics", "labels": labels}
    return {
        "apiVersion": network_policies.API_VERSION,
        "kind": network_policies.KIND,
        "metadata": metadata,
        "spec": spec,
    }


def make_rules(alerts: Sequence[Mapping[str, Any]], page: str, overdue: Mapping[str, float]) -> Body:
    """Return the content of a rule file for Prometheus, with the alerts and the times when certificates are overdue.

    ``alerts`` are rules of Prometheus, and each gets a ``runbook_url`` to its section of the URL ``page``. ``overdue``
    says for each database and for the mesh when one of its certificates has a quarter of its life left, in seconds
    since the epoch. Each entry other than 0 becomes a recording rule.
    """
    rules: list[Body] = [
        {"record": _OVERDUE, "expr": f"vector({seconds:.0f})", "labels": {"issued_for": name}}
        for name, seconds in sorted(overdue.items())
        if seconds
    ]
    rules += [
        {**each, "annotations": {**each["annotations"], "runbook_url": f"{page}#{each['alert'].lower()}"}}
        for each in alerts
    ]
    return {"groups": [{"name": _NAME, "interval": _INTERVAL, "rules": rules}]}


def make_monitors(
    namespace: str, sources: Sequence[Source], namespaces: Sequence[str], labels: Mapping[str, Any]
) -> list[Body]:
    """Return a PodMonitor for each source, for the Prometheus Operator.

    The objects are in ``namespace``, and get the user's ``labels``. ``namespaces`` are those of the databases.
    """
    return [
        _make_object("PodMonitor", namespace, f"{_NAME}-{each.name}", labels, _make_monitor(each, namespaces))
        for each in sources
    ]


def make_rule_object(namespace: str, rules: Body, labels: Mapping[str, Any]) -> Body:
    """Return the PrometheusRule in this namespace with the user's ``labels``, from the result of ``make_rules``."""
    return _make_object("PrometheusRule", namespace, _NAME, labels, rules)


def _make_object(kind: str, namespace: str, name: str, labels: Mapping[str, Any], spec: Body) -> Body:
    """Return an object of the Prometheus Operator that has the user's labels and our own."""
    texts = {key: str(value) for key, value in labels.items()}
    metadata = {"namespace": namespace, "name": name, "labels": {**texts, **OWN_LABELS}}
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}


def _make_monitor(source: Source, namespaces: Sequence[str]) -> Body:
    """Return the spec of a PodMonitor that scrapes one source in these namespaces."""
    keys = {"source_labels": "sourceLabels", "target_label": "targetLabel"}
    steps = [{keys.get(key, key): value for key, value in each.items()} for each in _list_relabelings(source)]
    endpoint: Body = {"port": source.port, "interval": _INTERVAL, "relabelings": steps}
    endpoint |= {"scheme": "https", "tlsConfig": {"insecureSkipVerify": True}} if source.has_tls else {}
    selector = {"matchLabels": source.selected, "matchExpressions": [{"key": source.label, "operator": "Exists"}]}
    return {
        "namespaceSelector": {"matchNames": list(namespaces)},
        "selector": selector,
        "podMetricsEndpoints": [endpoint],
    }
