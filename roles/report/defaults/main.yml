---
# Made by make generate from plugins/module_utils/_spec. Change that.
report_page: "{{ (inventory_dir ~ '/on-call.md') if inventory_dir | default('', true) else '' }}"
report_html: ""
report_json: ""
