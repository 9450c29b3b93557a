"""Format the reference page of all findings, from their catalog."""

from collections.abc import Sequence

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._findings import catalog

_INTRODUCTION = """# Refusals

<!-- Made by make generate from plugins/module_utils/_findings/catalog.py. Change that. -->

A playbook checks first, and lists all reasons at once for which it stops, with what to do. A reason ends with its id,
such as `[failover.multiple]`. Some risks can be accepted by this id. Where an id has a part such as `=ID`, the message
has its value, so that you only accept this one case. Two variables accept risks:

- `kubeblocks_accept` is for lasting facts of an installation, and belongs in the inventory.
- `kubeblocks_accept_once` adds ids for one run. It is refused in an inventory. Only this variable can accept what
  deletes data, marks a cluster or gives up commits.

```console
ansible-playbook -i inventory kubeblocks.multicluster.failover -e failover_names=k8s-2,k8s-3 \\
  -e kubeblocks_accept_once=failover.multiple,failover.majority_marked
```

The column "accept" says `always` if both variables can accept a finding, `once` if only `kubeblocks_accept_once` can,
and `never` if neither can. A finding with `no need` is a warning or a note, and stops no run.
"""
_ACCEPTANCE = {catalog.LASTING: "always", catalog.ONCE: "once", catalog.NEVER: "never", catalog.NEEDLESS: "no need"}
# The heading of each section, its introduction, and its findings.
_SECTIONS = (
    ("## PostgreSQL", "", catalog.POSTGRESQL),
    ("## preflight and site", "Some of these are only warnings, if the case is a mild one.", catalog.PREFLIGHT),
    ("### Placement of etcd", "", catalog.PLACEMENT),
    ("### The mesh", "`preflight` reports them too.", catalog.MESH),
    (
        "## failover and failback",
        "If a check fails, no mark is changed. The run ends with the command that accepts the risks. It has your "
        "inventory,\nnames, purpose, reason and choice about orphans. Add other options yourself.",
        catalog.FAILOVER,
    ),
    ("## restore of etcd", "", catalog.RESTORE),
    ("## Other ids", "", catalog.OTHERS),
    (
        "## status",
        "These are no refusals. [The JSON of the status](metrics.md#the-json-of-the-status) has their ids, so that a "
        "monitor\ncan match them.",
        catalog.STATUS,
    ),
)


def _format_table(kinds: Sequence[catalog.Kind]) -> str:
    """Return a Markdown table with a row for each kind of finding, and only the columns that say something."""
    columns = {"id": [f"`{kind.id}`" for kind in kinds], "reason": [kind.meaning for kind in kinds]}
    if any(kind.cure for kind in kinds):
        columns["what to do"] = [kind.cure for kind in kinds]
    if any(kind.acceptance != catalog.NEEDLESS for kind in kinds):
        columns["accept"] = [_ACCEPTANCE[kind.acceptance] for kind in kinds]
    rows = [f"| {' | '.join(cells)} |" for cells in zip(*columns.values(), strict=True)]
    return "\n".join([f"| {' | '.join(columns)} |", "|---" * len(columns) + "|", *rows])


def format_page() -> str:
    """Return the whole Markdown page: the introduction, and then a section for each group of findings."""
    paragraphs = [_INTRODUCTION.rstrip()]
    for heading, introduction, kinds in _SECTIONS:
        paragraphs += filter(None, [heading, introduction, _format_table(kinds)])
    return "\n\n".join(paragraphs) + "\n"
