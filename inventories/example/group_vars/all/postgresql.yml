---
postgresql_name: db                                     # without a name, site creates no PostgreSQL
# postgresql_version: 18                                # the next three cannot be changed later, nor can this one
# postgresql_placement: [k8s-1, k8s-2, k8s-3]
# postgresql_storage: 10Gi
# postgresql_resources: {requests: {cpu: 100m, memory: 512Mi}, limits: {cpu: "2", memory: 2Gi}}
# postgresql_parameters: {max_connections: 200}
