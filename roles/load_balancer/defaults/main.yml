---
# Made by make generate from plugins/module_utils/_spec. Change that.
load_balancer_version: 0.16.2
load_balancer_chart_repo: https://metallb.github.io/metallb
load_balancer_chart_ref: metallb
load_balancer_values: {}
load_balancer_class: ""
load_balancer_addresses: []
load_balancer_layer2: true
load_balancer_interfaces: []
load_balancer_bgp_peers: []
load_balancer_bgp_advertisements: []
