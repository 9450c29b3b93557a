---
# Names of the contexts in KubeBlocks. People may also use the names of hosts, and those in the kubeconfig.
__failover_aliases: "{{ __failover_identity.identity.names }}"
__failover_contexts: "{{ failover_names | select('in', __failover_aliases) | map('extract', __failover_aliases) }}"
# Addresses of the remaining members that this host can reach.
__failover_reachable_addresses: >-
  {{ endpoints_result.endpoints | rejectattr('context', 'in', __failover_contexts) | map(attribute='addresses') | flatten
     | selectattr('reached.host', 'defined') | rejectattr('reached.host', 'none') }}
__failover_remaining_endpoints: >-
  {{ __failover_reachable_addresses | map(attribute='host') | zip(__failover_reachable_addresses | map(attribute='port')) | map('join', ':')
     | unique | map('regex_replace', '^', 'https://' if __failover_has_tls else '') }}
__failover_has_tls: "{{ 'https' in __failover_reachable_addresses | map(attribute='scheme') }}"
__failover_tls_secret: "{{ __common_secret | combine({'namespace': __common_database.namespace, 'name': __common_database.name ~ '-tls'}) }}"
# Seconds for a drill to check, mark and wait, and then to check again, unmark and wait. After that, the watchdog undoes it.
__failover_drill_limit: "{{ (2 * failover_window + failover_drill_seconds) | int }}"
__failover_undo_limit: "{{ (4 * failover_window + failover_drill_seconds + failover_members_timeout) | int }}"
# Variables with which the watchdog runs the playbook failback, in addition to those of the command line: those of this
# role, and the shared ones that it needs.
__failover_variables: >-
  {{ query('ansible.builtin.varnames', '^failover_(?!.*result)',
           '^kubeblocks_(namespace|release|database|helm_binary|probe_image|bash_image|pull_secrets|tolerations|request_timeout)$',
           '^kubeblocks_pod_(labels|annotations)$') }}
__failover_undo: "{{ dict(__failover_variables | zip(query('ansible.builtin.vars', *__failover_variables))) }}"
