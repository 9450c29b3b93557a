#!/bin/bash
# Freeze the file system of the given folder, print a line, and thaw the file system when the standard input ends.
set -eu
cd "$1"
fsfreeze --freeze .
trap 'fsfreeze --unfreeze .' EXIT
echo frozen
cat >/dev/null
