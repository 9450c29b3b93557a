---
metrics_enabled: false
metrics_namespace: monitoring
metrics_labels: {}
metrics_directory: ""
metrics_runbook_url: docs/how-to/alerts.md
metrics_image: "{{ __common_quay }}/prometheuscommunity/postgres-exporter:v0.17.1"
