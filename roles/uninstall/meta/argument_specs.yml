---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Remove what site has created
    description:
      - Deletes databases, the operator, load balancers and namespaces. Leaves what was there before.
    author: The kubeblocks.multicluster authors
    options:
      uninstall_level:
        description: C(databases), C(operator), C(load_balancers), C(namespaces) or C(cilium).
          Each includes those before it.
        type: str
        choices: [databases, operator, load_balancers, namespaces, cilium]
        default: namespaces
      uninstall_databases:
        description: Databases to delete with all their data, as C(namespace/name).
        type: list
        elements: str
        default: []
      uninstall_record:
        description: File that says what is left in dead clusters. By default a hidden one
          in the inventory.
        type: path
        default: INVENTORY_DIR/.uninstall-INVENTORY_FILE.json
