# Private to this collection.
"""Define what a module's ``run()`` gets, whether it runs as a module or as an action plugin."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Generic, TypeVar, cast

from ._kube.client import Client
from ._kube.kubeconfig import make_client_config
from ._report import SECRETS, hide_secrets
from ._spec.option import Spec
from ._spec.shared import OneContextSpec, SharedSpec

# A function that only needs the shared options is declared with ``Module``, and accepts a module with any of them.
SpecT_co = TypeVar("SpecT_co", bound=Spec, default=SharedSpec, covariant=True)


@dataclass
class Module(Generic[SpecT_co]):
    """Hold the options and modes of one module call, its output, and a folder for files that later tasks need."""

    spec: SpecT_co
    check_mode: bool = False
    diff: bool = False
    output: Callable[[str], None] = lambda _text: None
    warnings: list[str] = field(default_factory=list)
    # Deleted when ansible-playbook ends. Empty if the module runs in a process of its own.
    private_folder: str = ""
    # Context → UID of its cluster, as verified before run() is called.
    uids: dict[str, str] = field(default_factory=dict)
    # The module is run again after a timeout. That suits the tasks of site, which go on where an earlier run has ended.
    is_patient: bool = False

    def warn(self, text: str) -> None:
        """Add a warning to the result of the task, unless it has the same warning already."""
        if text not in self.warnings:
            self.warnings.append(text)

    def display(self, *lines: str) -> None:
        """Show lines to the user without secrets, at once unless the module runs in a process of its own.

        Pass each line of a table as an argument of its own, because a result may leave those lines out.
        """
        for line in lines:
            self.output(hide_secrets(line, SECRETS))

    def client(self, at_least: float = 0) -> Client:
        """Return a Kubernetes client for the context of this task.

        ``at_least`` is the minimum timeout of a request in seconds, whatever the user has set. Raises TypeError if the
        module has no context of its own, and ApiError if the kubeconfig does not have the context.
        """
        if not isinstance(self.spec, OneContextSpec):
            raise TypeError("this module has no context of its own")
        return Client(make_client_config(self.spec, max(self.spec.request_timeout, at_least)))

    def with_spec[Other: Spec](self, spec: Other) -> Module[Other]:
        """Return a copy of this Module with the options ``spec``. It shares the output, warnings and verified UIDs."""
        return replace(cast("Module[Other]", self), spec=spec)


def join_results(*steps: Mapping[str, Any]) -> dict[str, Any]:
    """Merge the results of a module's steps into one result, which is changed if any step has changed something.

    Each step must have ``changed``. ``diff`` lists the diffs of the steps that have changed something. For any other
    key, the last step that has it wins.
    """
    changed = [step for step in steps if step["changed"]]
    diffs = [step["diff"] if isinstance(step["diff"], list) else [step["diff"]] for step in changed if "diff" in step]
    joined = {key: value for step in steps for key, value in step.items()}
    return joined | {"changed": bool(changed), "diff": [diff for each in diffs for diff in each]}
