#!/bin/bash
# Freezes the file system of this folder, prints a line, and thaws it when the standard input ends.
set -eu
cd "$1"
fsfreeze --freeze .
trap 'fsfreeze --unfreeze .' EXIT
echo frozen
cat >/dev/null
