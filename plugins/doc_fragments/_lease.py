# Private to this collection. Keep in sync with LEASE_OPTIONS in plugins/module_utils/_run_lock.py.
"""Document the options of modules that hold the Lease against other runs."""

from __future__ import annotations


class ModuleDocFragment:
    """Hold the documentation of the options ``accept`` and ``run_id`` of modules that take the Lease."""

    DOCUMENTATION = r"""
options:
  accept:
    description:
      - Use V(lease.held=ID) to continue although the run with this ID may still be active. The message has the ID.
    type: list
    elements: str
    default: []
  run_id:
    description: ID of this run, for the record and the Lease. Set automatically.
    type: str
    default: ""
"""
