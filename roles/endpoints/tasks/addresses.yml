---
- name: Find the addresses of the members
  kubeblocks.multicluster.endpoints_info:
    namespace: "{{ __endpoints_database.namespace }}"
    name: "{{ __endpoints_database.name }}"
    probe_image: "{{ kubeblocks_bash_image }}"
    request_timeout: "{{ kubeblocks_request_timeout or endpoints_deadline | float / 2 }}"
    render: "{{ __endpoints_render }}"
    directory: "{{ __endpoints_directory if endpoints_directory else omit }}"
  run_once: true
  register: endpoints_result

- name: Create the directory for client configuration
  ansible.builtin.file:
    path: "{{ __endpoints_directory }}"
    state: directory
    mode: "0755"
  run_once: true
  when: endpoints_directory | length > 0

- name: Write the files for TLS
  kubeblocks.multicluster.client_certificates:
    namespace: "{{ __endpoints_database.namespace }}"
    name: "{{ __endpoints_database.name }}"
    directory: "{{ __endpoints_directory }}"
  run_once: true
  when: endpoints_directory | length > 0

- name: Write the client configuration
  ansible.builtin.copy:
    content: "{{ endpoints_result.rendered[item] }}"
    dest: "{{ __endpoints_directory }}/{{ __endpoints_files[item] }}"
    mode: "0644"
  loop: "{{ __endpoints_render }}"
  run_once: true
  when: endpoints_directory | length > 0
