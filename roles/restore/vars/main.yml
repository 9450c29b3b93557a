---
__restore_is_postgresql: "{{ __common_database.engine == 'postgresql' }}"
__restore_names_backup: "{{ restore_backup != '' or restore_target_time != '' or restore_name != '' }}"
__restore_name: "{{ restore_name or __common_database.name }}"
__restore_entry: >-
  {{ __common_database | combine({'name': __restore_name, 'key': __common_database.namespace ~ '/' ~ __restore_name}) }}
