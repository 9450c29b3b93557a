---
control_plane_values: {}
control_plane_etcd_values: {}
control_plane_token_seconds: 31536000
control_plane_lost: ""
