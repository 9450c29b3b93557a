#!/usr/bin/env bash
# Run all tests of ansible-test sanity without a container, on a copy of the files that git tracks.
set -euo pipefail

tool=$(python -c 'import ansible_test, pathlib; print(pathlib.Path(ansible_test.__file__).parent)')
pip_version=$(sed -n "s/^ *pip='\(.*\)',/\1/p" "$tool/_internal/python_requirements.py" | head -1)
cache=$HOME/.ansible/test/cache
mkdir -p "$cache"
[ -e "$cache/pip-$pip_version-py3-none-any.whl" ] ||
  python -m pip download --quiet --no-deps --dest "$cache" "pip==$pip_version"
# ansible-test would download its installer of pip from its own server. This one uses the local wheel.
cat >"$cache/get_pip_${pip_version//./_}.py" <<PYTHON
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parent / "pip-$pip_version-py3-none-any.whl"))
from pip._internal.cli.main import main

sys.exit(main(["install", *(word for word in sys.argv[1:] if word not in ("--no-setuptools", "--no-wheel"))]))
PYTHON
# Some versions of ansible-test want an unreleased dill from its repository. The released one works too.
sed -i 's/^dill @ .*/dill/' "$tool/_data/requirements/sanity.pylint.txt"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
target=$work/ansible_collections/kubeblocks/multicluster
mkdir -p "$target"
# Only the files of the collection, without the lab and the tests.
git ls-files --cached --others --exclude-standard -- . ':!lab' ':!tests' ':!bench' ':!demo' ':!publish' ':!molecule' ':!.ci' ':!.config' ':!inventories' |
  tar --files-from=- --create --file=- | tar --extract --file=- --directory="$target"
mkdir "$target/tests"
cp --recursive tests/config.yml tests/sanity "$target/tests/"
cd "$target"
git init --quiet . && git add --all
nice -n 19 ansible-test sanity --local --color no --python "$(python -c 'import sys; print("%d.%d" % sys.version_info[:2])')"
