---
# Made by make generate from plugins/module_utils/_spec. Change that.
uninstall_level: namespaces
uninstall_databases: []
uninstall_record: "{{ inventory_dir | default('~', true) }}/.uninstall-{{ inventory_file | default('', true) | basename }}.json"
