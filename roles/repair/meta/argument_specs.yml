---
# The options are made by make generate from plugins/module_utils/_spec. Change them there.
argument_specs:
  main:
    short_description: Repair members of a database that cannot recover by themselves
    description:
      - Replaces members that lost their disk, were removed from etcd, never started or have wrong data,
        one at a time. Makes room in an etcd that has reached its quota.
    author: The kubeblocks.multicluster authors
    options:
      repair_wait_timeout:
        description: Seconds to wait for each step. A large database may need more until
          a new member has caught up.
        type: int
        default: 900
      repair_marked:
        description: Marked clusters that respond again, and whose members are repaired
          too.
        type: list
        elements: str
        default: []
      repair_new_volumes:
        description: Members whose volume is full, broken, lost, or smaller than C(etcd_storage).
          It is deleted and created again. This is refused in an inventory.
        type: list
        elements: str
        default: []
      repair_compact:
        description: Whether to compact and defragment the database even if it is not full.
        type: bool
        default: false
      repair_cluster_id:
        description: If the members belong to several etcds, the cluster ID of the one to
          keep. The data of the others is renamed, and stays in their volumes.
        type: str
        default: ""
