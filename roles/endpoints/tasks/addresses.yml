---
- name: Find the addresses of the members, and write the files for clients
  kubeblocks.multicluster.database_endpoints:
    namespace: "{{ __endpoints_database.namespace }}"
    name: "{{ __endpoints_database.name }}"
    probe_image: "{{ kubeblocks_bash_image }}"
    request_timeout: "{{ kubeblocks_request_timeout or endpoints_deadline | float / 2 }}"
    render: "{{ __endpoints_render }}"
    directory: "{{ __endpoints_directory if endpoints_directory else omit }}"
  run_once: true
  register: endpoints_result
