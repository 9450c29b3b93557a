---
DOCUMENTATION:
  name: status_page
  short_description: The status as a page
  version_added: 0.1.0
  description:
    - Makes one file of HTML that loads nothing else. All text in it is escaped.
  positional: inventories
  options:
    _input:
      description: The C(overview) of M(kubeblocks.multicluster.status_info).
      type: dict
      required: true
    inventories:
      description: The options of C(ansible-playbook) for the commands on the page.
      type: str
      required: true

EXAMPLES: |
  content: "{{ status.overview | kubeblocks.multicluster.status_page('-i inventory') }}"

RETURN:
  _value:
    description: The page.
    type: str
