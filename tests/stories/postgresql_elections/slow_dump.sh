#!/bin/bash
# Runs pg_waldump, and takes two seconds more for each segment after the first, as if each were a gigabyte.
first=${*: -2:1} last=${*: -1}
case "$*" in *--quiet*) sleep $((2 * (16#${last: -8} - 16#${first: -8} - 1))) ;; esac
exec /usr/lib/postgresql/18/bin/pg_waldump "$@"
