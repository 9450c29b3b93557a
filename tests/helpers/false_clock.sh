#!/bin/sh
# Run PostgreSQL with the seconds in the file "offset" added to its wall clock.
folder=$(dirname "$0")
export LD_PRELOAD="$folder/libfaketime.so.1" FAKETIME_TIMESTAMP_FILE="$folder/offset"
export FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1
exec /usr/lib/postgresql/18/bin/postgres "$@"
