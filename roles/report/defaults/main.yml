---
report_page: "{{ (inventory_dir ~ '/on-call.md') if inventory_dir | default('', true) else '' }}"
report_html: ""
report_json: ""
