# Private to this collection.
"""Gives a running PostgreSQL the users, databases, extensions and slots of the inventory."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from .._kube.errors import ApiError, ModuleError
from .._kube.objects import Writes, summarize_steps, write_steps
from .._kube.wait import wait_until
from .._module import join_results
from .._report import FatalFinding
from . import logins
from .passwords import make_password, make_role_verifier
from .patroni import run_sql, send
from .roll import MemberRoll
from .rules import roles, slots
from .rules.accounts import ACCOUNTS, QUIET
from .rules.logins import Login
from .rules.parameters import Problem
from .rules.roles import ABSENT, Catalog, Entry, Step, select
from .rules.settings import get_slots

_SESSION = [*QUIET, "SET statement_timeout = '50s'", "SET default_transaction_read_only = off"]


@dataclass
class Users:
    """``roll``: whose members all work. ``failures``: what one team can cause is reported at the end, so that it does
    not hold up the others. All methods raise ApiError and ModuleError."""

    roll: MemberRoll
    lines: list[str] = field(default_factory=list)
    failures: set[str] = field(default_factory=set)

    @property
    def users(self) -> list[Entry]:
        return [each for each in self.roll.module.params["users"] if each["name"] not in ACCOUNTS]

    @property
    def databases(self) -> list[Entry]:
        return list(self.roll.module.params["databases"])

    def update(self) -> dict[str, Any]:
        """A password is recorded before the server gets it, is in the Secrets only afterwards, and stays in both until
        its user has been dropped."""
        roll, catalog = self.roll, self.read_catalog()
        recorded = logins.read_logins(roll.control, roll.clients, roll.database)
        chosen = self._choose_logins(recorded or {}, catalog)
        record, secrets = self._plan_logins(chosen) if recorded is not None or chosen else ([], [])
        if (record or secrets) and not roll.module.check_mode:
            roll.lock()
            if logins.read_logins(roll.control, roll.clients, roll.database) != recorded:
                raise ModuleError(f"{roll.database.key}: another run has just changed its users. Run again.")
            write_steps(record)
        self.change_server(catalog, {name: each.password for name, each in chosen.items()}, secrets)
        writes = [*record, *secrets, *self._forget_dropped(chosen)]
        self._raise_failures()
        diff = {"prepared": "\n".join(f"{roll.database.key}: {line}" for line in self.lines)}
        written = summarize_steps([step for _client, step in writes])
        return join_results(
            {"changed": written["changed"], "diff": written.get("diff", [])},
            {"changed": bool(self.lines), "diff": diff},
        )

    def change_server(self, catalog: Catalog, passwords: Mapping[str, str], secrets: Writes) -> None:
        """``secrets``: are written as soon as their passwords work, whatever fails afterwards."""
        users, databases, key = self.users, self.databases, self.roll.database
        verifiers = {name: make_role_verifier(key, name, password) for name, password in passwords.items()}
        self._run(roles.plan_users(users, passwords, verifiers, catalog))
        self._write(secrets)
        self._run(roles.plan_databases(databases, catalog))
        catalog = self.read_catalog() if self.lines else catalog
        self._run([*roles.plan_pins(catalog), *roles.plan_rights(users, databases, catalog)])
        requested: dict[str, list[Entry]] = {"postgres": []}
        requested |= {name: roles.list_extensions(each) for name, each in select(databases).items()}
        for name, extensions in requested.items():
            self._update_extensions(name, extensions, catalog)
        self._update_slots()
        self._run(roles.plan_drops(users, databases, catalog))

    def _plan_logins(self, chosen: Mapping[str, Login]) -> tuple[Writes, Writes]:
        """Their record, and their Secrets."""
        places = self.roll.control, self.roll.clients, self.roll.database
        return logins.plan_record(*places, chosen), logins.plan_secrets(*places, chosen, self.failures)

    def _forget_dropped(self, chosen: Mapping[str, Login]) -> Writes:
        kept = {name: each for name, each in chosen.items() if name not in select(self.users, ABSENT)}
        writes = [each for part in self._plan_logins(kept) for each in part] if kept != chosen else []
        self._write(writes)
        return writes

    def _write(self, writes: Writes) -> None:
        for write in [] if self.roll.module.check_mode else writes:
            self.roll.lock()
            try:
                write_steps([write])
            except ApiError as problem:
                self.failures.add(str(problem))

    def _update_extensions(self, name: str, requested: Sequence[Entry], catalog: Catalog) -> None:
        is_open = catalog.databases.get(name, {}).get("datallowconn")  # check mode has not made it
        try:
            found = self._ask(roles.READ_EXTENSIONS, name) if is_open else roles.NEW_DATABASE
        except ApiError as problem:
            self._add_failure(f"read the extensions of {roles.show(name)}", problem)
        else:
            for step in roles.plan_extensions(name, requested, found):
                self._try(step)

    def _choose_logins(self, recorded: Mapping[str, Login], catalog: Catalog) -> dict[str, Login]:
        """A user that was made with SQL keeps its password, unless a Secret needs a known one."""
        chosen = dict(recorded)
        for name, user in select(self.users).items():
            is_renewed = name in self.roll.module.params["new_passwords"]
            known = user["password"] or (recorded[name].password if name in recorded and not is_renewed else "")
            if known or is_renewed or user["secret_namespaces"] or not catalog.roles.get(name, {}).get("rolpassword"):
                first = next(iter(roles.list_databases_of(user, self.databases)), "")
                chosen[name] = Login(known or make_password(), first, user["secret_namespaces"])
        return chosen

    def _update_slots(self) -> None:
        roll, requested = self.roll, self.roll.module.params["slots"]
        primary = roll.members.reports[self._primary]
        self._refuse(slots.find_changed_slots(requested, primary.slots))
        patch = slots.make_patch(requested, get_slots(primary.settings))
        self._announce(f"{'keep' if each else 'give up'} slot {name} on all members" for name, each in patch.items())
        if requested and not roll.module.check_mode:
            if patch:
                send(
                    roll.get_client(primary.pod), roll.database.namespace, primary.pod, "PATCH config", {"slots": patch}
                )
            self._await_slots(select(requested), select(requested, ABSENT))

    def _await_slots(self, present: Mapping[str, Entry], absent: Mapping[str, Entry]) -> None:
        """Patroni restarts a replica to give it a logical slot, and drops none: see make_settings."""
        roll = self.roll

        def find_missing() -> list[str]:
            lines = roll.members.find_problems()
            for pod, report in roll.members.reports.items():
                lines += [f"{pod} lacks slot {name}" for name in present if name not in report.slots]
                for name in absent.keys() & report.slots.keys():
                    lines.append(f"{pod} still has slot {name}, which a reader may be using")
                    run_sql(roll.get_client(pod), roll.database.namespace, pod, [slots.make_drop(name)])
            if lines:
                roll.read()
            return lines

        self._announce(f"drop slot {name}" for name in absent if name in roll.members.reports[self._primary].slots)
        timeout = roll.module.params["wait_timeout"]
        if missing := wait_until(find_missing, timeout, roll.module.display, subject=roll.database.key, pause=2):
            raise ModuleError(
                f"{roll.database.key}: {'; '.join(missing)}, after {timeout} s. Check its log, and run again."
            )

    @property
    def _primary(self) -> str:
        return self.roll.await_primary("check its users").pod

    def read_catalog(self) -> Catalog:
        """Unless the inventory does not fit it."""
        catalog = Catalog(**self._ask(roles.READ_CATALOG))
        self._refuse(roles.find_conflicts(self.users, self.databases, catalog))
        return catalog

    def _ask(self, query: str, database: str = "postgres") -> Any:
        client, namespace = self.roll.get_client(self._primary), self.roll.database.namespace
        return json.loads(run_sql(client, namespace, self._primary, [query], database))

    def _announce(self, lines: Iterable[str]) -> None:
        module = self.roll.module
        for line in lines:
            if not module.check_mode:
                self.roll.lock()
            module.display(f"{self.roll.database.key}: {'would ' if module.check_mode else ''}{line}")
            self.lines.append(line)

    def _run(self, steps: Iterable[Step]) -> None:
        for step in steps:
            if not self._try(step):
                self._raise_failures()

    def _try(self, step: Step) -> bool:
        client, namespace = self.roll.get_client(self._primary), self.roll.database.namespace
        self._announce([step.line])
        try:
            if not self.roll.module.check_mode:
                run_sql(client, namespace, self._primary, [*_SESSION, *step.statements], step.database)
        except ApiError as problem:
            self._add_failure(step.line, problem)
            return False
        return True

    def _add_failure(self, action: str, problem: ApiError) -> None:
        reason = problem.reason.rstrip(".")
        self.failures.add(f"{self.roll.database.key}: cannot {action}: {reason}. Correct that, and run again.")

    def _raise_failures(self) -> None:
        if self.failures:
            raise ModuleError("\n".join(sorted(self.failures)), changed=len(self.lines) > len(self.failures))

    def _refuse(self, problems: Iterable[Problem]) -> None:
        key = self.roll.database.key
        if findings := [str(FatalFinding("postgresql.option", key, *texts)) for texts in problems]:
            raise ModuleError("\n  ".join([f"cannot change the users, databases and slots of {key}:", *findings]))
