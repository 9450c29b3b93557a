---
- name: Objects | Apply the template
  ansible.builtin.import_tasks: ../../common/tasks/objects.yml
  vars:
    __common_objects: "{{ lookup('ansible.builtin.template', 'objects.yml.j2') | from_yaml_all | select | list }}"
