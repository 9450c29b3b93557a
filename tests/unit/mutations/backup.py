"""List mutations of the rules that decide which backups are deleted.

See tests/unit/test_mutations.py.
"""

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_backup/rules/manifest.py", "_backup/rules/test_manifest.py", "test_other_files"): [
        ("has_types and is_ours", "has_types", "another author"),
        ("has_types and is_ours", "is_ours", "a number as text"),
        ("(backup.name, backup.manifest) == (name, file)", "backup.name == name", "another name"),
        ("(backup.name, backup.manifest) == (name, file)", "backup.manifest == file", "another time in the name"),
        ('"format": 1}', "}", "another format"),
    ],
    ("_backup/rules/manifest.py", "_backup/rules/test_manifest.py", "test_usable"): [
        ("backup.state == COMPLETE and ", "", "being saved"),
        (" and sizes.get(backup.snapshot) == backup.size", "", "truncated"),
        ("== backup.size", "is not None", "truncated"),
    ],
    ("_backup/rules/retention.py", "_backup/rules/test_retention.py", "test_interrupted_run_within_a_day"): [
        ("backup.began < now - _ABANDONED", "True", None),
        ("backup.began < now - _ABANDONED", "False", None),
    ],
    (
        "_backup/rules/retention.py",
        "_backup/rules/test_retention.py",
        "test_database_that_was_created_again_with_the_same_id",
    ): [
        ("[*newest.values(), *highest.values()]", "[*newest.values()]", None),
        ("[*newest.values(), *highest.values()]", "[*highest.values()]", None),
        ("if backup not in protected]", "]", None),
    ],
    ("_backup/rules/retention.py", "_backup/rules/test_retention.py", "test_two_backups_with_the_same_revision"): [
        ("backup.revision >= known.revision", "backup.revision > known.revision", None),
    ],
    ("_backup/rules/retention.py", "_backup/rules/test_retention.py", "test_staging_does_not_displace_production"): [
        ("newer[backup.cluster_id] += 1", 'newer[""] += 1', None),
        ("newer.total() if is_former else newer[backup.cluster_id]", "newer.total()", None),
    ],
    ("_backup/rules/retention.py", "_backup/rules/test_retention.py", "test_doubt_about_the_latest"): [
        ("highest.revision > latest.revision", "False", "created again"),
        ("return usable[first:]", "return usable", "restored into a new database"),
        ("if other:", "if False:", "two environments"),
    ],
}
