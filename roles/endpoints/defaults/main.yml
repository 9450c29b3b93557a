---
# Made by make generate from plugins/module_utils/_spec. Change that.
endpoints_directory: ""
endpoints_render: []
endpoints_vantage: ""
endpoints_bind: 127.0.0.1:2379
endpoints_deadline: 10.0
endpoints_client_exposure: none
endpoints_scope: internal
endpoints_annotations: {}
