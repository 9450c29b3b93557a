"""Write the files that are made from the code, and are committed beside it.

Run: make generate
"""

from pathlib import Path

from publish import guard, options, refusals, roles, variables
from publish.files import ROOT


def make_files() -> dict[Path, str]:
    """Return the content that each generated file must have, by its path."""
    files = {
        ROOT / "docs/reference/refusals.md": refusals.format_page(),
        ROOT / "docs/reference/variables.md": variables.format_page(),
        ROOT / "plugins/module_utils/_guard/hashes.txt": guard.format_hashes(),
        ROOT / "plugins/doc_fragments/_options.py": options.format_fragments(),
    }
    for role in roles.ROLES:
        files[ROOT / "roles" / role / "defaults/main.yml"] = roles.format_defaults(role)
        files[ROOT / "roles" / role / "meta/argument_specs.yml"] = roles.format_argument_specs(role)
    return files


def main() -> None:
    """Write each generated file whose content has changed, and print its path."""
    for path, text in make_files().items():
        if not path.exists() or path.read_text() != text:
            path.write_text(text)
            print(path.relative_to(ROOT))


if __name__ == "__main__":
    main()
