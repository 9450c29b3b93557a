---
- name: Images | List those of each PostgreSQL
  ansible.builtin.set_fact:
    postgresql_images: >-
      {{ __entries | map(attribute='image', default=postgresql_image)
      + __entries | map(attribute='proxy_image', default=postgresql_proxy_image)
         + __with_backups | map(attribute='backup_image', default=postgresql_backup_image) }}
  vars:
    __entries: "{{ __common_databases | selectattr('engine', 'eq', 'postgresql') }}"
    __with_backups: >-
      {{ __entries if postgresql_backup_key_file else __entries | selectattr('backup_key_file', 'defined') }}
  tags: [postgresql]
