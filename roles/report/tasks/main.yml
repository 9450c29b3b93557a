---
- name: Read the state of every context
  kubeblocks.multicluster.status_info:
    namespace: "{{ __common_chosen[0].namespace }}"
    name: "{{ __common_chosen[0].name }}"
    others: "{{ __common_chosen | map(attribute='key') }}"
    everything: "{{ kubeblocks_database | length == 0 }}"
    replicas: "{{ etcd_replicas | default(omit) }}"
  run_once: true
  register: report_result
  tags: [report]

- name: Add the mesh, and write the files whatever it answers
  run_once: true
  tags: [report]
  block:
    # Only the control plane knows which of its members are marked.
    - name: Read the state of the mesh
      kubeblocks.multicluster.mesh_info:
        request_timeout: 5
        deadline: 15
      register: report_mesh
      when:
        - __common_has_mesh
        - report_result.overview.clusters | selectattr('plane', 'eq', 'control') | selectattr('responds') | list
          | length > 0
  always:
    # Also in check mode, because they change no cluster.
    - name: Write the status as a page and as JSON
      ansible.builtin.copy:
        content: >
          {{ __report_overview | kubeblocks.multicluster.status_page(__common_inventories) if item.key == 'html'
             else __report_overview | to_nice_json(indent=2, sort_keys=false) }}
        dest: "{{ item.value | expanduser | realpath }}"
        mode: "0644"
      vars:
        __report_no_mesh:
          id: status.mesh_unknown
          subject: mesh
          severity: warn
          text: "mesh: its state is unknown"
          command: null
        __report_warnings: "{{ [__report_no_mesh] if report_mesh is failed else report_mesh.findings | default([]) }}"
        __report_overview: "{{ report_result.overview | kubeblocks.multicluster.with_warnings(__report_warnings) }}"
      loop: "{{ {'html': report_html, 'json': report_json} | dict2items | selectattr('value') }}"
      loop_control:
        label: "{{ item.value }}"
      check_mode: false
      diff: false
      changed_when: false

# No cluster changes with it, and an inventory may be read-only.
- name: Write the page for the person on call
  ansible.builtin.template:
    src: on-call.md.j2
    dest: "{{ report_page | expanduser | realpath }}"
    mode: "0644"
  diff: false
  run_once: true
  register: __report_page
  changed_when: false
  failed_when: false
  when:
    - __report_has_page
    # The module would need half a second to find that nothing has changed.
    - >-
      lookup('ansible.builtin.template', 'on-call.md.j2') | trim
      != lookup('ansible.builtin.file', report_page | expanduser | realpath, errors='ignore')
  tags: [report]

- name: Say where it is
  ansible.builtin.debug:
    msg: >-
      {{ (__report_page.msg ~ '. Set report_page.') if __report_page.msg | default('') else 'Print ' ~ report_page }}
  run_once: true
  when: __report_has_page
  tags: [report]

# site has checked its databases itself, unless --check or --tags left them out.
- name: End with an error if somebody has to act
  ansible.builtin.fail:
    msg: "{{ __report_failures | join(', and ') }}. The first lines above say what to do."
  vars:
    __report_failures: "{{ report_result.status_report.failures + report_mesh.failures | default([]) }}"
  run_once: true
  when:
    - __report_failures | length > 0
    - not __report_is_of_site | default(false)
  tags: [report]

- name: End site with an error if a database has failed
  ansible.builtin.fail:
    msg: "site has not finished {{ __report_failed | join(', ') }}. The errors above say why."
  vars:
    __report_opened: >-
      {{ groups.data_plane | map('extract', hostvars, ['__endpoints_opened', 'results']) | select('defined')
      | flatten }}
    __report_signed: >-
      {{ groups.data_plane | map('extract', hostvars, ['__endpoints_signed', 'results']) | select('defined')
      | flatten }}
    __report_results: "{{ __report_opened + __report_signed }}"
    __report_failed: >-
      {{ [__common_failed_etcds, __report_results | select('failed') | map(attribute='item.key'),
          postgresql_result.unfinished | default([])] | flatten | unique }}
  when: __report_failed | length > 0
  tags: [always]
