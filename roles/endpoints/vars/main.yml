---
__endpoints_files:
  env: "{{ endpoints_result.engine }}.env"
  haproxy: haproxy.cfg
  envoy: envoy.yaml
  dns: zone.db
  kubernetes: kubernetes.yaml
# PostgreSQL has only one format.
__endpoints_render: "{{ endpoints_render | intersect(['env']) if __common_database == __common_postgresql else endpoints_render }}"
