"""List mutations of the rules that decide what ``uninstall`` may delete.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

_PLAN, _OBJECTS = (
    (f"_uninstall/rules/{name}.py", "_uninstall/rules/test_uninstall.py") for name in ("plan", "objects")
)
MUTATIONS: Mutations = {
    (*_PLAN, "test_only_clusters_of_one_installation"): [
        ("if known.get(name, each.uid) != each.uid:", "if False:", None),
        ('each.owner not in ("", owner)', "False", None),
    ],
    (*_PLAN, "test_one_data_plane_does_not_name_a_dead_control_plane"): [
        ("count > 1", "count > 0", None),
        ("[] if owner else", "[] if True else", None),
    ],
    (*_PLAN, "test_databases"): [
        ("if key in others", "if False", "of others"),
        ('== "DoNotTerminate"', '== ""', "protected"),
        ("if key in named and _is_protected", "if _is_protected", "dependent"),
        ("if etcd in named and key", "if False and key", "in use"),
        (" and key not in named", "", "both"),
        ("level != DATABASES or ", "", "operator"),
        (" or not named", "", "none"),
    ],
    (*_PLAN, "test_only_a_majority_of_copies_lifts_a_protection"): [
        ("reverse=True", "reverse=False", None),
        ("if common else", "if False else", None),
    ],
    (*_OBJECTS, "test_who_has_created_an_object"): [
        (' if not each.get("subresource")', "", None),
        ("bool(own) and ", "not (own or others) or bool(own) and ", None),
        ('each.get("time", "") > max(own)', "True", None),
        ('"f:kubernetes.io/metadata.name" in json.dumps(each)', "False", None),
        ('[] if others else [""]', '[""]', None),
    ],
    (*_OBJECTS, "test_objects_of_a_database"): [
        ("if ADOPTED_LABEL.items() <= labels.items():", "if False:", None),
        (
            "if any(each.items() <= labels.items() for each in (KUBEBLOCKS_LABEL, INSTANCE_SET_LABEL)):",
            "if True:",
            None,
        ),
        ("return is_last", "return True", None),
        ("labels[_INSTANCE] == name", "True", None),
    ],
    (*_OBJECTS, "test_other_databases_of_a_namespace"): [
        (' if body["kind"] not in SHARED_KINDS', "", None),
        ("each[_INSTANCE] not in names", "True", None),
        (" and KUBEBLOCKS_LABEL.items() <= each.items()", "", None),
    ],
    (*_OBJECTS, "test_objects_of_an_installation"): [
        ("and not is_data", "", None),
        (".get(_RELEASE) in releases", ".get(_RELEASE)", None),
    ],
    (*_OBJECTS, "test_what_keeps_a_namespace"): [
        ('body["kind"] in _SETTINGS and ', "", None),
        ("in _SETTINGS and is_own_object(body)", "in _SETTINGS", None),
    ],
}
