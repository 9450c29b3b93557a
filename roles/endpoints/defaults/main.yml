---
endpoints_client_exposure: none
endpoints_scope: internal
endpoints_annotations: {}
endpoints_deadline: 10
endpoints_render: []
endpoints_directory: ""
endpoints_vantage: ""
endpoints_bind: 127.0.0.1:2379
