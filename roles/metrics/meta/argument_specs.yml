---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Let Prometheus see the databases, and give it alerts
    description:
      - Runs an exporter beside each member of a PostgreSQL, and gives the Prometheus of each data plane
        targets and alerts.
    author: The kubeblocks.multicluster authors
    options:
      metrics_directory:
        description: Where to write C(rules.yml) and C(scrape.yml), for a Prometheus without
          its operator. Not in the inventory.
        type: str
        default: ""
      metrics_enabled:
        description: Whether to do that. If it is turned off again, the exporters and the
          objects for Prometheus are deleted.
        type: bool
        default: false
      metrics_namespace:
        description: That of your Prometheus in each data plane. Only its Pods may reach
          the metrics of etcd and of the exporters.
        type: str
        default: monitoring
      metrics_image:
        description: The image of the exporter.
        type: str
        default: quay.io/prometheuscommunity/postgres-exporter:v0.17.1
      metrics_labels:
        description: 'Labels by which your Prometheus selects PodMonitors and PrometheusRules,
          such as C({release: monitoring}).'
        type: dict
        default: {}
      metrics_runbook_url:
        description: Where your people can read the page on alerts. Each alert links to
          its section there.
        type: str
        default: docs/how-to/alerts.md
