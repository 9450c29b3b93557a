# Private to this collection.
"""Document the attributes of the modules: check mode, diff mode and idempotence."""


class ModuleDocFragment:
    """Hold the documentation of check mode and idempotence, and of diff mode for modules that write or only read."""

    DOCUMENTATION = r"""
options: {}
attributes:
  check_mode:
    description: Can run in C(check_mode) and return what it would do, without writing anything.
    support: full
  idempotent:
    description: A second run right after the first changes nothing.
    support: full
"""

    # For modules that write.
    WRITES = r"""
options: {}
attributes:
  diff_mode:
    description: Returns what changes, or would change, when in diff mode.
    support: full
"""

    # For modules that only read.
    INFO = r"""
options: {}
attributes:
  diff_mode:
    description: Returns what changes, or would change, when in diff mode.
    support: N/A
    details: It changes nothing.
"""

    # For modules that are a step of a playbook.
    INTERNAL = r"""
options: {}
notes:
  - This module is internal. It is one step of a role of this collection, and its options and results can change in any
    version. Use the playbook or the role.
"""
