---
- name: Images | List that of the exporter
  ansible.builtin.set_fact:
    metrics_images: >-
      {{ [metrics_image] if metrics_enabled | bool and __common_databases | selectattr('engine', 'eq', 'postgresql')
      else [] }}
  tags: [metrics]
