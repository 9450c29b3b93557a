#!/usr/bin/env bash
# Create the virtual environment: setup.sh PYTHON VENV
set -euo pipefail
python=$1 venv=$2

if ! "$python" -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null; then
  echo "setup: $python is not Python 3.15 or newer. Install that version, and name it: make PYTHON=/path/to/python3.15" >&2
  exit 1
fi
[ -x "$venv/bin/python" ] || "$python" -m venv "$venv"
bash lab/install_packages.sh "$venv" -r requirements-dev.txt --editable .
touch "$venv/.complete"
