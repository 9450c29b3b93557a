---
__report_has_page: "{{ __report_is_of_site | default(false) and report_page | length > 0 and not ansible_check_mode }}"
