#!/bin/sh
# A stand-in for mv that holds the first rename to the data folder of etcd. It creates the file "held", and waits
# for the file "go". If the file "kill" exists then, the calling script is killed instead.
folder=$(dirname "$0")
if [ "$1" = -T ] && [ ! -e "$folder/go" ]; then
  touch "$folder/held"
  while [ ! -e "$folder/go" ]; do sleep 0.05; done
  [ ! -e "$folder/kill" ] || { kill -KILL "$PPID"; exit 1; }
fi
exec /bin/mv "$@"
