---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Move the primary of a PostgreSQL, or the leader of an etcd
    description:
      - Moves the leader to a member that you name, or away from clusters where work is planned.
    author: The kubeblocks.multicluster authors
    options:
      switchover_member:
        description: Pod that should lead, for example C(etcd-etcd-0). By default one outside
          C(switchover_avoid).
        type: str
        default: ""
      switchover_avoid:
        description: Clusters in which the leader should not be.
        type: list
        elements: str
        default: []
