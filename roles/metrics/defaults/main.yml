---
# Made by make generate from plugins/module_utils/_spec. Change that.
metrics_directory: ""
metrics_enabled: false
metrics_namespace: monitoring
metrics_image: "{{ __common_quay }}/prometheuscommunity/postgres-exporter:v0.17.1"
metrics_labels: {}
metrics_runbook_url: docs/how-to/alerts.md
