---
# preflight_in_cluster: never                           # default: also check from Pods in the clusters
