# Private to this collection.
"""Give a running PostgreSQL the users, SQL databases, extensions and slots of the inventory."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from typing import Any

from .._findings.finding import Finding, select_blocking
from .._guard.places import INVALID_DATABASE
from .._kube.errors import ApiError, ModuleError
from .._kube.objects import Writes, summarize_steps, write_steps
from .._kube.wait import wait_until
from .._module import join_results
from .logins import LoginSecrets, plan_record, read_logins
from .passwords import make_password, make_role_verifier
from .patroni import run_sql, send
from .roll import SetupRoll
from .rules import contents, roles, slots
from .rules.accounts import ACCOUNTS, QUIET
from .rules.contents import Contents, Declared
from .rules.logins import Login, Logins, choose_database, get_earlier_choice
from .rules.members import Report
from .rules.parameters import Problem
from .rules.roles import ABSENT, Catalog, Entry, Step, select, show
from .rules.settings import get_slots

_LIMITS = ["SET statement_timeout = '50s'", "SET lock_timeout = '15s'"]
_SESSION = [*QUIET, *_LIMITS, "SET default_transaction_read_only = off"]


@dataclass
class Users:
    """Update the users, SQL databases, extensions and slots of one PostgreSQL, and the Secrets of its users.

    If something fails for one user or database, the others are still done, and ``update`` fails at its end. So no team
    can hold up another. All methods raise ApiError and ModuleError if the server itself cannot be asked.
    """

    roll: SetupRoll
    lines: list[str] = field(default_factory=list)  # what was done in the server
    failures: list[str] = field(default_factory=list)
    settled: dict[str, Login] = field(default_factory=dict)  # the logins whose planned database can be used now
    check_record: Callable[[], object] = bool  # is called before each write

    @property
    def users(self) -> list[Entry]:
        """Return the entries of the users in the inventory, without those of our own accounts."""
        return [each for each in self.roll.module.spec.users if each["name"] not in ACCOUNTS]

    @property
    def databases(self) -> list[Entry]:
        """Return the entries of the SQL databases in the inventory."""
        return list(self.roll.module.spec.databases)

    @cached_property
    def secrets(self) -> LoginSecrets:
        """Return the object that writes the Secrets of applications, and collects its writes and failures."""
        return LoginSecrets(self.roll.module, self.roll.clients, self.roll.database, self._lock)

    def update(self) -> dict[str, Any]:
        """Update the server, the record of logins and the users' Secrets, and return the result of the module.

        A password is recorded before the server gets it, and is in the Secrets only afterwards. It stays in both until
        its user has been dropped. Another SQL database is only recorded, and in the Secrets, when it can be used.
        Raises ModuleError at the end if anything has failed.
        """
        roll = self.roll
        catalog = self.read_catalog()
        recorded = read_logins(roll.control, roll.clients, roll.database)
        self.check_record = cache(partial(self._require_record, recorded))
        chosen = self._choose_logins(recorded or {}, catalog)
        has_record = recorded is not None or bool(chosen)
        writes = self._record(chosen) if has_record else []
        dropped = self.change_server(catalog, chosen)
        kept = {name: login for name, login in (chosen | self.settled).items() if name not in dropped}
        if has_record:
            self.secrets.delete_obsolete(kept | dict.fromkeys(dropped, Login("")))
        if kept != chosen:
            writes += self._record(kept)
        for name, login in self.settled.items():
            self.secrets.write(name, login)
        writes += self.secrets.written
        if failures := self.failures + self.secrets.failures:
            raise ModuleError("\n".join(dict.fromkeys(failures)), changed=bool(self.lines or writes))
        diff = {"prepared": "\n".join(f"{roll.database.key}: {line}" for line in self.lines)}
        written = summarize_steps([step for _client, step in writes])
        return join_results(
            {"changed": written["changed"], "diff": written.get("diff", [])},
            {"changed": bool(self.lines), "diff": diff},
        )

    def change_server(self, catalog: Catalog, logins: Logins) -> set[str]:
        """Create, change and drop the users, SQL databases, rights, extensions and slots, as the inventory asks.

        Returns the absent users that the server no longer has. What fails is added to ``failures``. A Secret is written
        as soon as its login works, whatever fails afterwards. The SQL database postgres can get the extension
        pg_stat_statements without an entry.
        """
        catalog = self._reopen_databases(catalog)
        declared = select(self.databases)
        accepted = [name for name, entry in declared.items() if self._check_database(entry, catalog)]
        unready = [name for name in declared if name not in accepted or not catalog.is_ready(declared[name])]
        working = self._update_users(catalog, logins, unready)
        usable = [name for name in accepted if self._prepare_database(declared[name], catalog)]
        if self.lines:
            catalog = self.read_catalog()
        failed = declared.keys() - {*usable}
        for name in catalog.databases:
            self._update_rights(name, catalog, is_refused=name in failed)
        with_extensions = {name: declared[name] for name in usable if declared[name]["extensions"]}
        for entry in ({"postgres": {"name": "postgres", "extensions": []}} | with_extensions).values():
            self._update_extensions(self._make_declared(entry, catalog))
        for name in working:
            if logins[name].database in unready and logins[name].database in usable:
                self.secrets.write(name, logins[name])
            if logins[name].planned and logins[name].planned not in failed:
                self.settled[name] = replace(logins[name], database=logins[name].planned, planned="")
        self._update_slots(failed)
        return self._drop_absent(catalog, {declared[name]["template"] for name in failed})

    def _make_declared(self, entry: Entry, catalog: Catalog) -> Declared:
        """Combine the entry of a SQL database with the catalog, and with the name and scope of the PostgreSQL."""
        return Declared(self.roll.database.key, self.roll.setup.scope, entry, catalog)

    def _lock(self) -> None:
        """Take the Lease, and raise ModuleError if another run has changed the record of logins since it was read.

        A run only takes the Lease for its first write, so another run may have come in between.
        """
        self.roll.lock()
        self.check_record()

    def _require_record(self, expected: Logins | None) -> None:
        """Raise ModuleError if another run has changed the record of logins since it was read as ``expected``."""
        roll = self.roll
        if read_logins(roll.control, roll.clients, roll.database) != expected:
            raise ModuleError(f"{roll.database.key}: another run has just changed its users. Run again.")

    def _record(self, logins: Logins) -> Writes:
        """Save these logins as the record of logins, unless in check mode, and return the writes.

        The record goes to the control plane and beside each member. The Lease is taken if anything is written. The
        writes are empty if nothing differs.
        """
        roll = self.roll
        writes = plan_record(roll.control, roll.clients, roll.database, logins)
        if writes and not roll.module.check_mode:
            self._lock()
            write_steps(writes)
        return writes

    def _choose_logins(self, recorded: Logins, catalog: Catalog) -> dict[str, Login]:
        """Return the logins to record, with the password, namespaces and planned SQL database of each user.

        The result is by user, and keeps the ``recorded`` users that have left the inventory. A password comes from the
        inventory, or else from the record, and is generated if neither has one or a new one is asked for. A user that
        has got its password with SQL gets no login, unless a Secret needs a known password or a new one is asked for.

        A new choice of a SQL database is announced, which takes the Lease, and an unclear one is added to ``failures``.
        """
        chosen = dict(recorded)
        for name, user in select(self.users).items():
            before = recorded.get(name, Login(""))
            is_renewed = name in self.roll.module.spec.new_passwords
            earlier = get_earlier_choice(user, self.databases, before)
            database = choose_database(user, self.databases, earlier, is_new=name not in catalog.roles)
            self._report_database(user, database, before.database)
            known = user["password"] or ("" if is_renewed else before.password)
            has_secret = user["secret_namespaces"] and database
            if known or is_renewed or has_secret or not catalog.roles.get(name, {}).get("rolpassword"):
                planned = "" if database == before.database else database
                chosen[name] = Login(known or make_password(), before.database, user["secret_namespaces"], planned)
        return chosen

    def _report_database(self, user: Entry, database: str, recorded: str) -> None:
        """Announce a new SQL database in a user's Secrets, or report that the choice is unclear or looks outdated.

        ``database`` is the choice, which is empty if unclear, and ``recorded`` is what the Secrets have now. An unclear
        choice is added to ``failures``. An unchanged one causes a warning if it is neither the user's first database
        any more, nor its ``secret_database``. Nothing happens for a user without ``secret_namespaces``. This is said in
        words because ``--diff`` hides all values of a Secret.
        """
        if not user["secret_namespaces"]:
            return
        name = show(user["name"])
        meant = roles.list_databases_of(user, self.databases)
        if not database:
            impact = f"it exists, and its Secret could lead to {' or '.join(map(show, meant))}"
            self._refuse((f"postgresql_users has {name}", impact, "Name one as secret_database"))
        elif database != recorded:
            instead = f" instead of {show(recorded)}" if recorded else ""
            self._announce([f"give the Secrets of {name} the dbname {show(database)}{instead}"])
        elif database != meant[0] and not user["secret_database"]:
            self.roll.module.warn(
                f"{self.roll.database.key}: the Secrets of {name} keep the dbname {show(database)}, although its first "
                f"database is now {show(meant[0])}. Name the right one as secret_database."
            )

    def _update_users(self, catalog: Catalog, logins: Logins, unready: Collection[str]) -> list[str]:
        """Create and change the users, write their Secrets, and return the users whose logins work.

        ``unready`` are the SQL databases to which no new Secret may lead yet. What fails is added to ``failures``. A
        user without an entry in ``logins`` is never in the result. The Secrets of the other users in ``logins``, which
        have left the inventory, are written too.
        """
        declared = select(self.users)
        working = []
        for name, user in declared.items():
            login = logins.get(name)
            verifier = ""
            if login and not roles.has_password(name, login.password, catalog):
                verifier = make_role_verifier(self.roll.database, name, login.password)
            risk = self._find_unlock_risk(user, catalog)
            is_done = self._run(replace(step, risk=risk) for step in roles.plan_user(user, verifier, catalog))
            if login and (is_done or not verifier):
                working.append(name)
                self.secrets.write(name, login, is_ready=login.database not in unready)
        # The Secrets of the users that have left the inventory still need each new CA.
        for name in sorted(logins.keys() - declared.keys()):
            self.secrets.write(name, logins[name])
        return working

    def _find_unlock_risk(self, user: Entry, catalog: Catalog) -> Finding | None:
        """Return a risk if this entry ends a NOLOGIN that has not taken effect in each member, or else None.

        A replica that was away would replay NOLOGIN and LOGIN at once, and its guard would end no session.
        """
        if not roles.is_unlocking(user, catalog):
            return None
        database = self.roll.database
        pods = [pod for pod in database.pods if not self._is_locked_out(user["name"], pod)]
        return roles.make_unlock_risk(database.key, user["name"], catalog, pods) if pods else None

    def _is_locked_out(self, user: str, pod: str) -> bool:
        """Return whether a member confirms that this user cannot log in to it, and has no session there.

        The result is False if the member cannot be asked, or if its cluster is marked.
        """
        database = self.roll.database
        client = self.roll.clients.get(database.get_context(pod))
        if client is None:  # its cluster is marked
            return False
        try:
            return run_sql(client, database.namespace, pod, [roles.make_lockout_query(user)]).strip() == "true"
        except ApiError:
            return False

    def _check_database(self, entry: Entry, catalog: Catalog) -> bool:
        """Return whether the owner, encoding and locales in an entry fit the server, and note a failure if not."""
        problem = roles.find_owner_problem(entry, self.users, catalog) or self._find_fixed_option(entry, catalog)
        if problem:
            self._refuse(problem)
        return not problem

    def _prepare_database(self, entry: Entry, catalog: Catalog) -> bool:
        """Create and open a SQL database as far as needed, give it to its owner, and return whether that has worked.

        This also sets the limit of connections. Before an owner or other users get the SQL database, its untrusted
        extensions are created, if only superusers can have objects there. What fails is added to ``failures``.
        """
        is_new = entry["name"] not in catalog.databases
        if is_new and not (self._check_template(entry) and self._run([roles.plan_creation(entry)])):
            return False
        is_fresh_copy = not catalog.is_open(entry["name"]) and catalog.belongs_to_superuser(entry["name"])
        if is_fresh_copy and not self._accepts_copy(entry, self.read_catalog()):
            return False
        if not self._run(roles.plan_database(entry, catalog)):
            return False
        database = self._make_declared(entry, catalog)
        handover = [*contents.plan_owner(database, self.users)]
        if entry["extensions"] and (handover or not catalog.is_open(entry["name"])):
            found = self._read_contents(database)
            # Untrusted extensions can only be created without a risk before an owner or other users get the database.
            if not found or (found.is_private and not self._run(contents.plan_untrusted_extensions(database, found))):
                return False
        return self._run(handover)

    def _check_template(self, entry: Entry) -> bool:
        """Return whether this new SQL database may be copied from its template, and note a failure if not.

        It may if the entry names no template, or template0. Another template must exist, and have no code of other
        teams unless a person has accepted that risk. The failure is added to ``failures``.
        """
        if entry["template"] in ("", "template0"):
            return True
        catalog = self.read_catalog()  # this run may have created the template, and given it to a team
        # A team could create a missing template just before it is copied.
        is_only_announced = self.roll.module.check_mode and entry["template"] in select(self.databases)
        if entry["template"] not in catalog.databases and not is_only_announced:
            impact = f"its template {show(entry['template'])} does not exist"
            self._refuse((f"postgresql_databases has {show(entry['name'])}", impact, "List that database before it"))
            return False
        return self._accepts_copy(entry, catalog)

    def _accepts_copy(self, entry: Entry, catalog: Catalog) -> bool:
        """Return whether this new database has no code of other teams, or a person has accepted that.

        If the risk is not accepted, it is added to ``failures``.
        """
        risk = contents.find_template_risk(self._make_declared(entry, catalog))
        if risk and select_blocking([risk], self.roll.module.spec.accept):
            self.failures.append(str(risk))
            return False
        return True

    def _find_fixed_option(self, entry: Entry, catalog: Catalog) -> Problem | None:
        """Return a problem if an entry asks for another encoding or locale than its SQL database has, or else None."""
        existing = catalog.databases.get(entry["name"])
        others = roles.list_other_options(entry, existing) if existing else {}
        for option, stored in others.items():
            with suppress(ApiError):  # PostgreSQL does not know that spelling
                if self._ask(roles.make_spelling_query(option, entry[option])) == stored:
                    continue
            impact = f"its {option} is {show(stored or 'not set')}, and cannot be changed"
            cure = "Set it back, or copy the data into a new database"
            return f"postgresql_databases has {show(entry['name'])}", impact, cure
        return None

    def _update_rights(self, name: str, catalog: Catalog, *, is_refused: bool) -> None:
        """Update who may connect to one SQL database, and shield the sessions of postgres from its settings.

        ``is_refused`` says that the entry of the database has failed. Its rights then stay as they are, because another
        team may have made a database under that name. A step that fails is added to ``failures``, but only causes a
        warning for a SQL database that is neither declared, nor postgres or template1. A SQL database that an
        interrupted drop has made invalid is skipped.
        """
        if catalog.databases[name]["datconnlimit"] == INVALID_DATABASE:
            return
        rights = [] if is_refused else roles.plan_rights(name, self.users, self.databases, catalog)
        # A team can create and drop databases at any time, so one that is not declared only causes warnings.
        is_declared = name in ("postgres", "template1", *select(self.databases))
        for step in [*roles.plan_pins(name, catalog), *rights]:
            if failure := self._try(step):
                (self.failures.append if is_declared else self.roll.module.warn)(failure)

    def _update_extensions(self, database: Declared) -> None:
        """Create and drop the extensions of one SQL database, as its entry says.

        The SQL database postgres can get pg_stat_statements although its entry does not name that extension. A step
        that fails is added to ``failures``, and the other steps still run.
        """
        if not (found := self._read_contents(database)):
            return
        steps = [*contents.plan_trusted_extensions(database, found)]
        steps += contents.plan_untrusted_extensions(database, found)
        steps += contents.plan_extension_drops(database, found)
        for step in steps:
            if step.line not in self.lines:  # check mode has only announced it before the handover
                self._run([step])

    def _read_contents(self, database: Declared) -> Contents | None:
        """Return what a SQL database contains, or note a failure and return None if it cannot be read.

        In check mode, a database that is not open yet counts as empty.
        """
        if self.roll.module.check_mode and not database.catalog.is_open(database.name):
            return Contents()
        try:
            return Contents(**self._ask([contents.READ_CONTENTS], database.name))
        except ApiError as problem:
            self.failures.append(self._describe_failure(f"read the extensions of {show(database.name)}", problem))
            return None

    def _drop_absent(self, catalog: Catalog, needed: Collection[str]) -> set[str]:
        """Drop the absent SQL databases and users, and return the absent users that the server no longer has.

        Absent means that the inventory has this state for them. ``needed`` are the templates of entries that have
        failed, which are not dropped. What is refused or fails is added to ``failures``.
        """
        for name, entry in select(self.databases, ABSENT).items():
            if name not in catalog.databases:
                continue
            if name in needed:
                impact = "it is the template of a database that has failed, and its data may have no copy"
                self._refuse((f"the database {show(name)} is not dropped", impact, "Correct that database first"))
            else:
                self._drop_database(self._make_declared(entry, catalog))
        absent = select(self.users, ABSENT)
        return {name for name in absent if name not in catalog.roles or self._run([roles.plan_user_drop(name)])}

    def _drop_database(self, database: Declared) -> None:
        """Drop a SQL database, unless it has data and that risk is not accepted.

        A database that looks empty is closed and read again, when no open transaction can still commit a table. It is
        opened again if it is not dropped.
        """
        step = self._plan_drop(database)
        if step.risk or self.roll.module.check_mode or database.row["datconnlimit"] == INVALID_DATABASE:
            self._run([step])
            return
        self._lock()
        is_dropped = False
        try:
            self._execute(contents.make_closing(database))
            is_dropped = self._run([self._plan_drop(database)])
        except ApiError as problem:
            self.failures.append(self._describe_failure(step.line, problem))
        if not is_dropped:
            self._reopen_databases(self.read_catalog())

    def _reopen_databases(self, catalog: Catalog) -> Catalog:
        """Open the SQL databases that a run has closed and not dropped, and return the catalog as it is then."""
        steps = [*contents.plan_reopening(catalog)]
        for step in steps:
            self._run([step])
        return self.read_catalog() if steps else catalog

    def _plan_drop(self, database: Declared) -> Step:
        """Read what a SQL database contains, and return the step that drops it, with a risk if data may be lost."""
        found = None
        with suppress(ApiError):  # a person must then accept the drop
            found = Contents(**self._ask([contents.READ_CONTENTS], database.name))
        return contents.plan_database_drop(database, found)

    def _update_slots(self, failed: Collection[str]) -> None:
        """Give Patroni the replication slots of the inventory, and wait until all members have them.

        Slots of the SQL databases in ``failed`` are skipped. Those databases may not exist, and Patroni could not
        create a slot there. Slots whose state is absent are dropped. A slot that would get another SQL database or
        plugin stays as it is, and is added to ``failures``. Check mode only announces the changes.
        """
        roll = self.roll
        requested = []
        primary = self._await_primary_report()
        for slot in roll.module.spec.slots:
            if problem := next(slots.find_changed_slots([slot], primary.slots), None):
                self._refuse(problem)
            elif slot["database"] not in failed:
                requested.append(slot)
        patch = slots.make_patch(requested, get_slots(primary.settings))
        self._announce(f"{'keep' if each else 'give up'} slot {name} on all members" for name, each in patch.items())
        if requested and not roll.module.check_mode:
            if patch:
                send(
                    roll.get_client(primary.pod), roll.database.namespace, primary.pod, "PATCH config", {"slots": patch}
                )
            self._await_slots(select(requested), select(requested, ABSENT))

    def _await_slots(self, present: Mapping[str, Entry], absent: Mapping[str, Entry]) -> None:
        """Drop the absent slots, and wait until all members work and have the present slots.

        A timeout is added to ``failures``. Patroni restarts a replica to give it a logical slot, and drops no logical
        slot: see ``make_settings``.
        """
        roll = self.roll

        def find_missing() -> list[str]:
            """Try to drop the absent slots, and return a line for each thing that is still awaited."""
            lines = roll.members.find_problems()
            lines += [f"{pod} does not say which slots it has" for pod in roll.members.unanswered]
            for pod, report in roll.members.reports.items():
                if not report.has_server_answered:
                    continue
                lines += [f"{pod} lacks slot {name}" for name in present if name not in report.slots]
                for name in absent.keys() & report.slots.keys():
                    lines.append(f"{pod} still has slot {name}, which a reader may be using")
                    run_sql(roll.get_client(pod), roll.database.namespace, pod, [slots.make_drop(name)])
            if lines:
                roll.read()
            return lines

        self._announce(f"drop slot {name}" for name in absent if name in self._await_primary_report().slots)
        timeout = roll.module.spec.wait_timeout
        if missing := wait_until(find_missing, timeout, roll.module.display, subject=roll.database.key, pause=2):
            reasons = "; ".join(missing)
            self.failures.append(f"{roll.database.key}: {reasons}, after {timeout} s. Check its log, and run again.")

    @property
    def _primary(self) -> str:
        """Return the name of the primary's Pod, and wait for a primary that answers if necessary."""
        return self.roll.await_primary("check its users").pod

    def _await_primary_report(self) -> Report:
        """Return the report of the primary, and wait for a primary that answers if necessary."""
        pod = self._primary  # this can read the members again, so it comes first
        return self.roll.members.reports[pod]

    def read_catalog(self) -> Catalog:
        """Read the roles, SQL databases and available extensions from the primary, and return them."""
        return Catalog(**self._ask([roles.READ_CATALOG]))

    def _ask(self, statements: Sequence[str], database: str = "postgres") -> Any:
        """Run statements as the superuser in the primary, and return their output, parsed as one JSON value.

        ``database`` is the SQL database in which they run. They run in check mode too.
        """
        client = self.roll.get_client(self._primary)
        namespace = self.roll.database.namespace
        return json.loads(run_sql(client, namespace, self._primary, statements, database))

    def _announce(self, lines: Iterable[str]) -> None:
        """Display these steps and add them to ``lines``, after taking the Lease unless in check mode."""
        module = self.roll.module
        for line in lines:
            if not module.check_mode:
                self._lock()
            module.display(f"{self.roll.database.key}: {'would ' if module.check_mode else ''}{line}")
            self.lines.append(line)

    def _run(self, steps: Iterable[Step]) -> bool:
        """Run these steps until one fails, add that failure to ``failures``, and return whether all have worked.

        A step whose risk is not accepted counts as failed. Check mode only announces the steps. The result is True if
        there are no steps.
        """
        for step in steps:
            if failure := self._try(step):
                self.failures.append(failure)
                return False
        return True

    def _try(self, step: Step) -> str:
        """Announce and run this step, and return why it has failed, or an empty string if it has worked.

        A step whose risk is not accepted does not run, and the text of the risk is returned. Check mode only announces
        the step. Nothing is added to ``failures``.
        """
        module = self.roll.module
        if step.risk and select_blocking([step.risk], module.spec.accept):
            return str(step.risk)
        self._announce([step.line])
        try:
            if not module.check_mode:
                self._execute(step.statements, step.database)
        except ApiError as problem:
            self.lines.pop()
            return self._describe_failure(step.line, problem)
        return ""

    def _execute(self, statements: Sequence[str], database: str = "postgres") -> None:
        """Run statements in the primary, in a session that may write, has time limits and logs no statement.

        ``database`` is the SQL database in which they run. This neither takes the Lease nor heeds check mode. Raises
        ApiError at the first statement that fails.
        """
        client = self.roll.get_client(self._primary)
        namespace = self.roll.database.namespace
        run_sql(client, namespace, self._primary, [*_SESSION, *statements], database)

    def _describe_failure(self, action: str, problem: ApiError) -> str:
        """Return the message which says that an action in the server has failed, and why."""
        return f"{self.roll.database.key}: cannot {action}: {problem.reason.rstrip('.')}. Correct that, and run again."

    def _refuse(self, problem: Problem) -> None:
        """Add a problem of the inventory to ``failures``, so that the run goes on and fails at its end."""
        self.failures.append(str(Finding("postgresql.option", self.roll.database.key, *problem)))
