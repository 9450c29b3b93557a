"""Run this collection's modules inside ansible-playbook, and give them what the inventory knows.

That saves a new Python process for each task and host.
"""

import ctypes
import signal
from collections.abc import Container, Mapping
from contextlib import suppress
from typing import Any, ClassVar, cast

from ansible import constants
from ansible.errors import AnsibleActionFail
from ansible.module_utils.common.arg_spec import ArgumentSpecValidator
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.plugins.action import ActionBase
from ansible.template import trust_as_template
from ansible.utils.display import Display

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import (
    OUTPUT,
    RunFunction,
    execute,
    read_side_by_side,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.variables import check_accepted
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module, join_results
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._run import get_run_id
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import (
    Option,
    Spec,
    list_options,
    make_argument_spec,
    make_spec,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.shared import SharedSpec
from ansible_collections.kubeblocks.multicluster.plugins.plugin_utils._accepted import (
    LASTING,
    ONCE,
    is_in_inventory,
    parse_ids,
)

_IN_PROCESS = "kubeblocks_in_process"
_GROUP_OF_SITE = "kubeblocks_available"  # site puts its hosts into it, after preflight
_PR_SET_PDEATHSIG = 1
_CONTEXTS = trust_as_template("hostvars | kubeblocks.multicluster.contexts(groups)")


class InProcess(ActionBase):  # type: ignore[misc]
    """Run a module of this collection as an action plugin, inside ansible-playbook if the task allows that.

    A subclass sets ``SPEC`` and ``RUN`` to those of its module. The module runs in a process of its own if the
    connection is not local, with ``become`` or ``async``, and if the variable ``kubeblocks_in_process`` is false.
    """

    SPEC: ClassVar[type[Spec]]
    RUN: ClassVar[RunFunction]

    _requires_connection = False
    _supports_check_mode = True
    _supports_async = True

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Run the module for one task and host, and return the result of the task.

        If the module has the option ``contexts``, the options that the task does not set are first filled in from the
        inventory. Inside ansible-playbook, the module displays its lines at once, and a task of ``site`` is repeated
        after a timeout. The lines of a module in a process of its own are displayed when it has ended.
        """
        result: dict[str, Any] = super().run(tmp, task_vars)
        return {**result, **self._run_task(task_vars or {})}

    def _run_task(self, task_vars: dict[str, Any]) -> dict[str, Any]:
        """Run the module with the options of the task and of the inventory, and return its result."""
        arguments = dict(self._task.args)
        if issubclass(self.SPEC, SharedSpec):
            arguments |= self._read_inventory(task_vars, {})
        return self._run_module(arguments, task_vars)

    def _run_module(self, arguments: dict[str, Any], task_vars: dict[str, Any]) -> dict[str, Any]:
        """Run the module with these options, here or in a process of its own, and return its result."""
        _require_known_keys(self.SPEC, arguments)
        if self._belongs_here(task_vars):
            return execute(type(self).RUN, self._make_module(arguments, task_vars))
        if issubclass(self.SPEC, SharedSpec):  # on another host the module cannot find the ID of this run
            arguments = {"run_id": str(get_run_id()), **arguments}
        returned = self._execute_module(module_args=arguments, task_vars=task_vars, wrap_async=self._task.async_val)
        for line in returned.pop(OUTPUT, []):
            Display().display(line)
        return dict(returned)

    def _make_module(self, arguments: dict[str, Any], task_vars: dict[str, Any]) -> Module[Any]:
        """Validate the options ``arguments``, and return the Module that ``run()`` gets inside this process.

        The Module displays its lines at once, and is repeated after timeouts if the task belongs to ``site``. As a side
        effect, this worker process will be killed if ansible-playbook is. Raises AnsibleActionFail for invalid options.
        """
        _end_with_playbook()
        validated = ArgumentSpecValidator(make_argument_spec(self.SPEC)).validate(arguments)
        if validated.error_messages:
            raise AnsibleActionFail("\n".join(validated.error_messages))
        params = validated.validated_parameters
        module = Module(make_spec(self.SPEC, params), self._task.check_mode, self._task.diff, Display().display)
        module.private_folder = constants.DEFAULT_LOCAL_TMP
        module.is_patient = _GROUP_OF_SITE in task_vars.get("group_names", ())
        return module

    def _read_inventory(self, task_vars: dict[str, Any], entry: Mapping[str, Any]) -> dict[str, Any]:
        """Map each option that the task does not set to the value that the inventory has for it, if any.

        ``entry`` is the inventory's entry of one database, or empty. Its values win over the variables. Besides the
        options that have a variable, the result can have ``context`` and ``kubeconfig`` of the host, ``accept`` and
        ``contexts``. The last is left out if the task names a context that the inventory does not have. Raises
        AnsibleActionFail for a mistake in the accepted ids.

        The name of a database never comes from a variable: a task that restores or deletes must say which it means.
        """
        declared = {name: each for name, each in list_options(self.SPEC).items() if name not in self._task.args}
        options = self._read_variables(declared, task_vars, entry)
        # Context and kubeconfig come from the inventory together or not at all. In the kubeconfig of this host, a
        # context that the task names could lead to another cluster.
        if "context" in declared and {"control_plane", "data_plane"} & {*task_vars["group_names"]}:
            context = self._templar.template(task_vars.get("kubeblocks_context"))
            options["context"] = context or task_vars["inventory_hostname"]
            kubeconfig = self._templar.template(task_vars.get("kubeblocks_kubeconfig"))
            if kubeconfig and "kubeconfig" in declared:
                options["kubeconfig"] = kubeconfig
        if "accept" in declared and (accepted := self._read_accepted(task_vars)):
            options["accept"] = accepted
        if "contexts" in declared:
            contexts = self._templar.evaluate_expression(_CONTEXTS)
            # A task may also work on a cluster that the inventory does not have.
            if contexts and self._task.args.get("context") in (None, *(each["context"] for each in contexts)):
                options["contexts"] = contexts
        return options

    def _read_variables(
        self, declared: Mapping[str, Option], task_vars: dict[str, Any], entry: Mapping[str, Any]
    ) -> dict[str, Any]:
        """Map the name of each of these options to its value in a database's ``entry``, or else in its variable.

        Only an option that can be set for each database is looked up in ``entry``. A nested record becomes a
        dictionary, which is read in the same way. An option is left out if its value is missing or None, and with
        ``omits_empty`` also if its value is empty or zero.
        """
        options = {}
        for name, option in declared.items():
            if option.is_per_database and option.entry_key in entry:
                value = entry[option.entry_key]
            elif option.variable:
                value = self._templar.template(task_vars.get(option.variable))
            elif option.record and any(each.variable for each in list_options(option.record).values()):
                value = self._read_variables(list_options(option.record), task_vars, entry)
            else:
                continue
            if value and option.is_for_one_run and is_in_inventory(option.variable, _get_host_variables(task_vars)):
                raise AnsibleActionFail(
                    f"Nothing was done, because {option.variable} is set in the inventory, where it would give up data "
                    "in later runs too. Remove it there, and give it with -e."
                )
            if value or (value is not None and not option.omits_empty):
                options[name] = value
        return options

    def _read_accepted(self, task_vars: dict[str, Any]) -> list[str]:
        """Return the ids of the findings that are accepted for this run, or raise AnsibleActionFail for a mistake.

        The ids are those in ``kubeblocks_accept``, followed by those in ``kubeblocks_accept_once``. The playbooks of
        this collection have checked the same before, but a role can also run without them.
        """
        lasting = parse_ids(self._templar.template(task_vars.get(LASTING)))
        once = parse_ids(self._templar.template(task_vars.get(ONCE)))
        is_misplaced = bool(once) and is_in_inventory(ONCE, _get_host_variables(task_vars))
        if mistakes := check_accepted(lasting, once, is_once_in_inventory=is_misplaced):
            raise AnsibleActionFail("\n".join(mistakes))
        return lasting + once

    def _belongs_here(self, task_vars: dict[str, Any]) -> bool:
        """Return whether the module can run in this process: locally, as the same user, and not as an async task.

        The variable ``kubeblocks_in_process`` can switch that off.
        """
        enabled = boolean(self._templar.template(task_vars.get(_IN_PROCESS, True)))
        local = self._connection.transport == "local" and not self._play_context.become
        return bool(local and enabled and not self._task.async_val)


class ForEachDatabase(InProcess):
    """Run a module for each database in the task's option ``entries``, or once if the task does not have that option.

    The databases are read side by side. Those that need a change are then changed one after the other.
    """

    def _run_task(self, task_vars: dict[str, Any]) -> dict[str, Any]:
        """Run the module for each database in the option ``entries``, also after a failure, and join the results.

        The databases are read side by side, and those that need a change are then run one after the other. The result
        has their names in ``succeeded`` and ``unfinished``, as ``namespace/name``. Without ``entries``, the module
        simply runs once. Raises AnsibleActionFail for ``entries`` in an async task.
        """
        entries = self._task.args.get("entries")
        if entries is None:
            return super()._run_task(task_vars)
        if self._task.async_val:
            raise AnsibleActionFail("entries cannot be used with async, which would change all databases at once.")
        calls = {entry["key"]: self._make_arguments(entry, task_vars) for entry in entries}
        quiet = self._read_all(calls, task_vars)
        results = {}
        for key, arguments in calls.items():
            results[key] = quiet.get(key) or self._run_one(key, arguments, task_vars)
            if len(calls) > 1:
                Display().display(f"{key}: {_describe_outcome(results[key])}")
        return _join_databases(results)

    def _read_all(self, calls: Mapping[str, dict[str, Any]], task_vars: dict[str, Any]) -> dict[str, dict[str, Any]]:
        """Read several databases side by side, and return the result of each that needs no change, by its name.

        ``calls`` has the options by ``namespace/name``. Nothing is read for one database alone, or if the module must
        run in a process of its own.
        """
        if len(calls) < 2 or not self._belongs_here(task_vars):
            return {}
        modules = {}
        for key, arguments in calls.items():
            with suppress(AnsibleActionFail):  # it is reported in its turn
                modules[key] = self._make_module(arguments, task_vars)
        return read_side_by_side(type(self).RUN, modules)

    def _run_one(self, key: str, arguments: dict[str, Any], task_vars: dict[str, Any]) -> dict[str, Any]:
        """Run the module for the database ``key``, and return its result. Invalid options give a failed result."""
        try:
            return {"changed": False, **self._run_module(arguments, task_vars)}
        except AnsibleActionFail as problem:
            return {"changed": False, "failed": True, "msg": f"{key}: {problem.message}"}

    def _make_arguments(self, entry: Mapping[str, Any], task_vars: dict[str, Any]) -> dict[str, Any]:
        """Return the options for one database: those of the task without ``entries``, and those of the inventory.

        ``entry`` is the database's entry from the filter ``databases``. It gives ``namespace``, ``name`` and ``etcd``,
        and its settings win over the variables. A ``credentials_secret`` gets the namespace of the etcd itself, or for
        a PostgreSQL that of its coordinator.
        """
        arguments = {**self._task.args, **self._read_inventory(task_vars, entry)}
        del arguments["entries"]
        arguments |= {name: entry[name] for name in ("namespace", "name", "etcd") if name in entry}
        if secret := arguments.get("credentials_secret"):  # it is in the namespace of the etcd
            namespace = entry.get("etcd", entry["key"]).partition("/")[0]
            arguments["credentials_secret"] = {**secret, "namespace": namespace}
        return arguments


def _get_host_variables(task_vars: Mapping[str, Any]) -> Container[str]:
    """Return the variables that the task's host has from the inventory and from the command line."""
    return cast("Container[str]", task_vars["hostvars"][task_vars["inventory_hostname"]])


def _require_known_keys(spec: type[Spec], arguments: Mapping[str, Any]) -> None:
    """Raise AnsibleActionFail if an entry that can have a password has an unknown key, without showing that key.

    Ansible would show it, and after a missing space, as in ``password:secret``, the key is the password.
    """
    for name, declared in list_options(spec).items():
        known = list_options(declared.entries) if declared.entries else {}
        entries = arguments.get(name)
        if not isinstance(entries, list) or not any(each.is_secret for each in known.values()):
            continue
        for number, entry in enumerate(entries, 1):
            if not isinstance(entry, Mapping) or entry.keys() - known.keys():
                raise AnsibleActionFail(
                    f"entry {number} of {name} can only have the keys {', '.join(known)}. What else it has is not "
                    "shown, because it may be a password. Check that a space follows each colon."
                )


def _describe_outcome(result: Mapping[str, Any]) -> str:
    """Return ``changed``, ``nothing to change`` or a text that begins with ``failed``, for one database's result."""
    if result.get("failed"):
        return "failed. The error follows when all databases have had their turn"
    return "changed" if result["changed"] else "nothing to change"


def _join_databases(results: Mapping[str, dict[str, Any]]) -> dict[str, Any]:
    """Merge the results of several databases, which are by ``namespace/name``, into the result of the task.

    It lists the databases that have failed as ``unfinished``, and the others as ``succeeded``. It is ``changed`` if any
    is, and has all diffs and warnings. If any has failed, it fails with all their messages, and its other keys come
    from the failed results alone. For those keys, the last result wins.
    """
    failures = {key: result for key, result in results.items() if result.get("failed")}
    joined = join_results(*(failures or results).values())
    joined["changed"] = any(result["changed"] for result in results.values())
    joined["diff"] = join_results(*results.values())["diff"]
    joined["warnings"] = [text for result in results.values() for text in result.get("warnings", [])]
    joined["succeeded"] = [key for key in results if key not in failures]
    joined["unfinished"] = list(failures)
    if failures:
        joined["msg"] = "\n".join(result["msg"] for result in failures.values())
    return {name: value for name, value in joined.items() if value or name not in ("diff", "warnings")}


def _end_with_playbook() -> None:
    """Let Linux kill this worker process if ansible-playbook is killed.

    Otherwise the worker would go on next to the run that continues its work.
    """
    with suppress(OSError, AttributeError):  # other systems do not have this
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
