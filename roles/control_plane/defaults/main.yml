---
# Made by make generate from plugins/module_utils/_spec. Change that.
control_plane_values: {}
control_plane_etcd_values: {}
control_plane_lost: ""
control_plane_token_seconds: 31536000
