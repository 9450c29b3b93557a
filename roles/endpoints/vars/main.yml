---
# PostgreSQL has only one format.
__endpoints_formats: "{{ endpoints_render | kubeblocks.multicluster.as_list }}"
__endpoints_render: >-
  {{ __endpoints_formats | intersect(['env']) if __endpoints_database.engine == 'postgresql' else __endpoints_formats }}
# Files of the same engine have the same names, so each further database gets a folder.
__endpoints_first: >-
  {{ __common_databases | selectattr('engine', 'eq', __endpoints_database.engine) | map(attribute='key') | first
  | default('') }}
# Ansible's own modules would begin a relative path at the playbook, inside of this collection.
__endpoints_directory: >-
  {{ endpoints_directory | expanduser | realpath ~ ('' if __endpoints_first in ['', __endpoints_database.key] else '/'
  ~ __endpoints_database.key) }}
