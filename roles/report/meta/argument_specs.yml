---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Show the status of all clusters
    description:
      - Queries all contexts in parallel. Shows a table, and returns the data in C(report_result).
    author: The kubeblocks.multicluster authors
    options:
      report_page:
        description: Where C(site) writes the page for the person on call. By default C(on-call.md)
          in the inventory. Empty for none.
        type: str
        default: INVENTORY_DIR/on-call.md
      report_html:
        description: A file for the status as a page, with a map of the clusters.
        type: str
        default: ""
      report_json:
        description: A file for the same as JSON.
        type: str
        default: ""
