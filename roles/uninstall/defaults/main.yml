---
uninstall_level: namespaces
uninstall_databases: []
uninstall_record: "{{ inventory_dir | default('~', true) }}/.uninstall-{{ inventory_file | default('', true) | basename }}.json"
