"""Provide the filters that make one list of the databases of the inventory, and choose from it."""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible.errors import AnsibleFilterError

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.etcd import EtcdSpec
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import Spec, list_options
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.postgresql import PostgresqlSpec

Entry = dict[str, Any]


def _list_keys(spec: type[Spec]) -> set[str]:
    """Return the keys that an entry of ``etcd_clusters`` or ``postgresql_clusters`` can set for this spec class.

    There is one for each option that can be set per database, also in nested records. It is the name of the option's
    variable without the first word, such as ``storage`` for ``etcd_storage``.
    """
    keys = set()
    for declared in list_options(spec).values():
        if declared.is_per_database:
            keys.add(declared.entry_key)
        elif declared.record:
            keys |= _list_keys(declared.record)
    return keys


# The keys that an entry of each engine can have.
KEYS = {
    "etcd": {"name", "namespace", *_list_keys(EtcdSpec)},
    "postgresql": {"name", "namespace", "etcd", *_list_keys(PostgresqlSpec)},
}


def databases(declared: Mapping[str, Mapping[str, Any]]) -> list[Entry]:
    """Return one list of all databases that the inventory declares, first each etcd and then each PostgreSQL.

    ``declared`` has the variables ``name``, ``namespace`` and ``clusters`` of each engine's role, and for PostgreSQL
    also ``etcd``. Without any etcd, there is one with the name ``etcd``. Each entry gets ``engine``, ``namespace`` and
    ``key``, which is ``namespace/name``, and a PostgreSQL gets the key of its coordinator as ``etcd``.

    The entries lack their ``users``, because Ansible prints the items of a loop with the passwords. Raises
    AnsibleFilterError with all malformed entries, for an unknown etcd, and for a database that occurs twice.
    """
    problems = [problem for engine in KEYS for problem in _check_entries(engine, declared[engine]["clusters"])]
    if problems:
        raise AnsibleFilterError(" ".join(problems))
    etcds = _list_entries("etcd", declared["etcd"]) or _list_entries("etcd", {**declared["etcd"], "name": "etcd"})
    dependents = [
        {**each, "etcd": _find_etcd(etcds, each.get("etcd") or declared["postgresql"]["etcd"])}
        for each in _list_entries("postgresql", declared["postgresql"])
    ]
    for entry in dependents:
        entry.pop("users", None)
    counts = Counter(each["key"] for each in [*etcds, *dependents])
    if doubles := [key for key, count in counts.items() if count > 1]:
        raise AnsibleFilterError(f"The inventory has {', '.join(doubles)} twice. Give each database a name of its own.")
    return [*etcds, *dependents]


def with_users(entries: Sequence[Entry], declared: Mapping[str, Mapping[str, Any]]) -> list[Entry]:
    """Return ``entries`` with the ``users`` put back that the filter ``databases`` has left out.

    ``declared`` is what that filter got. Each PostgreSQL that has ``users`` there gets them in a copy of its entry,
    which is found by its ``key``. All other entries stay as they are.
    """
    users = {
        each["key"]: each["users"] for each in _list_entries("postgresql", declared["postgresql"]) if "users" in each
    }
    return [{**entry, "users": users[entry["key"]]} if entry["key"] in users else entry for entry in entries]


def _check_entries(engine: str, entries: object) -> list[str]:
    """Return a message for each mistake in ``entries``, the value of the variable ``ENGINE_clusters``.

    There is a single message unless it is a list of dictionaries that all have a ``name``. Otherwise there is one for
    each entry with keys that this engine does not know.
    """
    variable = f"{engine}_clusters"
    known = ", ".join(sorted(KEYS[engine]))
    if not isinstance(entries, list) or not all(isinstance(each, Mapping) and each.get("name") for each in entries):
        return [f"{variable} must be a list of entries with a name, such as [{{name: orders}}]."]
    return [
        f"The entry {each['name']} of {variable} has {', '.join(unknown)}. It can have {known}."
        for each in entries
        if (unknown := [str(key) for key in each if key not in KEYS[engine]])
    ]


def _list_entries(engine: str, declared: Mapping[str, Any]) -> list[Entry]:
    """Return a dictionary for each declared database of one engine, with ``namespace``, ``engine`` and ``key`` added.

    ``declared`` has the list ``clusters``, the default ``namespace``, and ``name``. A ``name`` that is not empty
    declares one more database, which comes first, unless the list has it already. ``key`` is ``namespace/name``.
    """
    entries = [{"namespace": declared["namespace"], **each} for each in declared["clusters"]]
    short = {"namespace": declared["namespace"], "name": declared["name"]}
    if declared["name"] and not any(short.items() <= each.items() for each in entries):
        entries.insert(0, short)
    return [{**each, "engine": engine, "key": f"{each['namespace']}/{each['name']}"} for each in entries]


def _find_etcd(etcds: Sequence[Entry], name: str) -> str:
    """Return ``namespace/name`` of the etcd that ``name`` means, or of the first etcd if ``name`` is empty.

    ``name`` is a name or ``namespace/name``. The second form is returned even if it is not in ``etcds``. Raises
    AnsibleFilterError if a name fits no etcd, or several.
    """
    return str(choose_database(etcds, name)["key"] if name else etcds[0]["key"])


def choose_databases(entries: Sequence[Entry], name: str) -> list[Entry]:
    """Return all entries if ``name`` is empty, and otherwise a list with the one database that it names.

    ``name`` is a name or ``namespace/name``. The second form need not be in the inventory, and then gives an entry with
    an empty ``engine``. Raises AnsibleFilterError if the name fits no database, or several.
    """
    if not name:
        return list(entries)
    name = str(name)
    found = [each for each in entries if name in (str(each["name"]), each["key"])]
    namespace, slash, rest = name.partition("/")
    if not found and namespace and rest and "/" not in rest:
        return [{"namespace": namespace, "name": rest, "engine": "", "key": name}]
    if len(found) != 1:
        keys = ", ".join(each["key"] for each in found or entries)
        start = f"Several databases are named {name}" if found else f"The inventory has no PostgreSQL or etcd {name}"
        raise AnsibleFilterError(
            f"{start}. Name one of {keys}{'' if found or slash else ', or another as namespace/name'}."
        )
    return found


def choose_database(entries: Sequence[Entry], name: str) -> Entry:
    """Return the entry of the one database that a run works on: the one with this ``name``, or the only one.

    ``name`` is as for ``choose_databases``. The coordinator of a PostgreSQL does not count as a second database. Raises
    AnsibleFilterError if the name fits no database, or if the choice is ambiguous.
    """
    found = choose_databases(entries, name)
    # An etcd that is only there for the one PostgreSQL does not count as a second database.
    own_etcds = {each.get("etcd") for each in found}
    others = [each for each in found if each["key"] not in own_etcds]
    if len(others) == 1:
        return others[0]
    if len(found) > 1:
        options = " or ".join(f"-e kubeblocks_database={each['key']}" for each in found)
        raise AnsibleFilterError(f"Nothing was done, because the inventory has several databases. Add {options}")
    return found[0]


def with_defaults(entries: Sequence[Entry], defaults: Mapping[str, Mapping[str, Any]]) -> list[Entry]:
    """Return each entry with exactly the settings that ``defaults`` has for its engine, where its own values win.

    ``defaults`` maps each engine to its settings and their default values. An entry also keeps its ``engine``,
    ``namespace``, ``name`` and ``etcd``. All its other keys are left out, also ``key``.
    """
    names = ("engine", "namespace", "name", "etcd")
    return [
        {name: each.get(name, value) for name, value in defaults[each["engine"]].items()}
        | {name: each[name] for name in names if name in each}
        for each in entries
    ]


class FilterModule:
    """Register the filters that list and choose the databases of the inventory with Ansible."""

    def filters(self) -> dict[str, Callable[..., Any]]:
        """Return the functions of the filters for databases by their names in templates."""
        return {
            each.__name__: each for each in (databases, choose_databases, choose_database, with_defaults, with_users)
        }
