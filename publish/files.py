"""Name the folders of the checkout and of the build, and copy the sources for the website and the archive."""

import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import yaml

ROOT = Path(__file__).parent.parent
BUILD = ROOT / "build"


def copy_sources(target: Path, *patterns: str) -> None:
    """Copy the files that git tracks into ``target``, or only those that match one of the git pathspecs ``patterns``.

    The files keep their relative paths. Untracked files are left out, so that no kubeconfig in the checkout is
    published.
    """
    command = ["git", "ls-files", "-z", "--", *patterns]
    listed = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    for name in filter(None, listed.split("\0")):
        (target / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, target / name)


class _ReadableDumper(yaml.SafeDumper):
    """Write YAML as people do: with indented lists, short lists of values on one line, and without anchors."""

    def increase_indent(self, flow: bool = False, indentless: bool = False) -> None:
        """Indent the entries of each list below its key."""
        super().increase_indent(flow, indentless=False)

    def ignore_aliases(self, data: Any) -> bool:
        """Repeat a value that occurs twice."""
        return True

    def represent_list(self, data: Iterable[Any]) -> yaml.SequenceNode:
        """Return a list in brackets if it only has single words."""
        is_short = all(isinstance(each, (str, int)) and " " not in str(each) for each in data)
        return self.represent_sequence("tag:yaml.org,2002:seq", data, flow_style=is_short)

    def represent_str(self, data: str) -> yaml.ScalarNode:
        """Return a template in double quotes, because it may have single ones."""
        return self.represent_scalar("tag:yaml.org,2002:str", data, style='"' if "{{" in data or not data else None)


_ReadableDumper.add_representer(list, _ReadableDumper.represent_list)
_ReadableDumper.add_representer(str, _ReadableDumper.represent_str)


def format_yaml(content: Any, width: int = 96) -> str:
    """Return plain data as YAML, with keys in their order. A text is folded at the first space after ``width``."""
    return yaml.dump(content, Dumper=_ReadableDumper, sort_keys=False, width=width, allow_unicode=True)
